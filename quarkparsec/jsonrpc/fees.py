"""Fee suggestions for wallets, and the fee history for wallets that decide for themselves.

A priority fee only helps while blocks are crowded, which means that the fullest shard is above the target of
EIP-1559. So the suggestion is based on the average fees of recent crowded blocks. It is their 60th percentile, as in
geth's oracle, or next to nothing if there were none. The averages come from the summaries in root blocks, so no
receipts are read.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.receipt import Receipt
from quarkparsec.codec.quantities import quantity
from quarkparsec.types import Demand, Wei

SUGGESTION_BLOCKS: Final = 20
"""The number of recent blocks that a suggestion is based on (geth's default)."""

TIP_MIN: Final = Wei(1_000_000)
"""0.001 gwei per gas: geth's minimum for transactions that it mines."""

TIP_MAX: Final = Wei(500_000_000_000)
"""500 gwei per gas, as in geth. Higher fees aren't based on suggestions."""

BLOB_BASE_FEE: Final = 1
"""The minimum in wei per blob gas, which applies while there are no blobs (EIP-4844)."""

_PERCENTILE: Final = 60


def suggested_tip(recent: Sequence[RootBlock]) -> Wei:
    """A priority fee per gas that gets a transaction into one of the next blocks; 0 if gas is free."""
    if recent and not recent[-1].header.base_fee:
        return Wei(0)
    averages = sorted([_average_tip(block) for block in recent if _is_crowded(block)])
    if not averages:
        return TIP_MIN
    usual = averages[(len(averages) - 1) * _PERCENTILE // 100]
    return Wei(max(TIP_MIN, min(usual, TIP_MAX)))


def block_rewards(
    block: RootBlock, receipts: Sequence[Receipt], percentiles: Sequence[float]
) -> list[str]:
    """The priority fees at some percentiles of the block's gas, sorted by price."""
    if not receipts:
        return ["0x0"] * len(percentiles)
    base_fee, gas_used = block.header.base_fee, block.header.gas_used
    paid = sorted((each.effective_gas_price - base_fee, each.gas_used) for each in receipts)
    rewards, index = [], 0
    gas: int = paid[0][1]
    for percentile in percentiles:
        threshold = int(gas_used * percentile / 100)
        while gas < threshold and index < len(paid) - 1:
            index += 1
            gas += paid[index][1]
        rewards.append(quantity(paid[index][0]))
    return rewards


def fee_history_view(
    blocks: Sequence[RootBlock],
    rewards: Sequence[Sequence[str]] | None,
    next_base_fee: Wei,
) -> dict[str, Any]:
    """The answer of eth_feeHistory for one or more consecutive blocks."""
    base_fees = [block.header.base_fee for block in blocks]
    base_fees.append(next_base_fee)
    view: dict[str, Any] = {
        "oldestBlock": quantity(blocks[0].number),
        "baseFeePerGas": [quantity(base_fee) for base_fee in base_fees],
        "gasUsedRatio": [_gas_used_ratio(block) for block in blocks],
        "baseFeePerBlobGas": [quantity(BLOB_BASE_FEE)] * len(base_fees),
        "blobGasUsedRatio": [0] * len(blocks),
    }
    if rewards is not None:
        view["reward"] = rewards
    return view


def _average_tip(block: RootBlock) -> int:
    tips = sum(block.summaries[shard_id].tips for shard_id in block.participants)
    return tips // max(block.header.gas_used, 1)


def _is_crowded(block: RootBlock) -> bool:
    return block.demand == Demand.UNMET or 2 * block.gas_as_fullest > block.header.gas_limit


def _gas_used_ratio(block: RootBlock) -> float:
    header = block.header
    return header.gas_used / header.gas_limit if header.gas_limit else 0.0

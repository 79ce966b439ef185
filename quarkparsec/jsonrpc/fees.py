"""Fee suggestions for wallets, and the fee history for wallets that decide for themselves.

A priority fee only helps in a shard that is crowded: more than half full, or out of time. Among equal tips, the
earlier arrival wins. So a block's *entry tip* is a wei more than the average of its dearest crowded shard, which
outbids some transaction that got in. The suggestion is the 60th percentile of recent entry tips, as in geth's oracle,
or TIP_MIN if no block was crowded. The averages come from the summaries in root blocks, so no receipts are
read.
"""

from collections.abc import Sequence
from typing import Any, Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.fees import burned_per_gas
from quarkparsec.chain.load import FULL, record_of
from quarkparsec.chain.receipt import Receipt
from quarkparsec.codec.quantities import quantity
from quarkparsec.types import Demand, Wei

SUGGESTION_BLOCKS: Final = 20
"""The number of recent blocks that a suggestion is based on (geth's default)."""

SUGGESTION_BLOCKS_MAX: Final = 200
"""How far a suggestion looks back for a crowded block while heavy transactions are deferred: four seconds at the
highest usual block rate.
"""

SUGGESTION_S: Final = 12
"""Older blocks don't count, except for the latest. On a quiet chain, twenty blocks can reach back for days."""

TIP_MIN: Final = Wei(1_000_000)
"""0.001 gwei per gas: geth's minimum for transactions that it mines."""

TIP_MAX: Final = Wei(500_000_000_000)
"""500 gwei per gas, as in geth. Higher fees aren't based on suggestions."""

BLOB_BASE_FEE: Final = 1
"""The minimum in wei per blob gas, which applies while there are no blobs (EIP-4844)."""

_PERCENTILE: Final = 60


def suggested_tip(recent: Sequence[RootBlock], now_s: int = 0) -> Wei:
    """Suggest a priority fee per gas from the `recent` blocks, for inclusion in one of the next. Return 0 if gas is
    free.
    """
    if recent and not recent[-1].header.base_fee:
        return Wei(0)
    fresh = [block for block in recent if block.header.timestamp >= now_s - SUGGESTION_S]
    tips = sorted([_entry_tip(block) for block in fresh or recent[-1:] if _is_crowded(block)])
    if not tips:
        return TIP_MIN
    usual = tips[(len(tips) - 1) * _PERCENTILE // 100]
    return Wei(max(TIP_MIN, min(usual, TIP_MAX)))


def has_hidden_congestion(recent: Sequence[RootBlock]) -> bool:
    """Return whether the `recent` blocks deferred heavy transactions without being crowded, so that only earlier
    blocks show the price.
    """
    is_put_off = any(block.demand == Demand.PUT_OFF for block in recent)
    return is_put_off and not any(map(_is_crowded, recent))


def block_rewards(
    block: RootBlock, receipts: Sequence[Receipt], percentiles: Sequence[float]
) -> list[str]:
    """Return the priority fees at `percentiles` of the gas of `block`, with its `receipts` sorted by price."""
    if not receipts:
        return ["0x0"] * len(percentiles)
    base_fee, gas_used = block.header.base_fee, block.header.gas_used
    paid = sorted(
        (receipt.effective_gas_price - base_fee, receipt.gas_used) for receipt in receipts
    )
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
    """Build the answer of eth_feeHistory for one or more consecutive `blocks`."""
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


def _entry_tip(block: RootBlock) -> int:
    """Return one wei more than the highest average tip among the busy shards of `block`.

    A block doesn't say which shard ran out of time, so all count that have used over half the gas of the fullest.
    """
    summaries = [block.summaries[shard_id] for shard_id in block.participants]
    shards = [(summary.shard_header().gas_used, summary.tips) for summary in summaries]
    most = max([gas for gas, _ in shards], default=0)
    collected = block.header.base_fee - burned_per_gas(block.header.base_fee, block.rules)
    return 1 + max([tips // gas - collected for gas, tips in shards if 2 * gas > most], default=0)


def _is_crowded(block: RootBlock) -> bool:
    return block.demand == Demand.UNMET or 2 * block.gas_as_fullest > block.header.gas_limit


def _gas_used_ratio(block: RootBlock) -> float:
    """Return the share of the gas limit that `block` has used, or its recorded load if that is higher, since the base
    fee follows that.
    """
    header, record = block.header, record_of(block.header)
    used = header.gas_used / header.gas_limit if header.gas_limit else 0.0
    return used if record is None else max(used, record.load / FULL)

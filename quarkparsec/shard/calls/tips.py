"""Prefix sums of tips: what the coinbase has earned, but not received, before each transaction of a block.

Tracers add them to its balance (`tracing.PastCoinbase`). A gateway computes them, so this module doesn't import the
EVM.
"""

from collections.abc import Mapping, Sequence

from quarkparsec.chain.block_order import BlockOrder
from quarkparsec.chain.receipt import Receipt
from quarkparsec.types import ShardId


def unpaid_tips(
    order: BlockOrder, receipts: Mapping[ShardId, Sequence[Receipt]], burned: int, pending: int
) -> dict[ShardId, list[int]]:
    """Return, by shard and transaction, the tips that the coinbase has earned before that transaction but not
    received.

    `order` is the root block's order of transactions. `burned` is what it burns per gas. `pending` is what earlier
    blocks have left unpaid.
    """
    found: dict[ShardId, list[int]] = {shard_id: [] for shard_id in receipts}
    for run in order.runs:
        for position in run.positions:
            receipt = receipts[run.shard_id][position]
            found[run.shard_id].append(pending)
            pending += receipt.gas_used * (receipt.effective_gas_price - burned)
    return found

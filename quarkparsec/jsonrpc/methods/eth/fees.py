"""eth_*: the price of gas."""

from collections.abc import Sequence
from functools import partial
from typing import Any, Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.codec.quantities import quantity
from quarkparsec.errors import PrunedHistory
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.block import Height, check_kept, number_at, parse_height
from quarkparsec.jsonrpc.arguments.lists import parse_percentiles
from quarkparsec.jsonrpc.arguments.scalars import parse_count
from quarkparsec.jsonrpc.fees import (
    BLOB_BASE_FEE,
    SUGGESTION_BLOCKS,
    SUGGESTION_BLOCKS_MAX,
    block_rewards,
    fee_history_view,
    has_hidden_congestion,
    suggested_tip,
)
from quarkparsec.jsonrpc.limits import FEE_HISTORY_BLOCKS_MAX, FEE_HISTORY_REWARD_BLOCKS_MAX
from quarkparsec.jsonrpc.method import Cost, Method
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.rpc_error import invalid_params
from quarkparsec.jsonrpc.views.marks import participating
from quarkparsec.shard.queries.blocks import ReadReceipts
from quarkparsec.types import Epoch, Wei


async def gas_price(node: Node) -> str:
    """A suggested priority fee, plus the base fee of the latest or the next block, whichever is higher."""
    return quantity(await quoted_price(node))


async def max_priority_fee_per_gas(node: Node) -> str:
    """A priority fee that gets a transaction into one of the next blocks."""
    return quantity(await quoted_tip(node))


async def base_fee(node: Node) -> str:
    """The next block's base fee."""
    return quantity((await node.next_plan()).base_fee)


async def blob_base_fee(_node: Node) -> str:
    """Always the minimum, because there are no blobs."""
    return quantity(BLOB_BASE_FEE)


async def fee_history(
    node: Node, count: int, newest: Height, percentiles: tuple[float, ...]
) -> dict[str, Any]:
    """The base fees, loads and priority fees of the blocks up to the newest one."""
    head = node.head().header.number
    last = number_at(node, newest)
    if last > head:
        raise invalid_params(f"request beyond head block: requested {last}, head {head}")
    if not count:
        return {"oldestBlock": "0x0", "baseFeePerGas": [], "gasUsedRatio": []}
    check_kept(node, last)
    make = partial(_kept_history, node, count, last, head, percentiles)
    return await (node.shared((count, percentiles), make) if last == head else make())


async def _kept_history(
    node: Node, count: int, last: int, head: int, percentiles: tuple[float, ...]
) -> dict[str, Any]:
    """Build the history of up to `count` blocks, as far as they aren't pruned."""
    count_max = FEE_HISTORY_REWARD_BLOCKS_MAX if percentiles else FEE_HISTORY_BLOCKS_MAX
    first = max(node.first_kept, last + 1 - min(count, count_max))
    while first < last:
        try:
            return await _history(node, first, last, head, percentiles)
        except PrunedHistory:  # pruning has gone on meanwhile, and an answer may have fewer blocks
            first = (first + last + 1) // 2
    return await _history(node, last, last, head, percentiles)


async def _history(
    node: Node, first: int, last: int, head: int, percentiles: tuple[float, ...]
) -> dict[str, Any]:
    epochs = range(first, min(last + 1, head) + 1)
    blocks = list(await node.root_blocks(list(map(Epoch, epochs))))
    following = blocks.pop().header if last < head else await node.next_plan()
    rewards = await _rewards(node, blocks, percentiles) if percentiles else None
    return fee_history_view(blocks, rewards, following.base_fee)


async def quoted_price(node: Node) -> int:
    """Return the gas price that the node suggests."""
    return await quoted_tip(node) + await quoted_base_fee(node)


async def quoted_base_fee(node: Node) -> Wei:
    """Return the base fee to suggest: the higher of the latest block's, in which calls run, and the next block's."""
    following = (await node.shared("plan", node.next_plan)).base_fee
    return following and max(following, node.head().header.base_fee)  # a call may always be free


async def quoted_tip(node: Node) -> Wei:
    """Return the priority fee that the node suggests."""
    return await node.shared("tip", partial(_tip, node))


async def _tip(node: Node) -> Wei:
    head = node.head().header.number
    oldest = max(min(node.first_kept, head), head + 1 - SUGGESTION_BLOCKS_MAX)
    blocks: Sequence[RootBlock] = ()
    for last in range(head, oldest - 1, -SUGGESTION_BLOCKS):
        first = max(oldest, last + 1 - SUGGESTION_BLOCKS)
        blocks = await node.root_blocks(list(map(Epoch, range(first, last + 1))))
        if not has_hidden_congestion(blocks):
            break
    return suggested_tip(blocks, (await node.next_plan()).timestamp)


async def _rewards(
    node: Node, blocks: Sequence[RootBlock], percentiles: Sequence[float]
) -> list[list[str]]:
    joined = [participating(block) for block in blocks]
    found = iter(
        await node.request_all([ReadReceipts(*block_id) for group in joined for block_id in group])
    )
    receipts = [[receipt for _ in group for receipt in next(found)] for group in joined]
    return [
        block_rewards(block, group, percentiles)
        for block, group in zip(blocks, receipts, strict=True)
    ]


METHODS: Final = (
    Method("eth_gasPrice", gas_price, (), Cost.LOOKUP),
    Method("eth_maxPriorityFeePerGas", max_priority_fee_per_gas, (), Cost.LOOKUP),
    Method("eth_baseFee", base_fee, (), Cost.MEMORY),
    Method("eth_blobBaseFee", blob_base_fee, (), Cost.MEMORY),
    Method(
        "eth_feeHistory",
        fee_history,
        (
            Argument("block count", parse_count),
            Argument("newest block", parse_height),
            Argument("reward percentiles", parse_percentiles, ()),
        ),
        Cost.SEARCH,
    ),
)

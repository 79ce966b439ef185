"""eth_getLogs: the logs of a block or of a range of blocks, in the order of the cluster's blocks."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.block_order import Offsets
from quarkparsec.chain.log import LogFilter
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.block import Height, Tag, check_kept, find_block
from quarkparsec.jsonrpc.arguments.log_query import LogQuery, parse_log_query
from quarkparsec.jsonrpc.limits import LOG_RANGE_BLOCKS_MAX
from quarkparsec.jsonrpc.method import Client, Cost, Method
from quarkparsec.jsonrpc.node import MinedLog, Node
from quarkparsec.jsonrpc.quotas import LogResults
from quarkparsec.jsonrpc.rpc_error import (
    LIMIT_EXCEEDED,
    SERVER_ERROR,
    RpcError,
    invalid_params,
)
from quarkparsec.jsonrpc.views.marks import BlockMark, mark
from quarkparsec.jsonrpc.views.receipt import log_view
from quarkparsec.types import Epoch


async def get_logs(node: Node, client: Client, query: LogQuery) -> list[dict[str, Any]]:
    """The logs that match a filter."""
    first, last = await _range(node, query)
    check_kept(node, first)
    if last - first >= LOG_RANGE_BLOCKS_MAX and not node.is_development:
        raise RpcError(
            LIMIT_EXCEEDED,
            f"block range too wide: {last - first + 1} blocks, at most {LOG_RANGE_BLOCKS_MAX}",
        )
    return await find_logs(node, client, query.wanted, Epoch(first), Epoch(last))


async def find_logs(
    node: Node, client: Client, wanted: LogFilter, first: Epoch, last: Epoch
) -> list[dict[str, Any]]:
    """The matching logs of the epochs first … last. Raises TooManyResults."""
    results = LogResults(client.add_bytes, node.limits)
    return await _views(node, await node.logs(wanted, first, last, results))


async def _range(node: Node, query: LogQuery) -> tuple[int, int]:
    """The first and the last epoch. Raises RpcError unless both exist, in that order."""
    if query.block_hash is not None:
        block = await find_block(node, query.block_hash)
        if block is None:
            raise RpcError(SERVER_ERROR, "unknown block")
        return block.number, block.number
    head = node.head().header.number
    first, last = _number(query.first, head), _number(query.last, head)
    if first > last and not isinstance(query.last, Tag):
        raise invalid_params("invalid block range params")
    if max(first, last) > head:
        raise invalid_params("block range extends beyond current head block")
    return first, last


def _number(height: Height, head: int) -> int:
    return head if isinstance(height, Tag) else height


async def _views(node: Node, found: Sequence[MinedLog]) -> list[dict[str, Any]]:
    epochs = sorted({each.block.epoch for each in found})
    blocks = await node.root_blocks(epochs)
    where = {block.number: (block, mark(block)) for block in blocks}

    def views() -> list[dict[str, Any]]:
        placed = [(_shift(each, where[each.block.epoch][0]), each) for each in found]
        placed.sort(key=lambda pair: (pair[1].block.epoch, pair[0].logs + pair[1].log_index))
        return [_view(each, where[each.block.epoch][1], shift) for shift, each in placed]

    return await node.render_view(len(found), views)


def _shift(found: MinedLog, block: RootBlock) -> Offsets:
    return block.order.shift(found.block.shard_id, found.transaction_index)


def _view(found: MinedLog, block: BlockMark, shift: Offsets) -> dict[str, Any]:
    index = quantity(shift.transactions + found.transaction_index)
    transaction_hash = data(found.transaction_hash)
    return log_view(found.log, block, transaction_hash, index, shift.logs + found.log_index)


METHODS: Final = (
    Method(
        "eth_getLogs",
        get_logs,
        (Argument("filter", parse_log_query),),
        Cost.SEARCH,
        sees_client=True,
    ),
)

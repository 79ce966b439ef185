"""eth_getLogs: the logs of a block or of a range of blocks, in the order of the cluster's blocks."""

from collections.abc import Sequence
from typing import Any, Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.block_order import Offsets
from quarkparsec.chain.log import Log, LogFilter
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.jsonrpc import long_blocks
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.block import Tag, check_kept, find_block, number_at
from quarkparsec.jsonrpc.arguments.log_query import LogQuery, parse_log_query
from quarkparsec.jsonrpc.method import Client, Cost, Method
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.rpc_error import (
    SERVER_ERROR,
    RpcError,
    invalid_params,
)
from quarkparsec.jsonrpc.searches.logs import FoundLog, search_logs
from quarkparsec.jsonrpc.streams import Stream, streamed_list
from quarkparsec.jsonrpc.views.marks import mark
from quarkparsec.shard.queries.receipt_json import BlockMark, log_view
from quarkparsec.types import Epoch, Hash32, Recipient
from quarkparsec.wire.queries import LogRow


async def get_logs(node: Node, client: Client, query: LogQuery) -> list[dict[str, Any]] | Stream:
    """The logs that match a filter."""
    first, last = await _range(node, query)
    check_kept(node, first)
    return await find_logs(node, client, query.wanted, Epoch(first), Epoch(last))


async def find_logs(
    node: Node, client: Client, wanted: LogFilter, first: Epoch, last: Epoch
) -> list[dict[str, Any]] | Stream:
    """Return the logs of the blocks `first` … `last` that match `wanted`, streamed if one block has too many. Raises
    RangeTooWide.
    """
    found = await search_logs(node, client, wanted, first, last)
    if found is not None:
        return await _views(node, found)
    (block,) = await node.root_blocks([first])
    return streamed_list(long_blocks.logs(node, block, wanted))


async def _range(node: Node, query: LogQuery) -> tuple[int, int]:
    """Resolve the first and the last block of `query`. Raises RpcError unless both exist, in that order."""
    if query.block_hash is not None:
        block = await find_block(node, query.block_hash)
        if block is None:
            raise RpcError(SERVER_ERROR, "unknown block")
        return block.number, block.number
    head = node.head().header.number
    first, last = number_at(node, query.first), number_at(node, query.last)
    if first > last and not (isinstance(query.last, Tag) and last == head):
        raise invalid_params("invalid block range params")
    if max(first, last) > head:
        raise invalid_params("block range extends beyond current head block")
    return first, last


async def _views(node: Node, found: Sequence[FoundLog]) -> list[dict[str, Any]]:
    blocks = await node.root_blocks(sorted({Epoch(row.epoch) for _, row in found}))

    def views() -> list[dict[str, Any]]:
        where: dict[int, RootBlock] = {block.number: block for block in blocks}
        marks = {number: mark(block) for number, block in where.items()}
        placed = [
            (where[row.epoch].order.shift(shard_id, row.transaction_index), row)
            for shard_id, row in found
        ]
        placed.sort(key=lambda pair: (pair[1].epoch, pair[0].logs + pair[1].log_index))
        return [_view(row, marks[row.epoch], shift) for shift, row in placed]

    return await node.render_view(len(found), views)


def _view(row: LogRow, block: BlockMark, shift: Offsets) -> dict[str, Any]:
    log = Log(Recipient(row.recipient), tuple(map(Hash32, row.topics)), row.data)
    index = quantity(shift.transactions + row.transaction_index)
    return log_view(log, block, data(row.transaction_hash), index, shift.logs + row.log_index)


METHODS: Final = (
    Method(
        "eth_getLogs",
        get_logs,
        (Argument("filter", parse_log_query),),
        Cost.SEARCH,
        sees_client=True,
    ),
)

"""eth_*: filters, which a client polls for what is new. `pubsub/filters.py` says where they are kept."""

from typing import Any, Final

import orjson
from msgspec.structs import replace

from quarkparsec.codec.quantities import data
from quarkparsec.errors import PrunedHistory, Rejected
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.block import certified_block, check_kept
from quarkparsec.jsonrpc.arguments.log_query import FollowedQuery, LogQuery, parse_log_query
from quarkparsec.jsonrpc.arguments.scalars import parse_bool, parse_text
from quarkparsec.jsonrpc.limits import FILTER_BLOCKS_MAX
from quarkparsec.jsonrpc.method import Client, Cost, Method
from quarkparsec.jsonrpc.methods.eth.logs import find_logs, get_logs
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.pubsub.filters import (
    BlockFilter,
    Filter,
    IncomingFilter,
    LogsFilter,
    decode_filter,
    encode_filter,
)
from quarkparsec.jsonrpc.pubsub.kinds import new_id
from quarkparsec.jsonrpc.pubsub.log_pages import removed_pages
from quarkparsec.jsonrpc.pubsub.reports import incoming_views
from quarkparsec.jsonrpc.rpc_error import RangeTooWide
from quarkparsec.jsonrpc.streams import Stream
from quarkparsec.root.gaps import end_of_gap
from quarkparsec.types import Epoch
from quarkparsec.wire.connection_limiter import network_of
from quarkparsec.wire.queries import StoredFilter, WriteFilter

_TOMBSTONE: Final = b""
"""The tombstone that replaces an uninstalled filter."""


async def new_filter(node: Node, client: Client, query: LogQuery) -> str:
    """Begin to collect the logs of new blocks that match a filter. Returns the filter's id."""
    followed = query.followed(certified_block(node))
    return await _create(
        node, client, LogsFilter(node.filter_positions.at(node.head().number), followed)
    )


async def new_block_filter(node: Node, client: Client) -> str:
    """Begin to collect the hashes of new blocks. Returns the filter's id."""
    return await _create(node, client, BlockFilter(node.filter_positions.at(node.head().number)))


async def new_pending_transaction_filter(node: Node, client: Client, full: bool) -> str:
    """Begin to collect the transactions that the pool accepts, or their hashes. Returns the filter's id."""
    return await _create(node, client, IncomingFilter(dict((await node.arrivals({})).place), full))


async def get_filter_changes(node: Node, client: Client, filter_id: str) -> list[Any] | Stream:
    """What a filter has collected since it was last asked."""
    while True:
        stored = await _find(node, filter_id)
        before, begun = decode_filter(stored.value), node.filter_positions.ways_back
        try:
            after, changes = await _changes(node, client, before)
        except PrunedHistory:  # the filter is stuck; once it is removed, clients create a new one
            await _remove(node, client, filter_id, stored)
            continue
        if node.filter_positions.ways_back != begun:  # it may have read blocks of two chains
            continue
        if after == before or await _write(node, client, filter_id, stored.version + 1, after):
            return changes


async def get_filter_logs(node: Node, client: Client, filter_id: str) -> list[Any] | Stream:
    """All logs that match a filter, as from eth_getLogs."""
    found = decode_filter((await _find(node, filter_id)).value)
    if not isinstance(found, LogsFilter):
        raise Rejected("filter not found")
    return await get_logs(node, client, found.query.for_search())


async def uninstall_filter(node: Node, client: Client, filter_id: str) -> bool:
    """Forget a filter. Returns whether there was one."""
    stored = await node.read_filter(filter_id.encode())
    if stored is None or stored.value == _TOMBSTONE:
        return False
    return await _remove(node, client, filter_id, stored)


async def _changes(
    node: Node, client: Client, before: Filter
) -> tuple[Filter, list[Any] | Stream]:
    """Poll the filter `before`. Return its new state, and the changes for the client."""
    if isinstance(before, IncomingFilter):
        new = await node.arrivals(before.place)
        return replace(before, place=dict(new.place)), incoming_views(new, full=before.full)
    known = node.filter_positions.find(before.position)
    first, last = known + 1, Epoch(min(node.head().number, known + FILTER_BLOCKS_MAX))
    position = node.filter_positions.at(await _past_gap(node, last))
    removed = _removed_logs(node, before) if isinstance(before, LogsFilter) else []
    if first > last:
        after = replace(before, position=position._replace(epoch=known))
        return after if removed else before, removed
    if isinstance(before, BlockFilter):
        check_kept(node, first)
        hashes = await node.block_hashes(Epoch(first), last)
        return replace(before, position=position), list(map(data, hashes))
    reached, logs = await _new_logs(node, client, before.query, Epoch(first), last)
    if removed and not isinstance(logs, list):  # the next poll streams them
        return replace(before, position=position._replace(epoch=known)), removed
    after = replace(
        before, position=position if reached == last else position._replace(epoch=reached)
    )
    return after, removed + logs if isinstance(logs, list) else logs


def _removed_logs(node: Node, before: LogsFilter) -> list[Any]:
    """Return the logs that the filter `before` has passed, and that a rollback or a reorg has removed since. Raises
    PrunedHistory.
    """
    query = before.query
    return [
        orjson.Fragment(report)
        for block in node.filter_positions.dropped(before.position)
        if query.within(block.number, block.number)
        for found in removed_pages(block.removed, [query.wanted]).values()
        for page in found.pages
        for report in page.reports(query.wanted)
    ]


async def _past_gap(node: Node, last: Epoch) -> Epoch:
    """Return the end of the run of empty blocks that `last` is in on a development chain, or else `last`. Otherwise a
    filter would take thousands of polls to reach the head.
    """
    if not node.is_development:
        return last
    (block,) = await node.root_blocks([last])
    return end_of_gap(block.header) or last


async def _new_logs(
    node: Node, client: Client, query: FollowedQuery, first: Epoch, last: Epoch
) -> tuple[Epoch, list[Any] | Stream]:
    """Find the logs of as many blocks from `first` on as fit in an answer. Return the last of these blocks, and the
    logs.
    """
    if not (numbers := query.within(first, last)):
        return last, []
    try:
        return last, await find_logs(
            node, client, query.wanted, Epoch(numbers[0]), Epoch(numbers[-1])
        )
    except RangeTooWide as refusal:
        return await _new_logs(node, client, query, first, Epoch(refusal.works[-1]))


async def _create(node: Node, client: Client, new: Filter) -> str:
    filter_id = new_id(node.entropy())
    await _write(node, client, filter_id, 0, new)
    return filter_id


async def _find(node: Node, filter_id: str) -> StoredFilter:
    stored = await node.read_filter(filter_id.encode())
    if stored is None or stored.value == _TOMBSTONE:
        raise Rejected("filter not found")
    return stored


async def _write(node: Node, client: Client, filter_id: str, version: int, state: Filter) -> bool:
    return await node.write_filter(
        _order(client, filter_id, StoredFilter(version, encode_filter(state)))
    )


async def _remove(node: Node, client: Client, filter_id: str, stored: StoredFilter) -> bool:
    return await node.write_filter(
        _order(client, filter_id, StoredFilter(stored.version + 1, _TOMBSTONE))
    )


def _order(client: Client, filter_id: str, stored: StoredFilter) -> WriteFilter:
    return WriteFilter(filter_id.encode(), network_of(client.network_address), stored)


_ID: Final = (Argument("filter id", parse_text),)

METHODS: Final = (
    Method(
        "eth_newFilter",
        new_filter,
        (Argument("filter", parse_log_query),),
        Cost.LOOKUP,
        sees_client=True,
    ),
    Method("eth_newBlockFilter", new_block_filter, (), Cost.LOOKUP, sees_client=True),
    Method(
        "eth_newPendingTransactionFilter",
        new_pending_transaction_filter,
        (Argument("full transactions", parse_bool, False),),
        Cost.LOOKUP,
        sees_client=True,
    ),
    Method("eth_getFilterChanges", get_filter_changes, _ID, Cost.SEARCH, sees_client=True),
    Method("eth_getFilterLogs", get_filter_logs, _ID, Cost.SEARCH, sees_client=True),
    Method("eth_uninstallFilter", uninstall_filter, _ID, Cost.LOOKUP, sees_client=True),
)

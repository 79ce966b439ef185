"""A page of an account's transactions, with those in which a contract has called, paid or created it.

The shards know these, except in blocks that an earlier release has executed, and that the index hasn't traced. The
first few of those are traced here. If any is left, the page says so.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

from quarkparsec.chain.block import RootBlock
from quarkparsec.errors import PrunedHistory, Rejected, TooManyResults
from quarkparsec.jsonrpc.limits import ACCOUNT_PAGE_MAX, SEARCH_TIME_MS
from quarkparsec.jsonrpc.method import Client, Cost
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.quotas import TraceResults
from quarkparsec.jsonrpc.searches.involved import Found, InvolvedBlocks
from quarkparsec.jsonrpc.views.marks import index_of
from quarkparsec.shard.queries.blocks import MinedTransaction, ReadWithoutLogs
from quarkparsec.types import Epoch, Recipient, ShardId
from quarkparsec.wire.traces import CallFilter, TraceOptions

SEARCH_TRACES_MAX: Final = 25
"""Blocks that one search may run again. That is enough to fill one of Otterscan's pages."""

READ_AT_ONCE_MAX: Final = 128
"""Transactions in one answer of a shard. The largest ones fit in a frame."""

_Positions = dict[ShardId, list[int]]
"""Transactions of a block, by their positions in the shards' blocks."""


class AccountPage(NamedTuple):
    """Transactions of an account."""

    found: Sequence[tuple[RootBlock, MinedTransaction]]
    """Each with its block, the newest first. Their receipts have no logs."""
    is_last: bool
    """Whether the search has reached the end of its range."""
    has_internal_calls: bool
    """Whether the internal calls of all blocks that the page covers were known."""


async def read_history(
    node: Node,
    client: Client,
    recipient: Recipient,
    epochs: range,
    size: int,
    *,
    is_newest_first: bool,
) -> AccountPage:
    """Return the oldest or newest `size` transactions of `recipient` in `epochs`, and its others in the same blocks.

    After a timeout, the page is shorter. A client couldn't continue after an empty one, so that raises
    TooManyResults.
    """
    size, end_ms = min(max(size, 1), ACCOUNT_PAGE_MAX), node.clock_ms() + SEARCH_TIME_MS
    search = InvolvedBlocks(node, [[recipient]], epochs, size + 1, is_newest_first=is_newest_first)
    tracer = _Tracer(node, client, recipient, search)
    blocks: dict[Epoch, _Positions] = {}
    count = reached = 0
    while (found := await search.advance()) is not None and count < size:
        reached = found.epoch
        if positions := await tracer.positions_in(found):
            client.pay(Cost.BLOCK)
            blocks[found.epoch] = positions
            count += sum(map(len, positions.values()))
        if node.clock_ms() > end_ms:
            if not blocks:
                raise TooManyResults(f"no transaction found yet, continue from block {reached}")
            break
    if found is None and epochs:
        reached = epochs[0 if is_newest_first else -1]
    is_sure = tracer.has_traced_all and not search.has_passed_over(reached)
    return AccountPage(await _read(node, blocks), found is None, is_sure)


class _Tracer:
    """Traces the untraced blocks of one search. Its client pays for each."""

    def __init__(
        self, node: Node, client: Client, recipient: Recipient, search: InvolvedBlocks
    ) -> None:
        self.has_traced_all = True
        self._node: Final = node
        self._client: Final = client
        self._search: Final = search
        wanted = CallFilter(recipients=frozenset({recipient}))
        self._options: Final = TraceOptions("otsHasCall", calls=wanted)
        self._left = SEARCH_TRACES_MAX

    async def positions_in(self, found: Found) -> _Positions:
        """Return the positions of the account's transactions in the block `found`, tracing it if the index hasn't."""
        known = {shard_id: set(involved.positions) for shard_id, involved in found.shards.items()}
        if any(involved.is_untraced for involved in found.shards.values()):
            for shard_id, position in await self._callers(found.epoch):
                known.setdefault(shard_id, set()).add(position)
        return {shard_id: sorted(positions) for shard_id, positions in known.items() if positions}

    async def _callers(self, epoch: Epoch) -> list[tuple[ShardId, int]]:
        node, client = self._node, self._client
        if not self._left:
            self.has_traced_all = self._search.with_untraced = False
            return []
        self._left -= 1
        client.pay(Cost.TRACE)
        try:
            (block,) = await node.root_blocks([epoch])
            results = TraceResults(client.network_address, client.add_bytes)
            traces = await node.traces(block, None, self._options, results)
        except (
            PrunedHistory,
            Rejected,
        ):
            # one stranger's huge transaction mustn't hide all others
            self.has_traced_all = False
            return []
        indexes = (index for index, trace in enumerate(traces) if trace.json == b"true")
        return list(filter(None, map(block.order.place, indexes)))


async def _read(
    node: Node, blocks: dict[Epoch, _Positions]
) -> list[tuple[RootBlock, MinedTransaction]]:
    """Read the transactions at the positions in `blocks`, the newest first, without those that were pruned during the
    search.
    """
    while True:
        kept = [epoch for epoch in blocks if epoch >= node.first_kept]
        asked = [
            ReadWithoutLogs(shard_id, epoch, positions[start : start + READ_AT_ONCE_MAX])
            for epoch in kept
            for shard_id, positions in blocks[epoch].items()
            for start in range(0, len(positions), READ_AT_ONCE_MAX)
        ]
        try:
            roots = dict(zip(kept, await node.root_blocks(kept), strict=True))
            answers = await node.request_all(asked)
        except PrunedHistory:
            if min(kept) >= node.first_kept:
                raise
        else:
            found = [(roots[mined.block.epoch], mined) for answer in answers for mined in answer]
            return sorted(found, key=_place_of, reverse=True)


def _place_of(found: tuple[RootBlock, MinedTransaction]) -> tuple[int, int]:
    block, mined = found
    return block.number, index_of(block, mined.block.shard_id, mined.transaction_index)

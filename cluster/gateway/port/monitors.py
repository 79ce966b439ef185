"""Throttled polling of the shards, for the "activity" and "supply" subscriptions.

It is done once for all subscribers, and only while there are any. An unresponsive shard doesn't delay the activity
report, so subscribers still see the other shards make progress.
"""

import asyncio
from collections.abc import Sequence
from typing import Any, Final, Protocol

import orjson

from cluster.limits import (
    ACTIVITY_GLANCED_BLOCKS,
    ACTIVITY_PAUSE_MS,
    CENSUS_REST_RATIO,
    CENSUS_SLICE_MS,
    GLANCE_TIMEOUT_MS,
    QUERY_PAUSE_MS,
)
from cluster.runtime.driver import now_ms
from quarkparsec.errors import QuarkparsecError
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.pubsub.activity import (
    SHARDS_ASKED_MAX,
    BlockTimings,
    activity_views,
    glances_at,
    reported_epochs,
)
from quarkparsec.jsonrpc.pubsub.filter_positions import FilterPosition
from quarkparsec.jsonrpc.pubsub.reports import Report
from quarkparsec.jsonrpc.pubsub.supply_count import SupplyCount
from quarkparsec.shard.queries.activity import SUMMED_ACCOUNTS_MAX, Glance, ReadGlances


class LiveNode(Node, BlockTimings, Protocol):
    """A `Node` whose changes can be awaited."""

    async def until_head_changed(self) -> None:
        """Wait until the head may have changed."""

    async def until_cluster_changed(self, limit_s: float) -> None:
        """Wait up to `limit_s` until a shard stops, recovers or changes its leader. Polling could miss a quick
        restart.
        """


async def read_activity(node: LiveNode, after: int, glanced: int) -> list[dict[str, Any]]:
    """Describe the blocks after number `after`, with samples from the shards for the last `glanced` of them. Raises
    Unavailable.
    """
    blocks = await node.root_blocks(
        reported_epochs(max(after, node.first_kept - 1), node.last_seen_head())
    )
    queries = glances_at(blocks, glanced)
    answers = await asyncio.gather(*(_sample_shard(node, query) for query in queries))
    shard_ids = (query.shard_id for query in queries)
    return activity_views(blocks, dict(zip(shard_ids, answers, strict=True)), node)


async def _sample_shard(node: Node, query: ReadGlances) -> Sequence[Glance]:
    """Return a shard's samples for `query`, or none if the shard fails or is slow."""
    try:
        async with asyncio.timeout(GLANCE_TIMEOUT_MS / 1000):
            return await node.request(query)
    except QuarkparsecError, TimeoutError:
        return ()


class ActivityMonitor:
    """Produces the "activity" reports: each new block at once, or several together if they come quickly."""

    def __init__(self, node: LiveNode, since: FilterPosition) -> None:
        self._node: Final = node
        self._reported = since
        """The last block that was reported."""
        self._pause_ms = 0

    async def next_report(self) -> bytes:
        """Wait until the head has changed, and return a report on the new blocks. Raises Unavailable."""
        node = self._node
        await asyncio.sleep(self._pause_ms / 1000)
        while (end := node.filter_positions.at(node.last_seen_head().number)) == self._reported:
            await node.until_head_changed()
        kept = node.filter_positions.find(self._reported)
        blocks = await read_activity(node, kept, ACTIVITY_GLANCED_BLOCKS)
        report = orjson.dumps(
            {"blocks": blocks, "wentBack": end.ways_back != self._reported.ways_back}
        )
        working = max((len(block["shards"]) for block in blocks), default=0)
        self._pause_ms = ACTIVITY_PAUSE_MS + min(working, SHARDS_ASKED_MAX) * QUERY_PAUSE_MS
        self._reported = end
        return report


class SupplyMonitor:
    """Produces the "supply" reports, by counting all balances again and again."""

    def __init__(self, node: Node) -> None:
        self._node: Final = node
        self._running: tuple[SupplyCount, FilterPosition] | None = None
        """The count in progress, and the position of the block that it counts."""
        self._trusted: SupplyCount | None = None
        """The last complete count, if it matched the supply. The next count reuses its sums for unchanged shards."""
        self._result: dict[str, Any] | None = None
        self._error: str | None = None
        """Why the last time slice failed; None if it didn't."""
        self._slice_ends_ms = 0

    async def poll(self) -> Report:
        """Count for one time slice, unless the previous slice hasn't elapsed yet. Return the latest result."""
        if now_ms() >= self._slice_ends_ms:
            self._slice_ends_ms = now_ms() + CENSUS_SLICE_MS
            try:
                await self._count()
                self._error = None
            except QuarkparsecError as error:
                self._running, self._error = None, str(error)
        return Report(orjson.dumps({"census": self._result, "obstacle": self._error}))

    async def _count(self) -> None:
        """Continue the count until it is complete or the time slice ends, pausing between queries to spare the
        shards.
        """
        if self._running is None:
            head = self._node.last_seen_head()
            self._running = (
                SupplyCount(head, self._trusted),
                self._node.filter_positions.at(head.number),
            )
        count, begun = self._running
        while (query := count.query()) is not None:
            if now_ms() >= self._slice_ends_ms:
                return
            asked_ms = now_ms()
            answer = await self._node.request(query)
            count.take(answer)
            share = 1 if answer.last else answer.accounts / SUMMED_ACCOUNTS_MAX
            pause_ms = min(CENSUS_REST_RATIO * (now_ms() - asked_ms), CENSUS_SLICE_MS)
            await asyncio.sleep((QUERY_PAUSE_MS + share * pause_ms) / 1000)
        self._running = None
        if self._node.filter_positions.find(begun) == begun.epoch:  # else it was reverted
            self._result = count.view()
            self._trusted = count if count.is_exact else None

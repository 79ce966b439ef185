"""Asks the shards what the subscribers of "activity" and "supply" want to know, at a pace that they hardly feel.

It is done once for all subscribers, and only while there are any. A shard that doesn't answer holds up nothing: those
who watch want to see the others go on.
"""

from __future__ import annotations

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
    Timekeeper,
    activity_views,
    glances_at,
    reported_epochs,
)
from quarkparsec.jsonrpc.pubsub.census import Census
from quarkparsec.jsonrpc.pubsub.filter_positions import FilterPosition
from quarkparsec.jsonrpc.pubsub.reports import Report
from quarkparsec.shard.queries.activity import SUMMED_ACCOUNTS_MAX, Glance, ReadGlances


class LiveNode(Node, Timekeeper, Protocol):
    """A node that tells when there is a new block."""

    async def until_head_changed(self) -> None:
        """Wait until the head may have changed."""

    async def until_upheaval(self, limit_s: float) -> None:
        """Wait until a shard stops, returns or has another leader. A restart can be over between two looks."""


async def read_activity(node: LiveNode, after: int, glanced: int) -> list[dict[str, Any]]:
    """The blocks after this one. The shards are asked about the last `glanced`. Raises Unavailable."""
    blocks = await node.root_blocks(
        reported_epochs(max(after, node.first_kept - 1), node.last_seen_head())
    )
    queries = glances_at(blocks, glanced)
    answers = await asyncio.gather(*(_glance(node, query) for query in queries))
    shard_ids = (query.shard_id for query in queries)
    return activity_views(blocks, dict(zip(shard_ids, answers, strict=True)), node)


async def _glance(node: Node, query: ReadGlances) -> Sequence[Glance]:
    try:
        async with asyncio.timeout(GLANCE_TIMEOUT_MS / 1000):
            return await node.request(query)
    except (QuarkparsecError, TimeoutError):
        return ()


class ActivityWatch:
    """Reports new blocks at once, or several together if they come quickly."""

    def __init__(self, node: LiveNode, since: FilterPosition) -> None:
        self._node: Final = node
        self._told = since
        self._pause_ms = 0

    async def next_report(self) -> bytes:
        """Wait until the chain has another end. Raises Unavailable."""
        node = self._node
        await asyncio.sleep(self._pause_ms / 1000)
        while (end := node.filter_positions.at(node.last_seen_head().number)) == self._told:
            await node.until_head_changed()
        kept = node.filter_positions.find(self._told)
        blocks = await read_activity(node, kept, ACTIVITY_GLANCED_BLOCKS)
        report = orjson.dumps(
            {"blocks": blocks, "wentBack": end.ways_back != self._told.ways_back}
        )
        working = max((len(block["shards"]) for block in blocks), default=0)
        self._pause_ms = ACTIVITY_PAUSE_MS + min(working, SHARDS_ASKED_MAX) * QUERY_PAUSE_MS
        self._told = end
        return report


class SupplyWatch:
    """Takes one census after the other."""

    def __init__(self, node: Node) -> None:
        self._node: Final = node
        self._running: tuple[Census, FilterPosition] | None = None
        self._trusted: Census | None = None
        """The last one, if it was exact."""
        self._result: dict[str, Any] | None = None
        self._obstacle: str | None = None
        self._slice_ends_ms = 0

    async def look(self) -> Report:
        """Count for one time slice, unless the last one was short. Returns the latest result."""
        if now_ms() >= self._slice_ends_ms:
            self._slice_ends_ms = now_ms() + CENSUS_SLICE_MS
            try:
                await self._count()
                self._obstacle = None
            except QuarkparsecError as error:
                self._running, self._obstacle = None, str(error)
        return Report(orjson.dumps({"census": self._result, "obstacle": self._obstacle}))

    async def _count(self) -> None:
        if self._running is None:
            head = self._node.last_seen_head()
            self._running = (
                Census(head, self._trusted),
                self._node.filter_positions.at(head.number),
            )
        census, begun = self._running
        while (query := census.query()) is not None:
            if now_ms() >= self._slice_ends_ms:
                return
            asked_ms = now_ms()
            answer = await self._node.request(query)
            census.take(answer)
            share = 1 if answer.last else answer.accounts / SUMMED_ACCOUNTS_MAX
            rest_ms = min(CENSUS_REST_RATIO * (now_ms() - asked_ms), CENSUS_SLICE_MS)
            await asyncio.sleep((QUERY_PAUSE_MS + share * rest_ms) / 1000)
        self._running = None
        if self._node.filter_positions.find(begun) == begun.epoch:  # else it was reverted
            self._result = census.view()
            self._trusted = census if census.is_exact else None

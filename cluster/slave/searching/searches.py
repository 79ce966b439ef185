"""Answers the searches of gateways, a page at a time."""

from functools import cache
from time import monotonic
from typing import Final

from cluster.slave.open_shard import OpenShard
from cluster.slave.searching.time_slices import TimeSlices
from quarkparsec.errors import Unavailable
from quarkparsec.limits import SEARCH_PAGE_MS
from quarkparsec.shard.index.searching import search
from quarkparsec.wire.queries import Involved, LogsResponse, SearchQuery

SEARCHES_MAX: Final = 1_024
"""Searches under way in one slave. Even if all are long, each gets a slice before its gateway stops waiting."""


class Searches:
    """The searches of one slave."""

    def __init__(self, slices: TimeSlices) -> None:
        self._slices: Final = slices
        self._count = 0

    async def handle(self, shard: OpenShard, query: SearchQuery) -> LogsResponse | Involved:
        """Return the next page of results for `query`. Raises Unavailable, PrunedHistory, Corrupt."""
        await shard.reached(query.last)
        if self._count >= SEARCHES_MAX:
            raise Unavailable("too many searches are waiting, try again in a moment")
        # The time begins after the first lookup, which every page repeats. With many terms, that may take all of it.
        end_s = cache(lambda: monotonic() + SEARCH_PAGE_MS / 1000)
        self._count += 1
        try:
            steps = search(shard.store.snapshot(), query, lambda: end_s() < monotonic())
            return await self._slices.run(steps)
        finally:
            self._count -= 1

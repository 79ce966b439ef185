"""Serves block ranges to followers, with long polling and a small cache. It implements `jsonrpc.node.NetworkApi`.

Followers that keep up all wait for the same block. Its block range is built once, and cached. For a follower that
catches up on large blocks, the next range is prefetched while it receives and authenticates the last one.
"""

import asyncio
import contextlib
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, Final, NamedTuple

from cluster.gateway.port.scoreboard import FOLLOWERS_MAX
from cluster.gateway.router import Router
from cluster.gateway.worker_thread import WorkerThread
from cluster.limits import LARGE_PIECE_BYTES
from cluster.runtime.driver import now_ms
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.quotas import Shares
from quarkparsec.network.range_assembly import read_range
from quarkparsec.shard.queries.query import Query
from quarkparsec.types import Epoch, Hash32
from quarkparsec.wire.connection_limiter import network_of
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.network import NetworkQuery, NetworkStatus, ShowSuccession

FOLLOWER_SEEN_MS: Final = 5_000
"""A follower counts for this long after its last request. It asks at least every two seconds."""

RANGES_KEPT_MAX: Final = 8
"""The most block ranges that are cached or being built."""

RANGES_KEPT_BYTES_MAX: Final = 16 * 2**20
"""The total size of the cached block ranges, apart from the newest one."""

RequestAll = Callable[[Sequence[Query[Any, Any]]], Awaitable[Sequence[Any]]]


class _PackedRange(NamedTuple):
    """A block range, encoded for followers."""

    packed: bytes
    block_count: int


class RangeServer:
    """Answers and counts the followers of one gateway."""

    def __init__(
        self, router: Router, request_all: RequestAll, worker_thread: WorkerThread
    ) -> None:
        self.genesis: Final = router.genesis
        self._router: Final = router
        self._request_all: Final = request_all
        self._worker_thread: Final = worker_thread
        self._wait_slots: Final = Shares(FOLLOWERS_MAX)
        self._seen_ms: Final[OrderedDict[bytes, int]] = OrderedDict()
        """When each follower last asked, by name, oldest first."""
        self._ranges: Final[dict[tuple[int, int], asyncio.Task[_PackedRange]]] = {}
        """The tasks that build ranges, by first block and requested count. Finished tasks are the cache."""

    @property
    def status(self) -> NetworkStatus:
        return self._router.root.network

    def record_follower(self, name: bytes) -> None:
        self._seen_ms[name] = now_ms()
        self._seen_ms.move_to_end(name)
        if len(self._seen_ms) > FOLLOWERS_MAX:
            self._seen_ms.popitem(last=False)

    @property
    def follower_count(self) -> int:
        """The number of followers that have recently asked any process of this port."""
        scoreboard = self._router.root.scoreboard
        return scoreboard.follower_count if scoreboard else len(self.own_followers)

    @property
    def own_followers(self) -> list[bytes]:
        """The names of the followers that have asked this process in the last FOLLOWER_SEEN_MS."""
        since_ms = now_ms() - FOLLOWER_SEEN_MS
        return [name for name, seen_ms in self._seen_ms.items() if seen_ms >= since_ms]

    async def ask_master(self, query: NetworkQuery | ShowSuccession) -> Message:
        return await self._router.root.request(query)

    async def request_all[Result](self, queries: Sequence[Query[Any, Result]]) -> Sequence[Result]:
        return await self._request_all(queries)

    async def hash_of(self, number: Epoch) -> Hash32:
        return await self._router.root.hash_of(number)

    async def packed_range(self, first: int, count: int, client: str, wait_ms: int) -> bytes:
        network = network_of(client)
        if not self._wait_slots.take(network, 1):
            raise Unavailable("too many followers are waiting here; follow another node")
        try:
            until_s = asyncio.get_running_loop().time() + wait_ms / 1000
            while True:
                changed = self._router.head_changed
                if first <= self._router.root.head().number and (
                    packed := await self._cached_range(first, count)
                ):
                    return packed
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout_at(until_s):
                        await changed.wait()
                        continue
                return b""
        finally:
            self._wait_slots.give_back(network, 1)

    async def _cached_range(self, first: int, count: int) -> bytes:
        """Return up to `count` packed blocks from `first` on, from the cache if possible. After a large range,
        prefetch the next.
        """
        packed, block_count = await asyncio.shield(self._task_for(first, count))
        has_more = block_count < count and first + block_count <= self._router.root.head().number
        # The next range must neither evict this one, nor take the place of one that was asked for.
        fits = LARGE_PIECE_BYTES < len(packed) <= RANGES_KEPT_BYTES_MAX // 2
        if has_more and fits and all(task.done() for task in self._ranges.values()):
            self._task_for(first + block_count, count)
        return packed

    def _task_for(self, first: int, count: int) -> asyncio.Task[_PackedRange]:
        """Return the task that builds a range. Start a new one if there is none, or the last one failed or found
        nothing.
        """
        task = self._ranges.get((first, count))
        if task is None or (task.done() and not _size(task)):
            self._evict()
            task = self._ranges[first, count] = asyncio.create_task(self._build(first, count))
            # asyncio complains about an error that nobody has looked at.
            task.add_done_callback(_size)
        return task

    async def _build(self, first: int, count: int) -> _PackedRange:
        block_range = await read_range(self, first, count)
        if block_range is None:
            return _PackedRange(b"", 0)
        size_bytes = sum(
            len(encoded) for items in (block_range.roots, *block_range.bodies) for encoded in items
        )
        packed = await self._worker_thread.run(
            block_range.pack, is_large=size_bytes > LARGE_PIECE_BYTES
        )
        return _PackedRange(packed, len(block_range.roots))

    def _evict(self) -> None:
        """Evict the oldest finished ranges until the limits hold. Raises Unavailable if too many are still being
        built.
        """
        ranges = self._ranges
        for key in [key for key, task in ranges.items() if task.done()]:
            if (
                len(ranges) >= RANGES_KEPT_MAX
                or sum(map(_size, ranges.values())) > RANGES_KEPT_BYTES_MAX
            ):
                del ranges[key]
        if len(ranges) >= RANGES_KEPT_MAX:
            raise Unavailable("too many followers are catching up, try again in a moment")


def _size(task: asyncio.Task[_PackedRange]) -> int:
    """Return the size of the range that `task` has built, or 0 if it hasn't succeeded."""
    has_result = task.done() and not task.cancelled() and task.exception() is None
    return len(task.result().packed) if has_result else 0

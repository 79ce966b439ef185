"""Request coalescing: small queries that come at the same time travel in one message.

A *batch* leaves when the event loop has handled everything that was ready. If others are on their way on its route,
it waits for one to return, but only for a moment, and not once it is full. So an idle gateway answers at once, and
the busier it is, the larger its batches are. A query that is on its way isn't asked again.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections import defaultdict
from collections.abc import Awaitable, Callable, Hashable, Iterable, Mapping, Sequence
from functools import partial
from typing import Final, Generic, TypeVar

from cluster.limits import BATCH_MAX, BATCH_WAIT_MS
from quarkparsec.errors import QuarkparsecError

Route = TypeVar("Route", bound=Hashable)
Item = TypeVar("Item", bound=Hashable)
Found = TypeVar("Found")


class _Batch(Generic[Item, Found]):
    """Queries with the same route, and those who wait for their answers."""

    def __init__(self) -> None:
        self.found: Final[dict[Item, Found | None]] = {}
        self.is_back: Final = asyncio.Event()
        self.askers = 0
        self.task: asyncio.Task[None] | None = None


class _Queue(Generic[Item, Found]):
    """The batches of one route."""

    def __init__(
        self,
        send: Callable[[list[Item]], Awaitable[Sequence[Found | None]]],
        on_empty: Callable[[], object],
    ) -> None:
        self._send: Final = send
        self._on_empty: Final = on_empty
        self._batches: Final[dict[Item, _Batch[Item, Found]]] = {}
        """The batches that aren't back, by their queries."""
        self._open: _Batch[Item, Found] | None = None
        """The batch that still takes queries."""
        self._timer: asyncio.TimerHandle | None = None

    def pack(self, items: Iterable[Item]) -> dict[Item, _Batch[Item, Found]]:
        """For each query, the batch that will bring its answer."""
        packed = {}
        for item in items:
            batch = self._batches.get(item)
            if batch is None:
                batch = self._batches[item] = self._open or self._begin()
                batch.found[item] = None
                if len(batch.found) >= BATCH_MAX:
                    self._send_off()
                    self._open = None
            packed[item] = batch
        return packed

    def _begin(self) -> _Batch[Item, Found]:
        batch = self._open = _Batch()
        if self._batches:
            loop = asyncio.get_running_loop()
            self._timer = loop.call_later(BATCH_WAIT_MS / 1000, self._send_off)
        else:
            self._send_off()
        return batch

    def _send_off(self) -> None:
        """Let the open batch leave in the next iteration of the event loop."""
        if self._timer is not None:
            self._timer.cancel()
        batch = self._open
        if batch is not None and batch.task is None:
            batch.task = asyncio.create_task(self._travel(batch))
            # A task that is cancelled before it starts runs none of its code.
            batch.task.add_done_callback(partial(self._take_back, batch))

    async def _travel(self, batch: _Batch[Item, Found]) -> None:
        self._close(batch)
        if batch.askers:
            items = list(batch.found)
            with contextlib.suppress(QuarkparsecError):
                batch.found.update(zip(items, await self._send(items), strict=True))

    def _take_back(self, batch: _Batch[Item, Found], _: object) -> None:
        self._close(batch)
        for item in batch.found:
            del self._batches[item]
        batch.is_back.set()
        self._send_off()
        if not self._batches:
            self._on_empty()

    def _close(self, batch: _Batch[Item, Found]) -> None:
        if self._open is batch:
            self._open = None


class Coalescer(Generic[Route, Item, Found]):
    """The batches for one kind of query."""

    def __init__(
        self, send: Callable[[Route, list[Item]], Awaitable[Sequence[Found | None]]]
    ) -> None:
        """`send` returns an answer or None for each query. If it raises an error, none has an answer."""
        self._send: Final = send
        self._queues: Final[dict[Route, _Queue[Item, Found]]] = {}
        """The queues of the routes that have batches."""
        self._is_sending_one = False

    async def request_one(self, route: Route, item: Item) -> Found | None:
        """The answer, if one came. While no other query is on its way, this needs no batch, and raises its error."""
        if self._queues or self._is_sending_one:
            return (await self.request([(route, item)])).get(item)
        self._is_sending_one = True
        try:
            return (await self._send(route, [item]))[0]
        finally:
            self._is_sending_one = False

    async def request(self, queries: Iterable[tuple[Route, Item]]) -> dict[Item, Found]:
        """The answers that came. A batch is withdrawn if nobody waits for it any more."""
        by_route = defaultdict[Route, list[Item]](list)
        for route, item in queries:
            by_route[route].append(item)
        return await self.request_routed(by_route)

    async def request_routed(self, by_route: Mapping[Route, Iterable[Item]]) -> dict[Item, Found]:
        """The answers that came, to queries that are sorted by their routes already."""
        packed: dict[Item, _Batch[Item, Found]] = {}
        for route, items in by_route.items():
            packed |= self._queue(route).pack(items)
        batches = set(packed.values())
        for batch in batches:
            batch.askers += 1
        try:
            for batch in batches:
                await batch.is_back.wait()
        finally:
            for batch in batches:
                batch.askers -= 1
                if not batch.askers and batch.task is not None:
                    batch.task.cancel()
        return {
            item: found for item, each in packed.items() if (found := each.found[item]) is not None
        }

    def _queue(self, route: Route) -> _Queue[Item, Found]:
        queue = self._queues.get(route)
        if queue is None:
            forget = partial(self._queues.__delitem__, route)
            queue = self._queues[route] = _Queue(partial(self._send, route), forget)
        return queue

"""Lets small questions that come at the same time travel in one message.

A *bundle* leaves when the event loop has handled everything that was ready. If others are on their way on its route,
it waits for one to return, but only for a moment, and not once it is full. So an idle gateway answers at once, and
the busier it is, the larger its bundles are. A question that is on its way isn't asked again.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Hashable, Iterable, Sequence
from functools import partial
from typing import Final, Generic, TypeVar

from cluster.limits import BUNDLE_MAX, BUNDLE_WAIT_MS
from quarkparsec.errors import QuarkparsecError

Route = TypeVar("Route", bound=Hashable)
Item = TypeVar("Item", bound=Hashable)
Found = TypeVar("Found")


class _Bundle(Generic[Item, Found]):
    """Questions with the same route, and those who wait for their answers."""

    def __init__(self) -> None:
        self.found: Final[dict[Item, Found | None]] = {}
        self.is_back: Final = asyncio.Event()
        self.askers = 0
        self.journey: asyncio.Task[None] | None = None


class _Road(Generic[Item, Found]):
    """The bundles of one route."""

    def __init__(
        self,
        send: Callable[[list[Item]], Awaitable[Sequence[Found | None]]],
        on_empty: Callable[[], object],
    ) -> None:
        self._send: Final = send
        self._on_empty: Final = on_empty
        self._bundles: Final[dict[Item, _Bundle[Item, Found]]] = {}
        """Those that aren't back, by their questions."""
        self._open: _Bundle[Item, Found] | None = None
        """The one that still takes questions."""
        self._timer: asyncio.TimerHandle | None = None

    def pack(self, item: Item) -> _Bundle[Item, Found]:
        """The bundle that will bring the answer."""
        bundle = self._bundles.get(item)
        if bundle is None:
            bundle = self._bundles[item] = self._open or self._begin()
            bundle.found[item] = None
            if len(bundle.found) >= BUNDLE_MAX:
                self._send_off()
                self._open = None
        return bundle

    def _begin(self) -> _Bundle[Item, Found]:
        bundle = self._open = _Bundle()
        if self._bundles:
            loop = asyncio.get_running_loop()
            self._timer = loop.call_later(BUNDLE_WAIT_MS / 1000, self._send_off)
        else:
            self._send_off()
        return bundle

    def _send_off(self) -> None:
        """Let the open bundle leave in the next turn of the event loop."""
        if self._timer is not None:
            self._timer.cancel()
        bundle = self._open
        if bundle is not None and bundle.journey is None:
            bundle.journey = asyncio.create_task(self._travel(bundle))
            # A task that is cancelled before it starts runs none of its code.
            bundle.journey.add_done_callback(partial(self._take_back, bundle))

    async def _travel(self, bundle: _Bundle[Item, Found]) -> None:
        self._close(bundle)
        if bundle.askers:
            items = list(bundle.found)
            with contextlib.suppress(QuarkparsecError):
                bundle.found.update(zip(items, await self._send(items), strict=True))

    def _take_back(self, bundle: _Bundle[Item, Found], _: object) -> None:
        self._close(bundle)
        for item in bundle.found:
            del self._bundles[item]
        bundle.is_back.set()
        self._send_off()
        if not self._bundles:
            self._on_empty()

    def _close(self, bundle: _Bundle[Item, Found]) -> None:
        if self._open is bundle:
            self._open = None


class Bundles(Generic[Route, Item, Found]):
    """The bundles for one kind of question."""

    def __init__(
        self, send: Callable[[Route, list[Item]], Awaitable[Sequence[Found | None]]]
    ) -> None:
        """`send` returns an answer or None for each question. If it raises an error, none has an answer."""
        self._send: Final = send
        self._roads: Final[dict[Route, _Road[Item, Found]]] = {}
        """Only those with bundles."""

    async def ask(self, questions: Iterable[tuple[Route, Item]]) -> dict[Item, Found]:
        """The answers that came. A bundle is withdrawn if nobody waits for it any more."""
        packed = [(item, self._road(route).pack(item)) for route, item in questions]
        bundles = {bundle for _, bundle in packed}
        for bundle in bundles:
            bundle.askers += 1
        try:
            for bundle in bundles:
                await bundle.is_back.wait()
        finally:
            for bundle in bundles:
                bundle.askers -= 1
                if not bundle.askers and bundle.journey is not None:
                    bundle.journey.cancel()
        return {item: found for item, each in packed if (found := each.found[item]) is not None}

    def _road(self, route: Route) -> _Road[Item, Found]:
        road = self._roads.get(route)
        if road is None:
            forget = partial(self._roads.__delitem__, route)
            road = self._roads[route] = _Road(partial(self._send, route), forget)
        return road

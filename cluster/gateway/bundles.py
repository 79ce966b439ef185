"""Lets small questions that come at the same time travel in one message.

A *bundle* leaves when the event loop has handled everything that was ready. So nobody waits for company, and the
busier a gateway is, the larger its bundles are. Equal questions are asked once.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Hashable, Iterable, Sequence
from typing import Final, Generic, TypeVar

from cluster.limits import BUNDLE_MAX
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


class Bundles(Generic[Route, Item, Found]):
    """The bundles for one kind of question."""

    def __init__(
        self, send: Callable[[Route, list[Item]], Awaitable[Sequence[Found | None]]]
    ) -> None:
        """`send` returns an answer or None for each question. If it raises an error, none has an answer."""
        self._send: Final = send
        self._open: Final[dict[Route, _Bundle[Item, Found]]] = {}
        self._journeys: Final[dict[_Bundle[Item, Found], asyncio.Task[None]]] = {}

    async def ask(self, questions: Iterable[tuple[Route, Item]]) -> dict[Item, Found]:
        """The answers that came. A bundle is withdrawn if nobody waits for it any more."""
        packed = {item: self._pack(route, item) for route, item in questions}
        bundles = set(packed.values())
        for bundle in bundles:
            bundle.askers += 1
        try:
            for bundle in bundles:
                await bundle.is_back.wait()
        finally:
            for bundle in bundles:
                bundle.askers -= 1
                if not bundle.askers and bundle in self._journeys:
                    self._journeys[bundle].cancel()
        answers = ((item, bundle.found[item]) for item, bundle in packed.items())
        return {item: found for item, found in answers if found is not None}

    def _pack(self, route: Route, item: Item) -> _Bundle[Item, Found]:
        bundle = self._open.get(route)
        if bundle is None or len(bundle.found) >= BUNDLE_MAX:
            bundle = self._open[route] = _Bundle()
            self._journeys[bundle] = asyncio.create_task(self._travel(route, bundle))
        bundle.found[item] = None
        return bundle

    async def _travel(self, route: Route, bundle: _Bundle[Item, Found]) -> None:
        self._open.pop(route, None)
        items = list(bundle.found)
        try:
            with contextlib.suppress(QuarkparsecError):
                bundle.found.update(zip(items, await self._send(route, items), strict=True))
        finally:
            del self._journeys[bundle]
            bundle.is_back.set()

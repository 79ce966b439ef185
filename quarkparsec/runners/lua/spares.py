"""Lua runtimes that wait for their next use.

A new one takes as long as ten calls. A transaction may need hundreds of them, one for each call that is waiting for
another one, and soon again. So those that are too many are dropped one by one. One that has grown is always dropped,
because Lua hardly ever returns memory.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, Generic, Protocol, TypeVar

from quarkparsec.limits import SPARE_RUNTIME_BYTES_MAX, SPARE_RUNTIMES_MAX

SURPLUS_USES: Final = 256
"""While there are too many, one in so many is dropped."""


class Reusable(Protocol):
    """Something with a Lua runtime inside."""

    @property
    def bytes_used(self) -> int: ...


T = TypeVar("T", bound=Reusable)


class Spares(Generic[T]):
    """Spare objects of one kind. Several threads may use them."""

    def __init__(self, make: Callable[[], T]) -> None:
        self._make: Final = make
        self._waiting: Final[list[T]] = []
        self._uses = 0

    def __len__(self) -> int:
        return len(self._waiting)

    def take(self) -> T:
        """A spare object that nobody else uses."""
        try:
            return self._waiting.pop()
        except IndexError:
            return self._make()

    def give_back(self, used: T) -> None:
        """Keep it for the next use, or drop it."""
        self._uses += 1
        is_surplus = len(self._waiting) >= SPARE_RUNTIMES_MAX and self._uses % SURPLUS_USES == 0
        if used.bytes_used < SPARE_RUNTIME_BYTES_MAX and not is_surplus:
            self._waiting.append(used)

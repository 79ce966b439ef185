"""An object pool of idle Lua runtimes.

A new one takes as long as ten calls. A transaction may need hundreds of them, one for each call that is waiting for
another one, and soon again. So those that are too many are dropped one by one. One that has grown is always dropped,
because Lua hardly ever returns memory.
"""

from collections.abc import Callable
from typing import Final, Protocol

from quarkparsec.limits import SPARE_RUNTIME_BYTES_MAX, SPARE_RUNTIMES_MAX

SURPLUS_USES: Final = 256
"""While the pool is over its limit, a runtime is dropped once in this many returns."""


class Reusable(Protocol):
    """Something with a Lua runtime inside."""

    @property
    def bytes_used(self) -> int: ...


class RuntimePool[T: Reusable]:
    """A pool of idle objects of one kind. Several threads may use it."""

    def __init__(self, make: Callable[[], T]) -> None:
        self._make: Final = make
        self._idle: Final[list[T]] = []
        self._uses = 0

    def __len__(self) -> int:
        return len(self._idle)

    def take(self) -> T:
        """Remove an idle object from the pool and return it, or make a new one if there is none."""
        try:
            return self._idle.pop()
        except IndexError:
            return self._make()

    def give_back(self, used: T) -> None:
        """Put `used` back into the pool, unless it has grown too large or is dropped as surplus."""
        self._uses += 1
        is_surplus = len(self._idle) >= SPARE_RUNTIMES_MAX and self._uses % SURPLUS_USES == 0
        if used.bytes_used < SPARE_RUNTIME_BYTES_MAX and not is_surplus:
            self._idle.append(used)

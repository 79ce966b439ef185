"""Fair queueing: decides which client's call runs next, so that no client can keep out the others.

- The client whose long calls have recently used the least time goes first. Quick calls don't count, and all clients
  with little use are equal.
- Among equals, three orders choose, because each alone would let some call wait without end. They get equal shares
  of the time in the places for quick calls, so one costly call weighs as much as many cheap ones.
    1. The client with the fewest waiting calls, and then the one that has called last. So a crowd of new clients
       doesn't delay the calls that come after it.
    2. The client whose calls, quick ones too, have recently computed least. So cheap calls overtake costly ones.
    3. The oldest call. So no call waits more than about three times as long as it would in a plain queue.
- The calls of one client run in the order in which they came. Otherwise, the first ones could wait for ever.
- Long calls never take all places, so quick ones start soon, however many clients have long ones. The calls of a
  client that has recently used a lot are assumed to be long, and those of other clients to be quick.
- A call that turns out to be long continues if a place for long calls is free, or while no quick call waits.
  Otherwise it stops, waits for a place for long calls, and starts again. It is counted as if it had used all the
  time that a call may take. Otherwise its client could repeat this at once.
- Of the calls that compute for long, one keeps its priority on the machine, so it gets on however busy the cores are.
  It is that of the client who had used least when it began, and among equals the oldest. The others get idle time.
- A client that already has a place never gets the last free one of its kind. So the first call of another client
  starts at once.
- When the queue is full, the client with the most waiting calls loses its latest one.

The recent use of a client is halved every few seconds. If too many clients are known, the one with the least use is
forgotten, which costs it nothing.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Hashable
from dataclasses import dataclass
from typing import Final, Generic, NamedTuple, TypeVar

from quarkparsec.limits import (
    CALL_USE_HALVES_MS,
    CALLERS_KNOWN_MAX,
    CALLS_WAITING_MAX,
    LIGHT_USE_MS_MAX,
)
from quarkparsec.operator_limits import DEFAULT_LIMITS

Call = TypeVar("Call", bound=Hashable)

_START_MS: Final = 1
"""What any call counts against its order, so that the orders also alternate among long calls."""


class _Use(NamedTuple):
    used_ms: float
    at_ms: float


class RecentUse:
    """How much time each client has used recently."""

    def __init__(self) -> None:
        self._uses: Final[dict[str, _Use]] = {}

    def of(self, client: str, now_ms: float) -> float:
        """A client's recent use, in milliseconds."""
        use = self._uses.get(client)
        if use is None:
            return 0
        return use.used_ms * math.exp2((use.at_ms - now_ms) / CALL_USE_HALVES_MS)

    def add(self, client: str, used_ms: float, now_ms: float) -> None:
        """Count `used_ms` more."""
        self._uses[client] = _Use(self.of(client, now_ms) + used_ms, now_ms)
        if len(self._uses) > CALLERS_KNOWN_MAX:
            del self._uses[min(self._uses, key=lambda each: self.of(each, now_ms))]


@dataclass(slots=True)
class _Entry:
    """A waiting or running call."""

    client: str
    is_long: bool
    counted_until_ms: float = 0
    """For a running call: its time up to here is already in the client's use."""
    use_before_ms: float = 0
    """For a running call: the client's use when it began."""
    wants_priority: bool = False
    order: int = 0
    """For a running call: the index of the order that has chosen it."""


class _Places:
    """A limited number of places, and the clients that have them."""

    def __init__(self, count: int) -> None:
        self._free = count
        self._taken: Final[Counter[str]] = Counter()

    def have_room_for(self, client: str) -> bool:
        return self._free > 1 or (self._free == 1 and client not in self._taken)

    def take(self, client: str) -> None:
        self._free -= 1
        self._taken[client] += 1

    def leave(self, client: str) -> None:
        self._free += 1
        self._taken[client] -= 1
        if not self._taken[client]:
            del self._taken[client]


class FairQueue(Generic[Call]):
    """All waiting and running calls."""

    def __init__(self, places: int, long_places: int) -> None:
        """At most `places` calls run at once, and at most `long_places` of them are long."""
        self._places: Final = _Places(places)
        self._long_places: Final = _Places(long_places)
        self._waiting: Final[dict[Call, _Entry]] = {}
        self._running: Final[dict[Call, _Entry]] = {}
        self._use: Final = RecentUse()
        """The time for which long calls have had their places."""
        self._computed: Final = RecentUse()
        """The CPU time of the calls that were answered."""
        self._orders: Final = _latest_caller, self._cheapest_caller, _earliest_caller
        self._shares_ms: Final = [0.0] * len(self._orders)
        """By order, the time that its calls have taken while they counted as quick, and `_START_MS` for each."""

    def enter(self, client: str, call: Call, *, is_long: bool = False) -> Call | None:
        """Add a call. If the queue is full, returns the call that is dropped for it, which may be the same."""
        self._waiting[call] = _Entry(client, is_long)
        if len(self._waiting) <= CALLS_WAITING_MAX:
            return None
        counts = Counter(entry.client for entry in self._waiting.values())
        greediest = max(counts, key=lambda each: (counts[each], each == client))
        dropped = [call for call, entry in self._waiting.items() if entry.client == greediest][-1]
        self.withdraw(dropped)
        return dropped

    def withdraw(self, call: Call) -> None:
        """Remove a call from the queue. It may already have started or been dropped."""
        self._waiting.pop(call, None)

    def next(self, now_ms: float) -> Call | None:
        """Start the next call and return it, or None if none may start."""
        ready = {
            call: entry.client
            for call, entry in self._waiting.items()
            if self._places.have_room_for(entry.client)
            and (self._long_places.have_room_for(entry.client) or not self._is_long(entry, now_ms))
        }
        if not ready:
            return None
        uses_ms = {client: self._use_ms(client, now_ms) for client in set(ready.values())}
        least_ms = min(uses_ms.values())
        equals = [client for client in ready.values() if uses_ms[client] == least_ms]
        order = self._shares_ms.index(min(self._shares_ms))
        self._shares_ms[order] += _START_MS
        client = self._orders[order](equals, now_ms)
        call = next(each for each, caller in ready.items() if caller == client)
        entry = self._running[call] = self._waiting.pop(call)
        entry.is_long = self._is_long(entry, now_ms)
        entry.order, entry.counted_until_ms = order, now_ms
        entry.use_before_ms = self._use_ms(client, now_ms)
        self._places.take(entry.client)
        if entry.is_long:
            self._long_places.take(entry.client)
        return call

    def is_long(self, call: Call) -> bool:
        """Whether a running call has a place for long ones."""
        return self._running[call].is_long

    def may_go_on(self, call: Call, now_ms: float) -> bool:
        """Whether a call that wasn't quick may continue for as long again. Otherwise it has to stop."""
        entry = self._running[call]
        self._count_share(entry, now_ms)
        self._count(entry, now_ms)
        if not entry.is_long and self._long_places.have_room_for(entry.client):
            self._long_places.take(entry.client)
            entry.is_long = True
        if entry.is_long or all(self._is_long(each, now_ms) for each in self._waiting.values()):
            return True
        self._use.add(entry.client, DEFAULT_LIMITS.call_time_ms, now_ms)
        return False

    def has_priority(self, call: Call) -> bool:
        """Whether a call that has computed for long is now the one that isn't left with idle time."""
        entry = self._running[call]
        entry.wants_priority = True
        rivals = (each for each in self._running.values() if each.wants_priority)
        return entry is min(rivals, key=lambda each: each.use_before_ms)

    def has_computed(self, call: Call, computed_ms: float, now_ms: float) -> None:
        """Count the CPU time of a running call. Its time on the clock would mostly show how busy the cores are."""
        self._computed.add(self._running[call].client, computed_ms, now_ms)

    def ended(self, call: Call, now_ms: float) -> None:
        """Free the places of a call that has ended."""
        entry = self._running.pop(call)
        self._places.leave(entry.client)
        self._count_share(entry, now_ms)
        if entry.is_long:
            self._count(entry, now_ms)
            self._long_places.leave(entry.client)

    def _cheapest_caller(self, callers: list[str], now_ms: float) -> str:
        def cost_ms(client: str) -> float:
            return self._computed.of(client, now_ms) + self._use.of(client, now_ms)

        return min(reversed(callers), key=cost_ms)

    def _is_long(self, entry: _Entry, now_ms: float) -> bool:
        """Whether a call is long, or has to be assumed so."""
        return entry.is_long or self._use.of(entry.client, now_ms) > LIGHT_USE_MS_MAX

    def _use_ms(self, client: str, now_ms: float) -> float:
        """A client's recent use. It is the same for all that have little."""
        return max(self._use.of(client, now_ms), LIGHT_USE_MS_MAX)

    def _count_share(self, entry: _Entry, now_ms: float) -> None:
        if not entry.is_long:
            self._shares_ms[entry.order] += now_ms - entry.counted_until_ms

    def _count(self, entry: _Entry, now_ms: float) -> None:
        self._use.add(entry.client, now_ms - entry.counted_until_ms, now_ms)
        entry.counted_until_ms = now_ms


def _latest_caller(callers: list[str], _now_ms: float) -> str:
    """The last of the clients with the fewest waiting calls. `callers` has the client of each call, oldest first."""
    return min(reversed(callers), key=Counter(callers).__getitem__)


def _earliest_caller(callers: list[str], _now_ms: float) -> str:
    return callers[0]

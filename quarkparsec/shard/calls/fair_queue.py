"""Fair queueing: decides which client's call runs next, so that no client can starve the others.

A running call occupies a *place*, one of a fixed number of slots for concurrent calls. A client's *use* is the time
for which its long calls have recently had places.

- The client with the least use goes first. Quick calls don't count, and all clients with little use are equal.
- Among equals, three policies take turns, because each alone would starve some call. They get equal shares of the
  time in the places for quick calls, so one costly call weighs as much as many cheap ones.
    1. The client with the fewest waiting calls, and among those the latest caller. So a burst of new clients
       doesn't delay the calls that arrive after it.
    2. The client whose calls, quick ones too, have recently computed least. So cheap calls overtake costly ones.
    3. The oldest call. So no call waits more than about three times as long as it would in a FIFO queue.
- The calls of one client run in the order of their arrival. Otherwise, its first calls could starve.
- Long calls never take all places, so quick calls start soon, however many clients have long ones. The calls of a
  client with much use are assumed to be long, and those of other clients to be quick.
- A call that turns out to be long continues if a place for long calls is free, or while no quick call waits.
  Otherwise it is aborted, waits for a place for long calls, and restarts. It is charged the default time limit of a
  call, or its client could repeat this at once.
- One of the long-running calls keeps its CPU priority, so it progresses however busy the cores are: the call whose
  client had the least use when it started, and among equals the oldest. The others only get idle CPU time.
- A client that already has a place never gets the last free place of that kind. So the first call of another client
  starts at once.
- When the queue is full, the newest call of the client with the most waiting calls is dropped.

Use decays exponentially, with a half-life of a few seconds. If too many clients are tracked, the client with the
least use is evicted, which can only benefit it.
"""

import math
from collections import Counter
from collections.abc import Hashable
from dataclasses import dataclass
from typing import Final, NamedTuple

from quarkparsec.limits import (
    CALL_USE_HALF_LIFE_MS,
    CALLERS_KNOWN_MAX,
    CALLS_WAITING_MAX,
    LIGHT_USE_MS_MAX,
)
from quarkparsec.operator_limits import DEFAULT_LIMITS

_START_MS: Final = 1
"""The charge to a policy for starting any call, so that the policies also alternate among long calls."""


class _Use(NamedTuple):
    """A client's use at the time `at_ms`, from which it decays."""

    used_ms: float
    at_ms: float


class RecentUse:
    """An exponentially decaying sum of the time that each client has used."""

    def __init__(self) -> None:
        self._uses: Final[dict[str, _Use]] = {}

    def of(self, client: str, now_ms: float) -> float:
        """Return the use of `client`, decayed to `now_ms`, in milliseconds."""
        use = self._uses.get(client)
        if use is None:
            return 0
        return use.used_ms * math.exp2((use.at_ms - now_ms) / CALL_USE_HALF_LIFE_MS)

    def add(self, client: str, used_ms: float, now_ms: float) -> None:
        """Add `used_ms` to the use of `client`. Evict the client with the least use if too many are tracked."""
        self._uses[client] = _Use(self.of(client, now_ms) + used_ms, now_ms)
        if len(self._uses) > CALLERS_KNOWN_MAX:
            del self._uses[min(self._uses, key=lambda tracked: self.of(tracked, now_ms))]


@dataclass(slots=True)
class _Entry:
    """A waiting or running call."""

    client: str
    is_long: bool
    counted_until_ms: float = 0
    """For a running call: the time up to which it has been charged."""
    use_before_ms: float = 0
    """For a running call: its client's use when it started."""
    wants_priority: bool = False
    """For a running call: whether it has run long enough to compete for CPU priority (`has_priority`)."""
    policy: int = 0
    """For a running call: the index of the policy that selected it."""


class _Places:
    """A counting semaphore that tracks its holders. Invariant: `_free + sum(_taken.values())` is the capacity."""

    def __init__(self, count: int) -> None:
        self._free = count
        self._taken: Final[Counter[str]] = Counter()

    def has_free_for(self, client: str) -> bool:
        """Return whether `client` may take a place. The last free place is reserved for clients that have none."""
        return self._free > 1 or (self._free == 1 and client not in self._taken)

    def take(self, client: str) -> None:
        self._free -= 1
        self._taken[client] += 1

    def leave(self, client: str) -> None:
        self._free += 1
        self._taken[client] -= 1
        if not self._taken[client]:
            del self._taken[client]


class FairQueue[Call: Hashable]:
    """The scheduler of all waiting and running calls."""

    def __init__(self, places: int, long_places: int) -> None:
        """At most `places` calls run at once, and at most `long_places` of them are long."""
        self._places: Final = _Places(places)
        self._long_places: Final = _Places(long_places)
        self._waiting: Final[dict[Call, _Entry]] = {}
        """The waiting calls, oldest first. No call is both here and in `_running`."""
        self._running: Final[dict[Call, _Entry]] = {}
        """The running calls. Each holds one of `_places`, and if it `is_long` also one of `_long_places`."""
        self._use: Final = RecentUse()
        """By client, the recent time for which its long calls have held places."""
        self._computed: Final = RecentUse()
        """By client, the recent CPU time of its answered calls."""
        self._policies: Final = _latest_caller, self._cheapest_caller, _earliest_caller
        self._shares_ms: Final = [0.0] * len(self._policies)
        """By policy, the time that its calls ran as quick calls, plus `_START_MS` each. The lowest selects next."""

    def enter(self, client: str, call: Call, *, is_long: bool = False) -> Call | None:
        """Enqueue `call`. If the queue overflows, return the call that was dropped, which may be `call` itself."""
        self._waiting[call] = _Entry(client, is_long)
        if len(self._waiting) <= CALLS_WAITING_MAX:
            return None
        counts = Counter(entry.client for entry in self._waiting.values())
        busiest = max(counts, key=lambda caller: (counts[caller], caller == client))
        dropped = [call for call, entry in self._waiting.items() if entry.client == busiest][-1]
        self.withdraw(dropped)
        return dropped

    def withdraw(self, call: Call) -> None:
        """Remove `call` from the queue. Do nothing if it has already started or been dropped."""
        self._waiting.pop(call, None)

    def next(self, now_ms: float) -> Call | None:
        """Mark the next call as running, and return it. Return None if no call may start."""
        ready = {
            call: entry.client
            for call, entry in self._waiting.items()
            if self._places.has_free_for(entry.client)
            and (self._long_places.has_free_for(entry.client) or not self._is_long(entry, now_ms))
        }
        if not ready:
            return None
        uses_ms = {client: self._use_ms(client, now_ms) for client in set(ready.values())}
        least_ms = min(uses_ms.values())
        equals = [client for client in ready.values() if uses_ms[client] == least_ms]
        policy = self._shares_ms.index(min(self._shares_ms))
        self._shares_ms[policy] += _START_MS
        client = self._policies[policy](equals, now_ms)
        call = next(waiting for waiting, caller in ready.items() if caller == client)
        entry = self._running[call] = self._waiting.pop(call)
        entry.is_long = self._is_long(entry, now_ms)
        entry.policy, entry.counted_until_ms = policy, now_ms
        entry.use_before_ms = self._use_ms(client, now_ms)
        self._places.take(entry.client)
        if entry.is_long:
            self._long_places.take(entry.client)
        return call

    def is_long(self, call: Call) -> bool:
        """Return whether the running `call` holds a place for long calls."""
        return self._running[call].is_long

    def may_continue(self, call: Call, now_ms: float) -> bool:
        """Charge `call`, which has used up a time slice, and return whether it gets another.

        If not, it must abort.
        """
        entry = self._running[call]
        self._charge_policy(entry, now_ms)
        self._charge_use(entry, now_ms)
        if not entry.is_long and self._long_places.has_free_for(entry.client):
            self._long_places.take(entry.client)
            entry.is_long = True
        if entry.is_long or all(
            self._is_long(waiting, now_ms) for waiting in self._waiting.values()
        ):
            return True
        self._use.add(entry.client, DEFAULT_LIMITS.call_time_ms, now_ms)
        return False

    def has_priority(self, call: Call) -> bool:
        """Mark the long-running `call` as a candidate for normal CPU priority, and return whether it gets that.

        The candidate whose client had the least use when it started wins. The others only get idle CPU time.
        """
        entry = self._running[call]
        entry.wants_priority = True
        rivals = (rival for rival in self._running.values() if rival.wants_priority)
        return entry is min(rivals, key=lambda rival: rival.use_before_ms)

    def record_cpu_time(self, call: Call, computed_ms: float, now_ms: float) -> None:
        """Charge the CPU time of the running `call` to its client. Wall time would mostly measure the cores' load."""
        self._computed.add(self._running[call].client, computed_ms, now_ms)

    def ended(self, call: Call, now_ms: float) -> None:
        """Release the places of `call`, which has ended, and charge its remaining time."""
        entry = self._running.pop(call)
        self._places.leave(entry.client)
        self._charge_policy(entry, now_ms)
        if entry.is_long:
            self._charge_use(entry, now_ms)
            self._long_places.leave(entry.client)

    def _cheapest_caller(self, callers: list[str], now_ms: float) -> str:
        """Select the client with the least recent CPU time and use; among equals, the latest caller."""

        def cost_ms(client: str) -> float:
            return self._computed.of(client, now_ms) + self._use.of(client, now_ms)

        return min(reversed(callers), key=cost_ms)

    def _is_long(self, entry: _Entry, now_ms: float) -> bool:
        """Return whether the call of `entry` is known to be long, or is assumed so because of its client's use."""
        return entry.is_long or self._use.of(entry.client, now_ms) > LIGHT_USE_MS_MAX

    def _use_ms(self, client: str, now_ms: float) -> float:
        """Return the use of `client`, raised to LIGHT_USE_MS_MAX so that all light users compare equal."""
        return max(self._use.of(client, now_ms), LIGHT_USE_MS_MAX)

    def _charge_policy(self, entry: _Entry, now_ms: float) -> None:
        """Add the uncharged time of a quick call to the share of the policy that selected it."""
        if not entry.is_long:
            self._shares_ms[entry.policy] += now_ms - entry.counted_until_ms

    def _charge_use(self, entry: _Entry, now_ms: float) -> None:
        """Add the uncharged time of a running call to its client's use."""
        self._use.add(entry.client, now_ms - entry.counted_until_ms, now_ms)
        entry.counted_until_ms = now_ms


def _latest_caller(callers: list[str], _now_ms: float) -> str:
    """Select the client with the fewest waiting calls; among equals, the latest caller.

    `callers` has the client of each waiting call, oldest first.
    """
    return min(reversed(callers), key=Counter(callers).__getitem__)


def _earliest_caller(callers: list[str], _now_ms: float) -> str:
    """Select the client of the oldest waiting call."""
    return callers[0]

"""Which call a gateway runs next, and which calls it leaves to sandboxes without trying them.

A gateway runs calls on its event loop, but a token bucket leaves part of the time free: any other request needs
several iterations of the loop, and would otherwise meet calls in each. Calls that don't fit wait in `CallTurns`, by
start-time fair queueing (Goyal, Vin and Cheng, 1996). So a client's quick call waits for one call of others, however
many they have sent.

An attempt at a heavy call is wasted. `HeavyCalls` remembers such functions, and limits what each client can waste.
"""

import heapq
from itertools import count
from typing import Final

from quarkparsec.primitives.cache import Cache
from quarkparsec.primitives.duty_cycle import DutyCycle

SHARE: Final = 0.7
"""The part of a gateway's time that calls may take. Those of wallets need a quarter."""

SAVED_MS_MAX: Final = 1.5
"""The bucket's size. As it fills meanwhile, calls can then run for 5 ms without a pause."""

SLICE_MS: Final = 0.3
"""For how long waiting calls start in one iteration of the event loop. If the rest of the iteration has taken longer,
they get as much time as that, so other requests can't starve them."""

QUICK_MS: Final = 0.05
"""What a call counts as while it waits: about the time of a token's transfer."""

SKIPPED_CALLS: Final = 64
"""How many of a client's calls of a function go straight to a sandbox after one of them was heavy."""

WASTED_PERCENT: Final = 2
"""The share of a gateway's time that one client's heavy calls may waste. Beyond it, all its calls go to sandboxes."""

REMEMBERED_MAX: Final = 4_096
"""The functions, and the clients, whose heavy calls are remembered."""


class CallTurns[Call]:
    """The time that a gateway has for calls, and the calls that wait for it."""

    def __init__(self) -> None:
        self._free_at_ms = float("-inf")
        """When the bucket has been, or will be, at zero."""
        self._heap: Final[list[tuple[float, int, str, Call]]] = []
        self._arrivals: Final = count()
        self._now_ms = 0.0
        """The virtual time: the tag of the last call that has started."""
        self._ends_ms: Final[dict[str, float]] = {}
        """By client, the tag of its next call. All are forgotten when no call waits."""

    def __bool__(self) -> bool:
        return bool(self._heap)

    def may_run(self, now_ms: float) -> bool:
        """Return whether a new call needn't wait."""
        return not self._heap and now_ms >= self._free_at_ms

    def pause_ms(self, now_ms: float) -> float:
        """Return how long no call may start. It isn't positive if one may."""
        return self._free_at_ms - now_ms

    def add(self, client: str, call: Call) -> None:
        start_ms = max(self._now_ms, self._ends_ms.get(client, 0))
        self._ends_ms[client] = start_ms + QUICK_MS
        heapq.heappush(self._heap, (start_ms, next(self._arrivals), client, call))

    def pop(self) -> tuple[str, Call]:
        """Remove the next call, and return it with its client. A call must be waiting."""
        self._now_ms, _, client, call = heapq.heappop(self._heap)
        return client, call

    def charge(self, client: str, used_ms: float, began_ms: float) -> None:
        """Take a call's time from the bucket, and delay the later calls of its `client` by as much."""
        self._free_at_ms = max(self._free_at_ms, began_ms - SAVED_MS_MAX / SHARE) + used_ms / SHARE
        if self._heap and len(self._ends_ms) <= len(self._heap) + REMEMBERED_MAX:
            self._ends_ms[client] = self._ends_ms.get(client, self._now_ms) + used_ms
        elif self._ends_ms:
            self._ends_ms.clear()


class HeavyCalls:
    """Predicts which calls are heavy. A wrong prediction changes only where a call runs."""

    def __init__(self) -> None:
        self._skips: Final[Cache[tuple[str, bytes], int]] = Cache(REMEMBERED_MAX)
        self._wasters: Final[Cache[str, tuple[DutyCycle, float]]] = Cache(REMEMBERED_MAX)
        """By client: its wasted time, and until when that is beyond its share."""

    def knows(self, client: str) -> bool:
        """Return whether `client` has had a heavy call lately."""
        return self._wasters.get(client) is not None

    def is_expected(self, client: str, function: bytes, now_ms: float) -> bool:
        """Return whether a call of `function` by `client` should go straight to a sandbox, and count it if so."""
        if (waster := self._wasters.get(client)) is None:
            return False
        if skips := self._skips.get((client, function)):
            self._skips.put((client, function), skips - 1)
            return True
        return now_ms < waster[1]

    def note(self, client: str, function: bytes, wasted_ms: float, now_ms: float) -> None:
        """Record that a call has proved heavy, after its attempts have taken `wasted_ms`."""
        self._skips.put((client, function), SKIPPED_CALLS)
        waster = self._wasters.get(client)
        duty = waster[0] if waster else DutyCycle(float("-inf"), WASTED_PERCENT)
        self._wasters.put(client, (duty, now_ms + duty.rest_ms(wasted_ms, now_ms)))

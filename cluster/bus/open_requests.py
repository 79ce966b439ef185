"""The requests of one connection that wait for their answers, and their deadlines.

Nearly all are answered long before their deadline, and a timer for each would cost as much as encoding it. So they
share one timer, which is only moved if it would be late.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable
from typing import Final

from cluster.limits import CONNECTION_REQUESTS_MAX
from quarkparsec.errors import Unavailable
from quarkparsec.wire.envelope import Message

_REST_S: Final = 0.000_002
"""The least time between two looks at all requests, for each of them. Thousands may expire one after the other."""


class OpenRequests:
    """Numbers the requests, and says which have waited too long."""

    def __init__(self, give_up: Callable[[int, int], None]) -> None:
        """`give_up` gets the id and the timeout of each request that isn't answered in time."""
        self.waiting: Final[dict[int, tuple[asyncio.Future[Message], float, int]]] = {}
        """By id: the answer, the deadline by the loop's clock, and the timeout. A requester removes its own."""
        self._loop: Final = asyncio.get_running_loop()
        self._give_up: Callable[[int, int], None] | None = give_up
        self._next_id = 1
        self._timer: asyncio.TimerHandle | None = None
        self._timer_s = math.inf

    def add(self, timeout_ms: int) -> tuple[int, asyncio.Future[Message]]:
        """The id and the answer of a new request. Raises Unavailable."""
        if len(self.waiting) >= CONNECTION_REQUESTS_MAX:
            raise Unavailable("too many requests in flight, try again in a moment")
        request_id, self._next_id = self._next_id, self._next_id + 2
        answer, end_s = self._loop.create_future(), self._loop.time() + timeout_ms / 1000
        self.waiting[request_id] = answer, end_s, timeout_ms
        if end_s < self._timer_s:
            self._wake_at(end_s)
        return request_id, answer

    def answer(self, request_id: int, message: Message) -> None:
        """Hand an answer to its requester, if that still waits."""
        found = self.waiting.get(request_id)
        if found is not None and not found[0].done():
            found[0].set_result(message)

    def close(self, peer: str) -> None:
        """Fail all requests: the connection to `peer` was lost."""
        self._wake_at(math.inf)
        self._give_up = None  # or a cycle keeps the connection and its buffers
        for answer, _, _ in self.waiting.values():
            if not answer.done():
                answer.set_exception(Unavailable(f"the connection to {peer} was lost"))

    def _wake_at(self, time_s: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer_s = time_s
        self._timer = None if time_s == math.inf else self._loop.call_at(time_s, self._expire)

    def _expire(self) -> None:
        now_s, next_s = max(self._timer_s, self._loop.time()), math.inf
        for request_id, (answer, end_s, timeout_ms) in self.waiting.items():
            if end_s > now_s:
                next_s = min(next_s, end_s)
            elif self._give_up is not None and not answer.done():
                self._give_up(request_id, timeout_ms)
        self._wake_at(max(next_s, now_s + _REST_S * len(self.waiting)))

"""The latest transactions that a slave's pools have accepted, for gateways whose clients subscribe to them.

A transaction may be in a block milliseconds after it arrived, so the pools themselves don't show it. A slave only
remembers arrivals just after its start, and while somebody asks for them.

Arrivals have increasing numbers, which begin with the time in microseconds. So they still increase after a restart of
the slave, and whoever asked before it continues from there.
"""

from collections import deque
from collections.abc import Iterable
from itertools import takewhile
from typing import Final

from quarkparsec.limits import ARRIVALS_AFTER_START_MS, ARRIVALS_BYTES_MAX, ARRIVALS_MS
from quarkparsec.wire.queries import ArrivalsResponse, IncomingTransaction, Submission

_OVERHEAD_BYTES: Final = 200
"""What an arrival takes besides its transaction."""


class Arrivals:
    """The latest arrivals of one slave."""

    def __init__(self, now_ms: int) -> None:
        self._arrivals: Final[deque[IncomingTransaction]] = deque()
        self._size_bytes = 0
        self._first: Final = now_ms * 1000
        self._last = 0
        self._wanted_until_ms = now_ms + ARRIVALS_AFTER_START_MS

    def note(self, now_ms: int, accepted: Iterable[Submission]) -> None:
        """Record the transactions that pools have `accepted`, if anybody has asked for arrivals recently."""
        if now_ms > self._wanted_until_ms:
            self._arrivals.clear()
            self._size_bytes = 0
            return
        self._last = max(self._last, now_ms * 1000)
        for submission in accepted:
            self._last += 1
            self._arrivals.append(
                IncomingTransaction(self._last, submission.raw, submission.sender)
            )
            self._size_bytes += len(submission.raw) + _OVERHEAD_BYTES
        while self._size_bytes > ARRIVALS_BYTES_MAX:
            self._size_bytes -= len(self._arrivals.popleft().raw) + _OVERHEAD_BYTES

    def after(self, now_ms: int, number: int | None) -> ArrivalsResponse:
        """Return the remembered arrivals after `number`; none if it is None.

        Each call also keeps the recording of new arrivals switched on for ARRIVALS_MS.
        """
        self._wanted_until_ms = now_ms + ARRIVALS_MS
        self._last = max(self._last, now_ms * 1000)
        if number is None:
            return ArrivalsResponse([], self._last, self._first)
        newest_first = takewhile(lambda arrival: arrival.number > number, reversed(self._arrivals))
        return ArrivalsResponse(list(newest_first)[::-1], self._last, self._first)

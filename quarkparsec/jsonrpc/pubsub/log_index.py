"""Finds the logs that match a filter, among hundreds, without comparing it with each of them.

A filter names alternatives at some places: the contract, and up to four topics. For each value at each place, the
index has the set of logs with it, as the bits of a number. So a filter costs a few operations on numbers, however
many logs it matches. Nothing is kept about filters, so it costs nothing when they come and go.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from quarkparsec.chain.log import TOPICS_MAX, Log, LogFilter


class LogIndex:
    """Some logs, sorted by their contracts and topics."""

    def __init__(self, logs: Sequence[Log]) -> None:
        self._by_value: Final[list[dict[bytes, int]]] = [{} for _ in range(1 + TOPICS_MAX)]
        """By place: 0 is the contract, and 1 … 4 are the topics."""
        self._with_place: Final = [0] * (1 + TOPICS_MAX)
        """The logs that have any value there."""
        for position, log in enumerate(logs):
            bit = 1 << position
            for place, value in enumerate((log.recipient, *log.topics)):
                self._by_value[place][value] = self._by_value[place].get(value, 0) | bit
                self._with_place[place] |= bit

    def count(self, wanted: LogFilter) -> int:
        """How many logs match."""
        return self._bits(wanted).bit_count()

    def matching(self, wanted: LogFilter) -> list[int]:
        """The positions of the logs that match, in order."""
        digits = reversed(f"{self._bits(wanted):b}")
        return [position for position, digit in enumerate(digits) if digit == "1"]

    def _bits(self, wanted: LogFilter) -> int:
        found = self._with_place[len(wanted.topics)]
        for place, alternatives in enumerate((wanted.recipients or None, *wanted.topics)):
            if found and alternatives is not None:
                logs = self._by_value[place]
                # A log has one value at a place, so the sum of these sets is their union.
                found &= sum([logs[value] for value in logs.keys() & alternatives])
        return found

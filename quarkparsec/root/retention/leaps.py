"""Leaps: time between two blocks for which there is only the word of a wall clock. It makes no block older.

A clock may have jumped there, or the cluster was stopped; nobody can tell afterwards. A master takes the time between
two blocks as real if its monotonic clock has seen it pass, and otherwise as far as a heartbeat explains it.

Nothing is stored. A master that begins searches the timestamps for the larger leaps, so it knows them after a
restore, a failover or an upgrade, too.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import deque
from typing import Final, NamedTuple

from quarkparsec.chain.block import RootBlock
from quarkparsec.root.store import RootStore

HEARTBEAT_S_MAX: Final = 60
"""A slower heartbeat explains no more than this, or a jump could pass for it."""

ROUNDING_S: Final = 2
"""Both timestamps are rounded, and a block is stored a moment after it got its time."""

SEARCH_STEPS: Final = 100
"""The search finds the leaps that are longer than this part of the window. It reads some thousand headers."""

LEAPS_MAX: Final = 256
"""Beyond so many, the oldest leap is added to the next one. That only keeps blocks for longer."""


class Leap(NamedTuple):
    """So many seconds before the block with this timestamp."""

    until_s: int
    seconds: int


class Leaps:
    """The leaps within a window of some seconds, as one leading master knows them."""

    def __init__(self, window_s: int, heartbeat_ms: int, chain: RootStore, now_ms: int) -> None:
        """Raises Corrupt."""
        self._window_s: Final = window_s
        self._usual_s: Final = min(HEARTBEAT_S_MAX, heartbeat_ms // 1_000)
        self._leaps: Final[deque[Leap]] = deque()
        head = chain.head().header
        self._number, self._time_s, self._seen_ms = int(head.number), head.timestamp, now_ms
        self._search(chain)

    def follow(self, now_ms: int, chain: RootStore, head: RootBlock) -> None:
        """Take the blocks up to a new head. `chain` has those before it."""
        seen_s = (now_ms - self._seen_ms) // 1_000
        times_s = [chain.header(each).timestamp for each in range(self._number + 1, head.number)]
        for time_s in (*times_s, head.header.timestamp):
            gap_s = time_s - self._time_s
            if gap_s > max(seen_s, self._usual_s) + ROUNDING_S:
                # What a follower has seen pass may belong to later blocks, so none of it counts.
                self._leaps.append(Leap(time_s, gap_s - self._usual_s))
            self._time_s, seen_s = time_s, max(0, seen_s - gap_s)
        self._number, self._seen_ms = head.number, now_ms
        while len(self._leaps) > LEAPS_MAX:
            oldest, following = self._leaps.popleft(), self._leaps[0]
            self._leaps[0] = Leap(following.until_s, following.seconds + oldest.seconds)

    def span_s(self) -> int:
        """By how much a block's timestamp must be before the head's for the block to be older than the window."""
        span_s = self._window_s
        for leap in reversed(self._leaps):
            if leap.until_s <= self._time_s - span_s:
                break
            span_s += leap.seconds
        while self._leaps and self._leaps[0].until_s <= self._time_s - span_s:
            self._leaps.popleft()
        return span_s

    def _search(self, chain: RootStore) -> None:
        """Go back from the head in steps, until the window is full. A step that finds no block has met a leap."""

        def time_of(number: int) -> int:
            return chain.header(number).timestamp

        step_s = max(self._window_s // SEARCH_STEPS, self._usual_s + ROUNDING_S)
        oldest, number, left_s = chain.oldest(), self._number, self._window_s
        while number > oldest and left_s >= 0:
            time_s = time_of(number)
            found = bisect_left(range(number), time_s - step_s, lo=oldest, key=time_of)
            if found < number:
                left_s, number = left_s - (time_s - time_of(found)), found
                continue
            real_s = max(1, self._usual_s)
            self._leaps.appendleft(Leap(time_s, time_s - time_of(number - 1) - real_s))
            left_s, number = left_s - real_s, number - 1
            if (
                len(self._leaps) == LEAPS_MAX and left_s >= 0
            ):  # the rest isn't searched, so it can't count
                self._leaps.appendleft(Leap(time_of(number), time_of(number) - time_of(oldest)))
                return

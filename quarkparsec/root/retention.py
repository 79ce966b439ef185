"""Pruning of old blocks: how much history a cluster keeps, and the deletion of its root blocks.

The leading master decides which is the *first kept block*, and writes that with a root block. Every shard learns of
it with the commit. From then on, nothing shows an earlier block. Each database then deletes those in the background,
by itself; `shard.blocks.expiry` does that for a shard. No root and no replica depends on how far that has come. The
state and the root block before the first kept block stay, so that it can be run again.

A *leap* is time between two blocks that only a wall clock attests. It makes no block older.
A clock may have jumped there, or the cluster was stopped; nobody can tell afterwards. A master takes the time between
two blocks as real if its monotonic clock has seen it pass, and otherwise as far as a heartbeat explains it.

Nothing is stored. A master that begins searches the timestamps for the larger leaps, so it knows them after a
restore, a failover or an upgrade, too.
"""

import re
from bisect import bisect_left
from collections import deque
from itertools import islice
from typing import Final, NamedTuple

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import Corrupt, InvalidInput
from quarkparsec.limits import HISTORY_WINDOW, PRUNED_ROW_BYTES, PRUNED_ROWS_MAX
from quarkparsec.primitives.store import Overlay, Reader, WriteBatch
from quarkparsec.root import block_rows
from quarkparsec.root.store import RootStore, expire_batch, kept_batch, prune_batch
from quarkparsec.types import Epoch

HEARTBEAT_S_MAX: Final = 60
"""The most time between two blocks that the heartbeat can account for. Otherwise a clock jump could pass for a slow
heartbeat."""

ROUNDING_S: Final = 2
"""The slack in the age of a block. Both timestamps are rounded, and a block is stored a moment after it got its
time."""

SEARCH_STEPS: Final = 100
"""The search at startup divides the window into this many steps, and finds the leaps that are longer than one step.
It reads a few thousand headers."""

LEAPS_MAX: Final = 256
"""Beyond so many, the oldest leap is added to the next one. That only keeps blocks for longer."""


class Leap(NamedTuple):
    """A gap between two blocks' timestamps that may be a clock jump, and so doesn't count towards any block's age:
    `seconds` long, and ending at the timestamp `until_s`."""

    until_s: int
    seconds: int


class Leaps:
    """Tracks the leaps (unexplained gaps between timestamps) within the last `window_s` seconds of the chain."""

    def __init__(self, window_s: int, heartbeat_ms: int, chain: RootStore, now_ms: int) -> None:
        """Search `chain` backwards from its head for the leaps within the window. Raises Corrupt."""
        self._window_s: Final = window_s
        self._usual_s: Final = min(HEARTBEAT_S_MAX, heartbeat_ms // 1_000)
        self._leaps: Final[deque[Leap]] = deque()
        head = chain.head().header
        self._number, self._time_s, self._seen_ms = int(head.number), head.timestamp, now_ms
        self._search(chain)

    def follow(self, now_ms: int, chain: RootStore, head: RootBlock) -> None:
        """Advance to the new `head`. Record a leap, a possible jump of the clock, for each gap between timestamps
        that neither the monotonic clock nor the heartbeat explains. `chain` has the blocks before `head`."""
        seen_s = (now_ms - self._seen_ms) // 1_000
        times_s = [
            chain.header(number).timestamp for number in range(self._number + 1, head.number)
        ]
        for time_s in (*times_s, head.header.timestamp):
            gap_s = time_s - self._time_s
            if gap_s > max(seen_s, self._usual_s) + ROUNDING_S:
                # The time that a follower has measured may belong to later blocks, so it isn't subtracted from the
                # leap.
                self._leaps.append(Leap(time_s, gap_s - self._usual_s))
            self._time_s, seen_s = time_s, max(0, seen_s - gap_s)
        self._number, self._seen_ms = head.number, now_ms
        while len(self._leaps) > LEAPS_MAX:
            oldest, following = self._leaps.popleft(), self._leaps[0]
            self._leaps[0] = Leap(following.until_s, following.seconds + oldest.seconds)

    def span_s(self) -> int:
        """Return the window's length in timestamp seconds: `window_s` plus the leaps within it. Forget the leaps that
        have left the window."""
        span_s = self._window_s
        for leap in reversed(self._leaps):
            if leap.until_s <= self._time_s - span_s:
                break
            span_s += leap.seconds
        while self._leaps and self._leaps[0].until_s <= self._time_s - span_s:
            self._leaps.popleft()
        return span_s

    def _search(self, chain: RootStore) -> None:
        """Find the leaps of the past: walk back from the head in fixed steps of time, until the window is covered. A
        step that contains no block is a leap."""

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
            if len(self._leaps) == LEAPS_MAX and left_s >= 0:
                # The older blocks aren't searched, so their whole time counts as one leap.
                self._leaps.appendleft(Leap(time_of(number), time_of(number) - time_of(oldest)))
                return


KEPT_BLOCKS_MIN: Final = 32
"""Fee suggestions read twenty blocks, and a wallet needs a moment to fetch its receipt."""

UNITS_S: Final = {"s": 1, "m": 60, "h": 3_600, "d": 86_400, "w": 7 * 86_400, "y": 365 * 86_400}
_UNIT_NAMES: Final = ("second", "minute", "hour", "day", "week", "year")
_WINDOW: Final = re.compile(r"([0-9]{1,12}|[0-9]{1,3}(?:[,_][0-9]{3}){1,3})([smhdwy]?)")


class Retention(NamedTuple):
    """A block is kept if it is among the last `blocks`, or at most `seconds` older than the head."""

    blocks: int
    seconds: int = 0

    def __str__(self) -> str:
        if not self.seconds:
            return f"the last {self.blocks:,} blocks"
        units = zip(UNITS_S.values(), _UNIT_NAMES, strict=True)
        size, name = max(unit for unit in units if self.seconds % unit[0] == 0)
        time = name if self.seconds == size else f"{self.seconds // size:,} {name}s"
        return f"the last {time}, and at least {self.blocks} blocks"

    def first_kept(self, chain: RootStore, head: RootBlock) -> Epoch:
        """Return the number of the first block to keep once `head`, which `chain` doesn't have yet, is committed. The
        result is never below the current first kept block."""
        first, latest = chain.first_kept(), head.number - self.blocks + 1
        if not self.seconds or latest <= first:
            return Epoch(max(first, latest))

        def is_young(number: int) -> bool:
            return (
                number >= latest
                or chain.header(number).timestamp >= head.header.timestamp - self.seconds
            )

        step = 1  # The answer is usually near `first`, so this is an exponential search.
        while not is_young(first + step - 1):
            step *= 2
        return Epoch(
            first + bisect_left(range(first, first + step), True, lo=step // 2, key=is_young)
        )


class _Span:
    """A retention that is adjusted as the chain grows: one given in seconds is extended by the leaps within it."""

    def __init__(self, retention: Retention) -> None:
        self._retention: Final = retention
        self._leaps: Leaps | None = None

    def begin(self, now_ms: int, chain: RootStore, heartbeat_ms: int) -> None:
        if self._retention.seconds:
            self._leaps = Leaps(self._retention.seconds, heartbeat_ms, chain, now_ms)

    def follow(self, now_ms: int, chain: RootStore, head: RootBlock) -> Retention:
        """Advance to the new `head`, and return the retention, with its seconds extended by the leaps."""
        if self._leaps is None:
            return self._retention
        self._leaps.follow(now_ms, chain, head)
        return self._retention._replace(seconds=self._leaps.span_s())


class Window:
    """Decides for each new root block which old blocks may be pruned, by advancing the first kept block."""

    def __init__(self, genesis: Genesis, reader: Reader, retention: Retention | None) -> None:
        self._reader: Final = reader
        self._span: Final = None if retention is None else _Span(retention)
        self._first_block: Final = genesis.first_block
        self._heartbeat_ms: Final = genesis.heartbeat_ms
        self._backup_span: _Span | None = None
        self.needed_from = 0
        """The first block that a continuous backup still needs; 0, which means all, until the backup has reported."""

    def wait_for_backup(self, wait_s: int) -> None:
        """Keep the blocks that a continuous backup still needs (`needed_from`) until they are `wait_s` seconds old.
        Call this before `begin`."""
        self._backup_span = _Span(Retention(KEPT_BLOCKS_MIN, wait_s))

    def begin(self, now_ms: int) -> None:
        """Search the chain for leaps, when the master starts. Raises Corrupt."""
        if self._span is not None:
            for span in filter(None, (self._span, self._backup_span)):
                span.begin(now_ms, RootStore(self._reader), self._heartbeat_ms)

    def batch(
        self,
        now_ms: int,
        head: RootBlock,
        *,
        is_whole: bool,
        rows: WriteBatch | None = None,
        last: int | None = None,
    ) -> WriteBatch:
        """Return the row that advances the first kept block, to be written with the new `head`; {} if it doesn't
        move.

        `rows` has the blocks before `head` that aren't stored yet, and `last` is the last block that may be pruned,
        if there is such a limit.

        Nothing moves unless `is_whole` says that no shard is absent: an absent shard may have to be repaired from a
        backup and all blocks since. Nor does it move before data format 6, because older releases can't handle
        pruning.
        """
        if self._span is None:
            return {}
        chain = RootStore(Overlay(self._reader, rows or {}))
        retention = self._span.follow(now_ms, chain, head)
        for_backup = self._backup_span and self._backup_span.follow(now_ms, chain, head)
        if not (head.is_true and is_whole):
            return {}
        first = retention.first_kept(chain, head)
        if for_backup and first > self.needed_from:
            first = Epoch(min(first, max(self.needed_from, for_backup.first_kept(chain, head))))
        first = first if last is None else Epoch(min(first, last + 1))
        has_moved = first > max(chain.first_kept(), self._first_block + 1)
        return kept_batch(first) if has_moved else {}


def parse_retention(text: str) -> Retention | None:
    """Read a number of blocks, a time such as `30d`, or `all`, which gives None. Raises InvalidInput."""
    if text.lower() == "all":
        return None
    found = _WINDOW.fullmatch(text)
    count = int(found[1].replace(",", "")) if found else 0
    if found and found[2] and count:
        return Retention(KEPT_BLOCKS_MIN, count * UNITS_S[found[2]])
    if not found or found[2] or count < KEPT_BLOCKS_MIN:
        raise InvalidInput(
            f"keep_blocks is {text[:40]!r}, but must be a number of at least {KEPT_BLOCKS_MIN} blocks, "
            "a time such as 90m, 12h, 30d, 8w or 1y, or all"
        )
    return Retention(count)


class RootPruner:
    """Deletes the root blocks that are no longer kept from one master's database, a bounded batch at a time.

    Landmarks stay (`block_rows`), and so does the base of the oldest kept block. Of the others, the hashes stay
    for as long as a kept block's contracts can ask for them. A chain with members keeps some more
    (`members.landmarks`). The pruner remembers its position, because LevelDB is slow to skip deleted rows.
    """

    def __init__(self, reader: Reader) -> None:
        self._reader: Final = reader
        self._chain: Final = RootStore(reader)
        self._next = self._next_hash = 1
        self._base: int | None = None
        """An old block that wasn't deleted, because kept empty blocks refer to its summaries. It is revisited
        later."""

    def last_work(self) -> int:
        """Return the number of the last root block in which any shard took part."""
        head = self._chain.head_number()
        base = self._chain.base_of(head)
        return head if base is None else base

    def next_batch(self) -> WriteBatch:
        """Return the next rows to delete, or empty if there are none at present. Raises Corrupt."""
        oldest = self._chain.first_linked()
        if oldest <= 1:
            return {}
        try:
            return self._blocks(oldest) or self._hashes(oldest)
        except InvalidInput as error:
            raise Corrupt(f"a root block before {oldest}: {error}") from error

    def freed_bytes(self, batch: WriteBatch) -> int:
        """Estimate the disk space of the rows that `batch` deletes."""
        return PRUNED_ROW_BYTES * len(batch)

    def _blocks(self, oldest: int) -> WriteBatch:
        """Return the deletions for the next blocks before block `oldest`, except landmarks and the block that
        `oldest` refers to."""
        batch: WriteBatch = {}
        base = self._chain.base_of(oldest)
        if self._base not in (None, base):
            self._next, self._base = min(self._next, self._base or 0), None
        for number, row in islice(self._chain.rows(self._next, oldest), PRUNED_ROWS_MAX):
            self._next = number + 1
            if number == base:
                self._base = base
            elif not block_rows.is_landmark(row):
                batch |= prune_batch(number, row, keeps_hash=number >= oldest - HISTORY_WINDOW)
        return batch

    def _hashes(self, oldest: int) -> WriteBatch:
        """Return the deletions for the next hashes of pruned blocks that contracts in block `oldest` can no longer
        read."""
        batch, self._next_hash = expire_batch(
            self._reader, self._next_hash, oldest - HISTORY_WINDOW
        )
        return batch

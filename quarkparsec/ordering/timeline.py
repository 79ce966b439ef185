"""The timeline: which transactions write a key, in order, and when a read can be served. (Anoma's shard engine.)

A lock is one transaction's markers, recorded at once (R6). Its write markers are PENDING until its KVSWrite arrives.
Then those with a value become VALUE and the others NOWRITE, for good (R10, R15). Locks arrive in any order. Those
that the write watermark covers are *opened*, in the order of their fingerprints. Nothing can appear below them any
more (R18), so each key's row of writers grows only at its end. A read can be served as soon as its newest earlier
writer that isn't NOWRITE is VALUE (R11). If that writer is PENDING, the read waits for it.

A transaction under the whole shard's label is in every row. Once everything before it is resolved, an empty KVSRead
tells it to begin. It may then ask for any key, and every later transaction waits for it.

Rows hold one value for each write. Only the newest VALUE is kept below the read watermark, below every read that is
still to be served, and below every marker that is still PENDING (R21).

The values may be stored elsewhere: a shard's journal keeps the newest value of each key. Then the timeline is given
placeholders, which makes no difference, because it never looks at a value.
"""

from bisect import bisect_left, insort
from collections import deque
from collections.abc import Collection, Iterable, Sequence
from operator import attrgetter
from typing import Any, Final

from msgspec import Struct, field

from quarkparsec.ordering.messages import (
    BEFORE_ALL,
    KVSAcquireLock,
    KVSLockAcquired,
    KVSRead,
    KVSReadRequest,
    KVSWrite,
    Lock,
    ProtocolViolation,
    Reading,
    UpdateSeenAll,
    Writing,
)
from quarkparsec.ordering.program import NO_KEYS, Key, Keys, Label, Value, Values
from quarkparsec.types import Fingerprint

Reply = KVSLockAcquired | KVSRead | ProtocolViolation


_fingerprint = attrgetter("fingerprint")


class Markers(Struct):
    """What one strand has in the timeline."""

    fingerprint: Fingerprint
    label: Label
    values: Values | None = None
    """What the strand has written; None while its write markers are pending."""
    released: set[Key] | None = None
    """Lazy reads that are no longer may-read markers."""
    is_open: bool = False
    """Whether its eager reads have been looked at. Until then, none of them is served."""
    unserved: set[Key] = field(default_factory=set)
    """Reads without a value: the lazy ones that were asked for, and the eager ones once it is open."""
    has_begun: bool = False
    """Whether a strand with the label of the whole shard was told that nothing before it is pending."""
    waiters: dict[Fingerprint, tuple[Markers, list[Key]]] | None = None
    """Opened readers, with the keys for which they wait until these markers are resolved."""

    @property
    def is_done(self) -> bool:
        """Whether nothing will change here any more, and all its reads are served."""
        decided = len(self.released) if self.released else 0
        is_served = self.is_open and not self.unserved
        return self.values is not None and is_served and decided == len(self.label.lazy)

    def add_waiter(self, reader: Markers, key: Key) -> None:
        """Let a reader wait until these markers are resolved."""
        if self.waiters is None:
            self.waiters = {}
        self.waiters.setdefault(reader.fingerprint, (reader, []))[1].append(key)
        reader.unserved.add(key)

    def pinned_keys(self) -> Keys:
        """Return what it may still read or write."""
        label, released = self.label, self.released or NO_KEYS
        reads = self.unserved | (label.lazy - released)
        if not self.is_open:
            reads |= label.eager
        return reads if self.values is not None else reads | label.will | label.may


class Timeline:
    """The markers of one shard, and the values of their writes."""

    def __init__(
        self, empty: Value, workers: Iterable[int] = (0,), collect_after: int = 1
    ) -> None:
        """`empty`: the value of a key that was never written.

        `collect_after`: how many transactions must be resolved before garbage is worth looking for.
        """
        self._empty: Final = empty
        self._collect_after: Final = collect_after
        self._write_watermarks: Final = dict.fromkeys(workers, BEFORE_ALL)
        """By worker: no new lock that writes will arrive at or below this fingerprint (R18). Only grows (R22)."""
        self._read_watermarks: Final = dict.fromkeys(self._write_watermarks, BEFORE_ALL)
        """By worker: no new lock at all will arrive at or below this fingerprint (R20). Only grows (R22)."""
        self._min_write_watermark = BEFORE_ALL
        """min(_write_watermarks.values()). Invariant: a recorded strand is open ⇔ its fingerprint ≤ this."""
        self._markers: dict[Fingerprint, Markers] = {}
        """The markers of every transaction that isn't done, or is above the lowest read watermark."""
        self._closed: list[Markers] = []
        """Strands that are recorded, but not covered by the write watermark yet."""
        self._indexed_rows: dict[Key, tuple[Markers, ...]] = {}
        """The rows, without the writers that are still in `_unindexed_writers`."""
        self._unindexed_writers: list[Markers] = []
        """Opened writers, in order, that were not added to their rows yet, because no row was needed since."""
        self._multi_writer_keys: set[Key] = set()
        """The keys whose rows have more than one writer."""
        self._resolved = 0
        """The number of transactions since the last search for garbage."""
        self._pending: deque[Markers] = deque()
        """Opened transactions in order. The first one is unresolved."""
        self._whole: list[Markers] = []
        """Opened and unresolved writers of the whole shard, in order."""
        self._early: dict[Fingerprint, list[KVSReadRequest | Writing]] = {}
        """Messages that have overtaken their strand's lock (R8), until that is recorded."""
        self._readings: list[Reading] = []
        self._violations: list[ProtocolViolation] = []

    # --- messages and queries

    def step(self, message: Any) -> list[Reply]:
        """Handle one message."""
        acquired: list[Reply] = []
        match message:
            case KVSWrite():
                for writing in message.writings:
                    self._write(writing)
            case KVSAcquireLock():
                acquired.append(self._acquire(message))
            case UpdateSeenAll(write=True):
                self._advance_write_watermark(message)
            case UpdateSeenAll():
                self._advance_read_watermark(message)
            case KVSReadRequest():
                self._request(message)
        return acquired + self._replies()

    def newest(self, key: Key) -> Value:
        """Return the value from the last resolved write of a key."""
        for markers in reversed(self._rows.get(key, ())):
            if markers.values is not None and key in markers.values:
                return markers.values[key]
        return self._empty

    # --- locks

    def _acquire(self, message: KVSAcquireLock) -> KVSLockAcquired:
        fingerprints = []
        for lock in message.locks:
            if lock[0] in self._markers or self._record(lock, message.worker):
                fingerprints.append(lock[0])
        return KVSLockAcquired(tuple(fingerprints))

    def _record(self, lock: Lock, worker: int) -> bool:
        """Record a new lock, and return whether it came in time (R22). A late one can only read (R23)."""
        fingerprint, label = lock
        if fingerprint <= self._read_watermarks[worker]:
            return False  # repeated, and long done
        if label.writes and fingerprint <= self._write_watermarks[worker]:
            self._report_violation(fingerprint, "the lock is at or below its worker's watermark")
            return False
        markers = self._markers[fingerprint] = Markers(fingerprint, label)
        if fingerprint <= self._min_write_watermark:
            self._open_late(markers)
        else:
            self._closed.append(markers)
        for early in self._early.pop(fingerprint, ()):
            if isinstance(early, Writing):
                self._write(early)
            else:
                self._request(early)
        return True

    def _advance_write_watermark(self, message: UpdateSeenAll) -> None:
        self._write_watermarks[message.worker] = max(
            self._write_watermarks[message.worker], message.fingerprint
        )
        self._min_write_watermark = min(self._write_watermarks.values())
        covered = [
            markers for markers in self._closed if markers.fingerprint <= self._min_write_watermark
        ]
        if covered:
            self._closed = [
                markers
                for markers in self._closed
                if markers.fingerprint > self._min_write_watermark
            ]
        covered.sort(key=_fingerprint)
        for markers in covered:
            self._open(markers)

    def _open(self, markers: Markers) -> None:
        """Serve a strand's reads, and add it to its rows, now that nothing can appear below it any more."""
        label = markers.label
        markers.is_open = True
        self._pending.append(markers)
        if label.is_whole:
            self._whole.append(markers)
            if markers.values is not None:
                self._resolve_whole(markers, markers.values)
            self._start_whole_shard_strand()
            return
        self._serve_initial_reads(markers)
        self._unindexed_writers.append(markers)

    @property
    def _rows(self) -> dict[Key, tuple[Markers, ...]]:
        """The opened writers of each key, in order."""
        if self._unindexed_writers:
            arrived, self._unindexed_writers = self._unindexed_writers, []
            for markers in arrived:
                self._append_writer(markers, markers.label.will)
                self._append_writer(markers, markers.label.may)
        return self._indexed_rows

    def _append_writer(self, markers: Markers, keys: Keys) -> None:
        """Add a writer to the end of its rows. All keys that have no other writer share one row."""
        rows, row = self._indexed_rows, (markers,)
        longer = {key: rows[key] + row for key in rows.keys() & keys}
        rows.update(dict.fromkeys(keys, row))
        if longer:
            rows.update(longer)
            self._multi_writer_keys.update(longer)

    def _open_late(self, markers: Markers) -> None:
        """Open a read-only strand that has arrived after later strands were opened (R23)."""
        markers.is_open = True
        insort(self._pending, markers, key=_fingerprint)
        self._serve_initial_reads(markers)

    # --- reads

    def _request(self, message: KVSReadRequest) -> None:
        markers, key = self._markers.get(message.fingerprint), message.key
        if markers is None:
            self._hold(message.fingerprint, message)
            return
        if markers.label.is_whole:
            self._serve_whole(markers, key)
            return
        released = markers.released = markers.released or set()
        if key not in markers.label.lazy or key in released:
            return
        released.add(key)
        if message.actual:
            markers.unserved.add(key)
            if markers.is_open:
                self._serve(markers, (key,))

    def _serve_initial_reads(self, markers: Markers) -> None:
        """Serve a newly opened strand's eager reads, and the lazy reads that it has requested so far."""
        eager, asked = markers.label.eager, markers.unserved
        if eager or asked:
            self._serve(markers, eager | asked if asked else eager)

    def _serve(self, markers: Markers, keys: Collection[Key]) -> None:
        """Push the values that are ready (R11), and wait for the writers of the others."""
        values: dict[Key, Value] = dict.fromkeys(keys, self._empty)
        for key in keys if self._whole else self._rows.keys() & keys:
            writer = self._writer_below(key, markers.fingerprint)
            if writer is None:
                continue
            if writer.values is not None:
                values[key] = writer.values[key]
            else:
                del values[key]
                writer.add_waiter(markers, key)
        if markers.unserved:
            markers.unserved = {key for key in markers.unserved if key not in values}
        if values:
            self._readings.append((markers.fingerprint, values))

    def _writer_below(self, key: Key, fingerprint: Fingerprint) -> Markers | None:
        """Return the newest earlier writer of a key that isn't NOWRITE."""
        newest = None
        for markers in reversed(_below(self._rows.get(key, ()), fingerprint)):
            if markers.values is None or key in markers.values:
                newest = markers
                break
        barriers = _below(self._whole, fingerprint) if self._whole else ()
        if not barriers:
            return newest
        barrier = barriers[-1]
        return barrier if newest is None or barrier.fingerprint > newest.fingerprint else newest

    # --- the whole shard

    def _start_whole_shard_strand(self) -> None:
        """Tell the next transaction with the whole shard's label to begin, once nothing before it is pending."""
        pending = self._pending
        while pending and pending[0].values is not None:
            pending.popleft()
        if pending and pending[0].label.is_whole and not pending[0].has_begun:
            pending[0].has_begun = True
            self._readings.append((pending[0].fingerprint, {}))

    def _serve_whole(self, markers: Markers, key: Key) -> None:
        """Serve `key` to a strand that has the whole shard's label. All earlier strands are resolved, so it never
        waits.
        """
        if markers.values is not None:
            return
        value = self._empty
        for writer in reversed(_below(self._rows.get(key, ()), markers.fingerprint)):
            if writer.values is not None and key in writer.values:
                value = writer.values[key]
                break
        self._readings.append((markers.fingerprint, {key: value}))

    # --- writes

    def _write(self, writing: Writing) -> None:
        """Resolve all markers of a transaction, and serve the reads that wait for them."""
        fingerprint, values = writing.fingerprint, writing.values
        markers = self._markers.get(fingerprint)
        if markers is None:
            self._hold(fingerprint, writing)
        elif markers.values is not None:
            if markers.values != values:
                self._report_violation(fingerprint, "a second write has other values")
        elif not (writing.aborted or values.keys() >= markers.label.will):
            self._report_violation(fingerprint, "a key that had to be written has no value")
        else:
            self._resolve(markers, values)

    def _resolve(self, markers: Markers, values: Values) -> None:
        if markers.is_open and markers.label.is_whole:
            self._resolve_whole(markers, values)
        markers.values = values
        self._resolved += 1
        if markers.waiters is not None:
            waiters, markers.waiters = markers.waiters, None
            for reader, keys in waiters.values():
                self._serve(reader, keys)
        if self._whole:
            self._start_whole_shard_strand()

    def _resolve_whole(self, markers: Markers, values: Values) -> None:
        """Turn a strand that has blocked every key into a writer of the keys that it wrote."""
        self._whole.remove(markers)
        rows = self._rows
        for key in values:
            row = list(rows.get(key, ()))
            insort(row, markers, key=_fingerprint)
            rows[key] = tuple(row)
            self._multi_writer_keys.add(key)

    def _hold(self, fingerprint: Fingerprint, message: KVSReadRequest | Writing) -> None:
        """Keep a message that has overtaken its lock (R8), or ignore one whose transaction is done."""
        if fingerprint > min(self._read_watermarks.values()):
            self._early.setdefault(fingerprint, []).append(message)

    # --- garbage

    def _advance_read_watermark(self, message: UpdateSeenAll) -> None:
        self._read_watermarks[message.worker] = max(
            self._read_watermarks[message.worker], message.fingerprint
        )
        if self._resolved >= self._collect_after:
            self._resolved = 0
            self._collect_garbage()

    def _collect_garbage(self) -> None:
        """Forget values that no read can reach any more (R21), and transactions that are done (R24)."""
        covered = min(self._min_write_watermark, *self._read_watermarks.values())
        bound = covered._replace(n=covered.n + 1)  # no later read can be below it
        pins: dict[Key, Fingerprint] = {}
        done = []
        for fingerprint, markers in self._markers.items():
            if markers.is_done:
                if fingerprint <= covered:
                    done.append(fingerprint)
            elif markers.label.is_whole:
                bound = min(bound, fingerprint)
            else:
                for key in markers.pinned_keys():
                    pins[key] = min(pins.get(key, fingerprint), fingerprint)
        for fingerprint in done:
            del self._markers[fingerprint]
        rows = self._rows
        for key in list(self._multi_writer_keys):
            self._trim_row(key, rows[key], min(bound, pins.get(key, bound)))

    def _trim_row(self, key: Key, row: tuple[Markers, ...], bound: Fingerprint) -> None:
        """Drop the writers of `key` below `bound`, except the newest that has a value (R21)."""
        end = bisect_left(row, bound, key=_fingerprint)
        newest = next((i for i in range(end - 1, -1, -1) if key in (row[i].values or ())), None)
        kept = row[end:] if newest is None else (row[newest], *row[end:])
        if len(kept) < 2:
            self._multi_writer_keys.discard(key)
        if kept:
            self._rows[key] = kept
        else:
            del self._rows[key]

    # --- replies

    def _report_violation(self, fingerprint: Fingerprint, reason: str) -> None:
        self._violations.append(ProtocolViolation(fingerprint, reason))

    def _replies(self) -> list[Reply]:
        replies: list[Reply] = []
        if self._readings:
            replies.append(KVSRead(tuple(self._readings)))
            self._readings = []
        if self._violations:
            replies.extend(self._violations)
            self._violations = []
        return replies


def _below(row: Sequence[Markers], fingerprint: Fingerprint) -> Sequence[Markers]:
    """Return the part of a row before a fingerprint; usually all of it."""
    if not row or row[-1].fingerprint < fingerprint:
        return row
    return row[: bisect_left(row, fingerprint, key=_fingerprint)]

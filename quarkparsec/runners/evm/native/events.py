"""The host's event log: its changes since the last flush to the journal. It is written in the kernel subset.

The events are the host's undo log, too. An event that is undone stays, because locks must cover what a failed frame
has tried.
"""

from typing import Final

from quarkparsec.kernels.buffers import Buffer
from quarkparsec.kernels.subset import Array, Bytes, Record, array, sized
from quarkparsec.runners.evm.native.layout import MEMORY_BYTES_MAX, WORD, Registers
from quarkparsec.runners.evm.native.table import SLOT, Table

STORED, STORED_TRANSIENTLY, TOUCHED, TRIED_TO_STORE, WARMED, TRIED_TO_ACCESS = range(6)
"""The kinds of events. The first four are changes, which are applied to the journal in their order."""
LOGGED, CALLED, UNDONE = range(6, 9)

WALK_EVENTS_MIN: Final = 32
"""A call with fewer events is no walk (`state.walks`). The number is repeated here, because the cache of machine code
doesn't notice a change in another package."""

EVENTS_MAX: Final = 1_024
"""With more events, the host flushes before its next instruction."""

LOG_BYTES_MAX: Final = 2**16
"""With more bytes of logs, the host flushes, too."""

_ZERO: Final = bytes(WORD)
_EVENTS_OF_INSTRUCTION: Final = 8
BUFFER_BYTES: Final = MEMORY_BYTES_MAX + 2**19


class Event(Record):
    """One change of a row, or a log."""

    kind: int
    row: int
    old_word: memoryview = sized(WORD)
    new_word: memoryview = sized(WORD)
    log_start: int
    log_end: int


class Events(Record):
    """The events since the last flush, in order."""

    count: int
    refund: int
    failed_frames: int
    _events: Array[Event] = array(EVENTS_MAX + _EVENTS_OF_INSTRUCTION)
    logs: Buffer = sized(BUFFER_BYTES)
    flushed: Buffer = sized(BUFFER_BYTES)
    """The last flush: [[segment, …], keys that failed frames have accessed, callees, failed frames].

    A *segment* is [depth, warm keys, [[kind, recipient, slot, word], …], logs, refund]. The latest one comes first.
    Unless its depth is 0, a frame that still runs has begun with it, and needs a checkpoint there.
    """

    def reset(self) -> None:
        self.count, self.refund, self.failed_frames, self.logs.size = 0, 0, 0, 0

    def is_full(self) -> bool:
        return self.count >= EVENTS_MAX or self.logs.size >= LOG_BYTES_MAX

    def add(self, kind: int, row: int) -> Event:
        event = self._events[self.count]
        event.kind, event.row = kind, row
        self.count += 1
        return event

    def add_log(self, recipient: Bytes, topics: Bytes, data: Bytes) -> None:
        event, logs = self.add(LOGGED, 0), self.logs
        event.log_start = logs.size
        logs.pack_array(3)
        logs.pack(recipient)
        logs.pack_array(len(topics) // WORD)
        for index in range(len(topics) // WORD):
            logs.pack(topics[WORD * index :][:WORD])
        logs.pack(data)
        event.log_end = logs.size

    def undo(self, frame: Registers, table: Table) -> None:
        """Undo the events of a frame that has failed, and of its callees."""
        self.refund = frame.refund_before if frame.lacks_checkpoint else 0
        for back in range(self.count - (frame.first_event if frame.lacks_checkpoint else 0)):
            event = self._events[self.count - 1 - back]
            row = table.rows[event.row]
            if event.kind in (STORED, STORED_TRANSIENTLY):
                row.word[:] = event.old_word
                event.kind = TRIED_TO_STORE if event.kind == STORED else UNDONE
            elif event.kind == WARMED:
                row.is_warm, event.kind = False, TRIED_TO_ACCESS
            elif event.kind in (TOUCHED, LOGGED):
                event.kind = UNDONE

    def flush(self, arena: memoryview, running: int, table: Table) -> None:
        """Encode the events into `flushed`, for Python to apply to the journal, and clear them. `running` is the
        offset of the innermost frame in `arena`."""
        out, frame = self.flushed, Registers(arena[running:])
        out.size = 0
        out.pack_array(4)
        start, segments, end, refund = out.open_value(), 1, self.count, self.refund
        while frame.lacks_checkpoint:
            self._write_segment(frame.depth, frame.first_event, end, table)
            out.pack_number(refund - frame.refund_before)
            segments, end, refund = segments + 1, frame.first_event, frame.refund_before
            frame.lacks_checkpoint = False
            frame = Registers(arena[frame.parent :])
        self._write_segment(0, 0, end, table)
        out.pack_number(refund)
        out.close_array(start, segments)
        self._write_list(out, TRIED_TO_ACCESS, 0, self.count, table)
        self._write_list(out, CALLED, 0, self.count, table)
        out.pack_number(self.failed_frames)
        self.reset()

    def can_summarize(self, table: Table, reports_accesses: bool) -> bool:
        """Return whether `summarize` captures every effect that this transaction's events would have on the journal.

        It doesn't after a payment of zero, which may delete an empty account. With `reports_accesses`, the same goes
        for a store that leaves a zero slot at zero.
        """
        for index in range(self.count):
            event = self._events[index]
            row = table.rows[event.row]
            is_store = event.kind in (STORED, TRIED_TO_STORE)
            if event.kind == TOUCHED or (
                reports_accesses and is_store and row.word == row.original == _ZERO
            ):
                return False
        return True

    def summarize(self, out: Buffer, table: Table, reports_accesses: bool) -> None:
        """Write five values about a whole transaction: its refund, logs and callees, a map of the words that it has
        changed, and the keys that it has accessed, if those are wanted or may be many."""
        out.pack_number(self.refund)
        self._write_list(out, LOGGED, 0, self.count, table)
        self._write_list(out, CALLED, 0, self.count, table)
        start, count = out.open_value(), 0
        for index in range(self.count):
            event = self._events[index]
            row = table.rows[event.row]
            if event.kind == WARMED and row.kind == SLOT and row.word != row.original:
                out.pack(row.key)
                out.pack(row.word)
                count += 1
        out.close_map(start, count)
        start, count = out.open_value(), 0
        may_be_walk = self.count >= WALK_EVENTS_MIN
        for index in range(self.count if reports_accesses or may_be_walk else 0):
            event = self._events[index]
            row = table.rows[event.row]
            if event.kind in (WARMED, TRIED_TO_ACCESS):
                out.pack(row.key[: row.key_bytes])
                count += 1
        out.close_array(start, count)

    def _write_segment(self, depth: int, first: int, end: int, table: Table) -> None:
        """Encode the events from `first` to before `end` as a segment of `flushed`, except for the refund, which the
        caller appends."""
        self.flushed.pack_array(5)
        self.flushed.pack_number(depth)
        self._write_list(self.flushed, WARMED, first, end, table)
        self._write_list(self.flushed, STORED, first, end, table)
        self._write_list(self.flushed, LOGGED, first, end, table)

    def _write_list(self, out: Buffer, kind: int, first: int, end: int, table: Table) -> None:
        """Encode the events of `kind` from `first` to before `end` into `out`, as a list. STORED selects all four
        kinds of changes."""
        start, count = out.open_value(), 0
        for index in range(first, end):
            event = self._events[index]
            if kind != (STORED if event.kind <= TRIED_TO_STORE else event.kind):
                continue
            row, count = table.rows[event.row], count + 1
            key = row.key[: row.key_bytes]
            if kind == LOGGED:
                out.add(self.logs.data[event.log_start : event.log_end])
            elif kind == STORED:
                out.pack_array(4)
                out.pack_number(event.kind)
                out.pack(key[:20])
                out.pack(key[20:])
                out.pack(event.new_word)
            else:
                out.pack(key)
        out.close_array(start, count)

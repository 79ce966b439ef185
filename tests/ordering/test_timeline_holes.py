"""A scripted run finds each bug of the published code (H1 to H13) when it is planted in our engines.

The bugs are those of Anoma's v0.2 specification. Each class replaces one of our rules with the published one.
"""

from typing import Any

import pytest

from quarkparsec.ordering.executor import Executor
from quarkparsec.ordering.messages import (
    ExecuteTransaction,
    KVSAcquireLock,
    KVSReadRequest,
    KVSWrite,
    UpdateSeenAll,
    Writing,
)
from quarkparsec.ordering.program import Success
from quarkparsec.ordering.supervisor import Supervisor
from quarkparsec.ordering.timeline import Timeline
from quarkparsec.types import Fingerprint
from tests.ordering.any_order import RIGHT, verdict
from tests.ordering.random_transactions import KEYS
from tests.ordering.scripted_order import Does, ScriptedOrder

SEEDS = 150


class NoGate(Timeline):
    """H1: reads aren't gated by seen-all."""

    def _record(self, lock: Any, worker: int) -> bool:
        is_new = super()._record(lock, worker)
        while is_new and self._closed:
            self._open(self._closed.pop())
        return is_new


class LosesRequests(Timeline):
    """H2: a lazy read that can't be served at once is lost."""

    def _request(self, message: KVSReadRequest) -> None:
        super()._request(message)
        markers = self._markers.get(message.fingerprint)
        if markers is not None and message.key in markers.unserved:
            markers.unserved.remove(message.key)
            self._forget(markers, message.key)

    def _forget(self, reader: Any, key: bytes) -> None:
        for markers in self._markers.values():
            for waiter, keys in (markers.waiters or {}).values():
                if waiter is reader and key in keys:
                    keys.remove(key)


class SkipsPendingMays(Timeline):
    """H3: a pending may-write is ignored."""

    def _writer_below(self, key: bytes, fingerprint: Fingerprint) -> Any:
        writer = super()._writer_below(key, fingerprint)
        while writer is not None and writer.values is None and key in writer.label.may:
            writer = super()._writer_below(key, writer.fingerprint)
        return writer


class GatesByTheReadWatermark(Timeline):
    """H4: the bound for garbage also refuses reads."""

    def step(self, message: Any) -> Any:
        if isinstance(message, UpdateSeenAll) and message.write:
            super().step(UpdateSeenAll(message.worker, message.fingerprint, write=False))
        return super().step(message)

    def _serve(self, markers: Any, keys: Any) -> None:
        if markers.fingerprint >= min(self._read_watermarks.values()):
            super()._serve(markers, keys)


class OpensStrictlyBelow(Timeline):
    """H5: the newest transaction gets its reads only when another one arrives."""

    def _advance_write_watermark(self, message: UpdateSeenAll) -> None:
        fingerprint = message.fingerprint
        super()._advance_write_watermark(
            UpdateSeenAll(0, fingerprint._replace(n=fingerprint.n - 1), write=True)
        )


class KeepsWillsOfFailures(Timeline):
    """H6: a will-write can't become NOWRITE, so a failed transaction blocks its readers forever."""

    def _write(self, writing: Writing) -> None:
        markers = self._markers.get(writing.fingerprint)
        if not (writing.aborted and markers is not None and markers.label.will):
            super()._write(writing)


class WritesBeforeSuccess(Supervisor):
    """H7: a transaction writes before it fails."""

    def _end(self, executor: Executor, ended: Any) -> None:
        label = executor.strand.label
        super()._end(executor, ended)
        if not isinstance(ended.endings[-1], Success) and label.will:
            partial = Writing(ended.fingerprint, {min(label.will): 666}, True)
            self._writings[-1] = partial


class CollectsWhatIsPending(Timeline):
    """H8: versions that pending reads and writes still need are collected."""

    def _advance_write_watermark(self, message: UpdateSeenAll) -> None:
        super()._advance_write_watermark(message)
        for key, row in list(self._rows.items()):
            self._trim_row(key, row, self._min_write_watermark)

    def _resolve(self, markers: Any, values: Any) -> None:
        super()._resolve(markers, values)
        for key, row in list(self._rows.items()):
            self._trim_row(key, row, self._min_write_watermark)


class WorksInOrderOfArrival(Supervisor):
    """H9: the pool serves transactions in order of arrival."""

    def _fill_pool(self) -> None:
        arrived = [each for each in self._strands if each in self._queue]
        rest = [each for each in self._queue if each not in self._strands]
        self._queue.clear()
        self._queue.extend(arrived + rest)
        super()._fill_pool()


class StepsOnReadsOnly(Supervisor):
    """H10: a transaction without reads never starts."""

    def _run(self, fingerprint: Fingerprint, executor: Executor) -> bool:
        if executor.known is None:
            executor.asked = {b"nothing"}
            return False
        return super()._run(fingerprint, executor)


class ForgetsOnRepeatedLocks(Timeline):
    """H11: a repeated lock erases what was read and written."""

    def _acquire(self, message: KVSAcquireLock) -> Any:
        for fingerprint, label in message.locks:
            markers = self._markers.get(fingerprint)
            if markers is not None:
                markers.values = None
                markers.unserved.update(label.eager)
        return super()._acquire(message)


class AssignsWatermarks(Timeline):
    """H12: a late message lowers the watermark."""

    def _advance_write_watermark(self, message: UpdateSeenAll) -> None:
        self._write_watermarks[message.worker] = message.fingerprint
        self._min_write_watermark = message.fingerprint
        covered = [each for each in self._closed if each.fingerprint <= self._min_write_watermark]
        self._closed = [
            each for each in self._closed if each.fingerprint > self._min_write_watermark
        ]
        for markers in sorted(covered, key=lambda each: each.fingerprint):
            self._open(markers)


class HasNoEmptyValue(Timeline):
    """H13: a read of a key that was never written waits forever."""

    def _serve(self, markers: Any, keys: Any) -> None:
        if all(key in self._rows for key in keys):
            super()._serve(markers, keys)


K, L, M = KEYS[:3]


def a_lock_comes_after_that_of_its_reader(net):
    net.hold(KVSAcquireLock)
    net.order(Does(eager=(L,), will=(K,)), Does(eager=(K,), will=(M,)))
    net.release()


def a_write_is_late_for_a_lazy_reader(net):
    net.hold(KVSWrite)
    net.order(Does(may=(K,)), Does(lazy=(K,), will=(L,)), Does(eager=(M,)))
    net.release()


def a_writer_fails(net):
    net.order(Does(will=(K,), fails=True), Does(eager=(K,), will=(L,)))


def a_read_is_asked_for_after_the_next_write(net):
    net.hold(KVSReadRequest)
    net.order(Does(will=(K,)), Does(lazy=(K,), will=(L,)), Does(eager=(M,), will=(K,)))
    net.release()


def a_lock_comes_again_after_its_write(net):
    net.hold(UpdateSeenAll, write=False)  # or the timeline would forget the writer
    net.order(Does(will=(K,)))
    net.repeat(KVSAcquireLock)
    net.release()
    net.order(Does(eager=(K,), will=(L,)))


def an_old_watermark_comes_between_a_new_one_and_a_readers_lock(net):
    """A watermark may overtake a lock that only reads. Our worker waits for all locks, so the script sends it."""
    net.order(Does(will=(K,)))
    net.hold(KVSAcquireLock)
    net.order(Does(eager=(K,)))
    net.deliver(UpdateSeenAll(0, max(net.places), write=True))
    net.repeat(UpdateSeenAll)
    net.hold(UpdateSeenAll, write=True)
    net.release()


def a_reader_arrives_before_its_writer(net):
    net.hold(ExecuteTransaction)
    net.order(Does(will=(K,)), Does(lazy=(K,), will=(L,)))
    net.release()


FOUND_IN = {
    NoGate: (a_lock_comes_after_that_of_its_reader, "wrong"),
    LosesRequests: (a_write_is_late_for_a_lazy_reader, "stall"),
    SkipsPendingMays: (a_write_is_late_for_a_lazy_reader, "wrong"),
    GatesByTheReadWatermark: (a_write_is_late_for_a_lazy_reader, "stall"),
    OpensStrictlyBelow: (a_writer_fails, "stall"),
    KeepsWillsOfFailures: (a_writer_fails, "stall"),
    WritesBeforeSuccess: (a_writer_fails, "wrong"),
    CollectsWhatIsPending: (a_read_is_asked_for_after_the_next_write, "wrong"),
    WorksInOrderOfArrival: (a_reader_arrives_before_its_writer, "stall"),
    StepsOnReadsOnly: (a_writer_fails, "stall"),
    ForgetsOnRepeatedLocks: (a_lock_comes_again_after_its_write, "stall"),
    AssignsWatermarks: (an_old_watermark_comes_between_a_new_one_and_a_readers_lock, "stall"),
    HasNoEmptyValue: (a_lock_comes_after_that_of_its_reader, "stall"),
}


def play(script, kinds):
    net = ScriptedOrder(kinds, pool=1 if script is a_reader_arrives_before_its_writer else 3)
    script(net)
    return net.verdict()


def test_the_correct_engines_pass_random_runs() -> None:
    assert {verdict(seed) for seed in range(SEEDS)} == {"ok"}


@pytest.mark.parametrize("kind", FOUND_IN, ids=lambda kind: str(kind.__doc__)[:3].strip(":"))
def test_a_planted_bug_is_found(kind) -> None:
    script, symptom = FOUND_IN[kind]
    engine = "timeline" if issubclass(kind, Timeline) else "supervisor"
    assert play(script, RIGHT) == "ok"
    assert play(script, RIGHT._replace(**{engine: kind})) == symptom

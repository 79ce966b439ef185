"""The timeline, rule by rule: locks, reads, writes, and what is kept."""

from typing import Any

import pytest

from quarkparsec.ordering.messages import (
    KVSLockAcquired,
    KVSReadRequest,
    ProtocolViolation,
)
from quarkparsec.ordering.program import WHOLE_SHARD, Label
from quarkparsec.ordering.timeline import Timeline
from tests.ordering.places import at, finished, lock, readings, seen, write

A, B = b"a", b"b"
READ_A = Label(eager={A})
LAZY_A = Label(lazy={A})
WRITE_A = Label(will={A})
MAY_A = Label(may={A})
READ_WRITE_A = Label(eager={A}, will={A})


def marker(line, key, fingerprint):
    """The write marker of a transaction that isn't collected, if its label has one."""
    markers = line._markers.get(fingerprint)
    if markers is None or not markers.label.may_write(key):
        return None
    if markers.values is None:
        return "pending"
    return "value" if key in markers.values else "no write"


def version_count(line, key):
    """How many writers of a key a timeline keeps."""
    return len(line._rows.get(key, ()))


def lock_count(line):
    """How many transactions a timeline keeps."""
    return len(line._markers)


def timeline(*messages: Any, workers: tuple[int, ...] = (0,)) -> Timeline:
    """A timeline that has handled these messages."""
    made = Timeline(0, workers)
    for message in messages:
        made.step(message)
    return made


def ask(n: int, key: bytes = A, *, actual: bool = True) -> KVSReadRequest:
    return KVSReadRequest(at(n), key, actual)


# --- locks


def test_r6_a_lock_records_all_its_keys() -> None:
    line = timeline(lock(0, Label(will={A}, may={B})))
    assert marker(line, A, at(0)) is marker(line, B, at(0)) == "pending"
    assert marker(line, b"c", at(0)) is None


def test_r7_a_lock_is_acknowledged_while_others_are_pending() -> None:
    line = timeline(lock(0, WRITE_A), lock(1, WHOLE_SHARD), seen(1))
    assert line.step(lock(2, READ_WRITE_A)) == [KVSLockAcquired((at(2),))]


def test_a_repeated_lock_is_only_acknowledged_again() -> None:
    line = timeline(lock(0, WRITE_A), write(0, a=5))
    assert line.step(lock(0, WRITE_A)) == [KVSLockAcquired((at(0),))]
    assert marker(line, A, at(0)) == "value"
    assert readings([*line.step(lock(1, READ_A)), *line.step(seen(1))]) == {1: {"a": 5}}


def test_r22_a_lock_below_its_workers_watermark_is_refused_and_changes_nothing() -> None:
    line = timeline(lock(0, WRITE_A), lock(2, READ_A), seen(2))
    acquired, violation = line.step(lock(1, WRITE_A))
    assert acquired == KVSLockAcquired(())
    assert isinstance(violation, ProtocolViolation)
    assert marker(line, A, at(1)) is None
    assert readings(line.step(write(0, a=5))) == {2: {"a": 5}}


def test_a_lock_repeated_after_it_was_forgotten_changes_nothing() -> None:
    line = timeline(lock(0, WRITE_A), seen(0), write(0, a=5), finished(0))
    assert lock_count(line) == 0
    assert line.step(lock(0, WRITE_A)) == [KVSLockAcquired(())]
    assert lock_count(line) == 0


def test_r22_a_watermark_never_decreases() -> None:
    line = timeline(lock(0, WRITE_A), lock(1, READ_A), seen(1), seen(0), write(0, a=5))
    assert readings(line.step(lock(2, READ_A))) == {}
    assert readings(line.step(seen(2))) == {2: {"a": 5}}


# --- the read gate


def test_r11_a_read_waits_until_no_earlier_write_can_appear() -> None:
    line = timeline(lock(0, WRITE_A), write(0, a=1))
    assert readings(line.step(lock(2, READ_A))) == {}
    assert readings(line.step(lock(1, WRITE_A))) == {}
    assert readings(line.step(write(1, a=2))) == {}
    assert readings(line.step(seen(2))) == {2: {"a": 2}}


def test_r11_the_newest_transaction_reads_without_a_successor() -> None:
    line = timeline(lock(0, READ_A))
    assert readings(line.step(seen(0))) == {0: {"a": 0}}


def test_r11_a_read_waits_for_the_newest_earlier_writer() -> None:
    line = timeline(lock(0, WRITE_A), lock(1, WRITE_A), lock(2, READ_A), seen(2))
    assert readings(line.step(write(0, a=1))) == {}
    assert readings(line.step(write(1, a=2))) == {2: {"a": 2}}


def test_r10_a_will_write_hides_earlier_writes() -> None:
    line = timeline(lock(0, WRITE_A), lock(1, WRITE_A), lock(2, READ_A), seen(2))
    assert readings(line.step(write(1, a=2))) == {2: {"a": 2}}
    assert marker(line, A, at(0)) == "pending"


@pytest.mark.parametrize(("written", "read"), [({}, 1), ({"a": 2}, 2)], ids=["nowrite", "value"])
def test_r10_a_may_write_counts_only_if_it_writes(written: dict[str, Any], read: int) -> None:
    line = timeline(lock(0, WRITE_A), lock(1, MAY_A), lock(2, READ_A), seen(2), write(0, a=1))
    assert readings(line.step(write(1, **written))) == {2: {"a": read}}


def test_a_key_that_was_never_written_is_empty() -> None:
    line = timeline(lock(0, MAY_A), lock(1, READ_A), seen(1))
    assert readings(line.step(write(0))) == {1: {"a": 0}}


def test_r9_an_eager_read_is_sent_as_soon_as_its_value_is_known() -> None:
    label = Label(eager={A, B})
    line = timeline(lock(0, WRITE_A), lock(1, label))
    assert readings(line.step(seen(1))) == {1: {"b": 0}}
    assert readings(line.step(write(0, a=1))) == {1: {"a": 1}}


def test_r9_a_lazy_read_is_served_only_on_request() -> None:
    line = timeline(lock(0, LAZY_A))
    assert readings(line.step(seen(0))) == {}
    assert readings(line.step(ask(0))) == {0: {"a": 0}}
    assert line.step(ask(0)) == []


def test_r9_an_early_request_for_a_lazy_read_is_served_later() -> None:
    line = timeline(lock(0, WRITE_A), lock(1, LAZY_A), ask(1))
    assert readings(line.step(seen(1))) == {}
    assert readings(line.step(write(0, a=1))) == {1: {"a": 1}}


def test_r9_a_released_read_is_never_served() -> None:
    line = timeline(lock(0, LAZY_A), seen(0), ask(0, actual=False))
    assert line.step(ask(0)) == []


def test_r12_a_transaction_reads_the_value_before_its_own_write() -> None:
    line = timeline(lock(0, READ_WRITE_A), write(0, a=1), lock(1, READ_WRITE_A), write(1, a=2))
    assert readings(line.step(seen(1))) == {0: {"a": 0}, 1: {"a": 1}}


def test_the_slowest_of_several_workers_opens_the_gate() -> None:
    line = timeline(lock(0, WRITE_A), write(0, a=1), lock(1, READ_A), workers=(0, 1))
    assert readings(line.step(seen(1))) == {}
    assert readings(line.step(seen(1, worker=1))) == {1: {"a": 1}}


# --- writes


def test_r13_a_write_does_not_wait_for_earlier_reads() -> None:
    line = timeline(lock(0, WRITE_A), lock(3, READ_A), lock(9, WRITE_A), seen(9))
    line.step(write(9, a=9))
    assert marker(line, A, at(9)) == "value"
    assert line.newest(A) == 9
    assert readings(line.step(write(0, a=1))) == {3: {"a": 1}}


def test_r8_a_message_that_overtakes_its_lock_is_held() -> None:
    line = timeline(write(0, a=1), ask(1), lock(1, LAZY_A))
    assert readings([*line.step(lock(0, WRITE_A)), *line.step(seen(1))]) == {1: {"a": 1}}
    assert marker(line, A, at(0)) == "value"


def test_r15_readers_of_a_failed_write_see_the_previous_value() -> None:
    line = timeline(lock(0, WRITE_A), lock(1, WRITE_A), lock(2, READ_A), seen(2), write(0, a=1))
    assert readings(line.step(write(1, aborted=True))) == {2: {"a": 1}}
    assert marker(line, A, at(1)) == "no write"


def test_only_a_failed_transaction_may_skip_a_will_write() -> None:
    line = timeline(lock(0, WRITE_A), seen(0))
    (violation,) = line.step(write(0))
    assert isinstance(violation, ProtocolViolation)
    assert marker(line, A, at(0)) == "pending"


def test_a_resolved_marker_never_changes() -> None:
    line = timeline(lock(0, WRITE_A), lock(1, READ_A), write(0, a=1))
    assert line.step(write(0, a=1)) == []
    (violation,) = line.step(write(0, a=2))
    assert isinstance(violation, ProtocolViolation)
    assert readings(line.step(seen(1))) == {1: {"a": 1}}


# --- the whole shard


def test_the_whole_shard_waits_for_all_earlier_transactions() -> None:
    line = timeline(lock(0, WRITE_A), lock(1, MAY_A), lock(2, WHOLE_SHARD))
    assert readings(line.step(seen(2))) == {}
    assert readings(line.step(write(1))) == {}
    assert readings(line.step(write(0, a=1))) == {2: {}}
    assert readings(line.step(ask(2))) == {2: {"a": 1}}
    assert readings(line.step(ask(2, B))) == {2: {"b": 0}}


def test_later_transactions_wait_for_the_whole_shard() -> None:
    line = timeline(lock(0, WHOLE_SHARD), lock(1, READ_A), lock(2, WHOLE_SHARD))
    assert readings(line.step(seen(2))) == {0: {}}
    assert readings(line.step(write(0, a=1))) == {1: {"a": 1}}
    assert readings(line.step(write(1))) == {2: {}}
    assert marker(line, A, at(0)) == "value"
    assert marker(line, B, at(0)) == "no write"


def test_earlier_writes_still_count_after_a_failed_whole_shard() -> None:
    line = timeline(lock(0, WRITE_A), lock(1, WHOLE_SHARD), lock(2, READ_A), seen(2))
    assert readings(line.step(write(1, aborted=True))) == {}
    assert readings(line.step(write(0, a=1))) == {2: {"a": 1}}


# --- garbage


@pytest.mark.slow
def test_r21_few_versions_of_a_key_are_kept() -> None:
    line = timeline()
    most = 0
    for n in range(100_000):
        for message in (lock(n, READ_WRITE_A), seen(n), write(n, a=n), finished(n)):
            line.step(message)
        most = max(most, version_count(line, A), lock_count(line))
    assert most <= 2
    assert line.newest(A) == 99_999


def test_r21_a_slow_reader_still_gets_its_version() -> None:
    line = timeline(lock(0, WRITE_A), lock(1, LAZY_A), seen(1), write(0, a=1))
    for n in range(2, 50):
        for message in (lock(n, WRITE_A), seen(n), write(n, a=n)):
            line.step(message)
    line.step(finished(49))
    assert readings(line.step(ask(1))) == {1: {"a": 1}}
    line.step(write(1))
    line.step(finished(49))
    assert version_count(line, A) == 1


def test_r21_a_released_read_allows_garbage_collection() -> None:
    line = timeline(lock(0, WRITE_A), lock(1, LAZY_A), lock(2, WRITE_A), seen(2))
    for message in (write(0, a=1), write(2, a=2), finished(2)):
        line.step(message)
    assert version_count(line, A) == 2
    line.step(ask(1, actual=False))
    line.step(write(1))
    line.step(finished(2))
    assert version_count(line, A) == 1


def test_r21_the_version_before_a_pending_write_is_kept() -> None:
    line = timeline(lock(0, WRITE_A), lock(1, MAY_A), lock(2, READ_A), seen(2), write(0, a=1))
    line.step(finished(2))
    assert readings(line.step(write(1))) == {2: {"a": 1}}


def test_r23_a_late_reader_is_allowed_above_the_read_watermark() -> None:
    line = timeline(lock(0, WRITE_A), lock(2, WRITE_A), seen(2), write(0, a=1), write(2, a=2))
    assert readings(line.step(lock(1, READ_A))) == {1: {"a": 1}}
    line.step(write(1))
    line.step(finished(2))
    assert line.step(lock(2, READ_A)) == [KVSLockAcquired(())]


def test_the_slowest_of_several_workers_delays_garbage_collection() -> None:
    line = timeline(workers=(0, 1))
    for n in range(5):
        for message in (lock(n, WRITE_A), seen(n), seen(n, worker=1), write(n, a=n), finished(n)):
            line.step(message)
    assert version_count(line, A) == 5
    for message in (finished(4, worker=1), write(5, a=5), lock(5, WRITE_A), finished(4)):
        line.step(message)
    assert version_count(line, A) == 1

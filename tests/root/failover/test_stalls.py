"""A disk is faulty if it hangs or refuses writes, but not if it is slow, or its process was paused."""

from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.limits import STALL_MS
from quarkparsec.root.failover.stalls import (
    PAUSE_MS,
    RECENT_MS,
    DiskHealthDetector,
    StallDetector,
    is_outlier,
)
from quarkparsec.wire.health import DiskState


def faults_of(probes_s):
    """Write probes that take so long. Returns for how many seconds the disk counted as faulty during each."""
    watch, now_ms, found = DiskHealthDetector("slave-0", 0), 0, []
    for took_s in probes_s:
        watch.begin_probe(now_ms)
        states = [watch.poll(now_ms + 1_000 * second) for second in range(took_s)]
        now_ms += 1_000 * took_s
        watch.end_probe(now_ms)
        found.append(sum(bool(state.fault) for state in states))
    return found


@given(st.lists(st.integers(0, 10)))
def test_writes_within_the_limit_are_no_fault(probes_s):
    assert not any(faults_of(probes_s))


@given(st.integers(11, 60), st.lists(st.floats(1, 2), min_size=2, max_size=5))
def test_a_disk_that_stays_slow_is_faulty_only_at_first(least_s, factors):
    first, *later = faults_of([int(least_s * factor) for factor in factors])
    assert first
    assert not any(later)


@given(st.lists(st.integers(0, 100), max_size=4))
def test_a_hang_is_noticed_after_ten_seconds_whatever_came_before(earlier_s):
    assert faults_of([*earlier_s, 0, 15])[-1] == 5


def test_a_pause_of_the_process_is_not_blamed_on_its_disk():
    watch = DiskHealthDetector("slave-0", 0)
    watch.begin_probe(0)
    state = watch.poll(6 * STALL_MS, write_began_ms=0)
    assert (state.fault, state.latency_ms) == ("", 0)


def test_a_write_to_a_database_hangs_after_twice_the_time_of_a_probe():
    watch = DiskHealthDetector("slave-0", 0)
    faults = [watch.poll(1_000 * second, write_began_ms=0).fault for second in range(21)]
    assert faults == [""] * 20 + ["the disk of slave-0 hangs: a write has waited for over 10 s"]


def test_an_error_stays_until_a_probe_succeeds():
    watch = DiskHealthDetector("slave-0", 0)
    watch.end_probe(0, "it is read-only")
    watch.begin_probe(1)
    assert (watch.poll(2).fault, watch.poll(2).refuses_writes) == ("it is read-only", True)
    watch.end_probe(3)
    assert not watch.poll(4).fault


def test_only_a_gap_longer_than_a_pause_restarts_the_wait():
    for gap_ms, waiting_ms in (PAUSE_MS, PAUSE_MS), (PAUSE_MS + 1, 0):
        watch = DiskHealthDetector("slave-0", 0)
        watch.begin_probe(0)
        assert watch.poll(gap_ms).waiting_ms == waiting_ms


def test_a_slow_probe_is_remembered_for_fifteen_seconds():
    watch = DiskHealthDetector("slave-0", 0)
    for began_ms, ended_ms in (0, 900), (900, 905):
        watch.begin_probe(began_ms)
        watch.end_probe(ended_ms)
    assert [watch.poll(900 + RECENT_MS + later).latency_ms for later in (0, 1)] == [900, 5]


def test_an_outlier_has_stalled_and_is_more_than_twice_as_slow_as_the_others():
    assert is_outlier(DiskState("", STALL_MS), STALL_MS // 2 - 1)
    assert not is_outlier(DiskState("", STALL_MS), STALL_MS // 2)
    assert not is_outlier(DiskState("", STALL_MS - 1), 0)


def test_a_position_stalls_exactly_at_the_limit():
    detector = StallDetector()
    found = [detector.poll(now_ms, {"a": 5}, 100) for now_ms in (7, 106, 107)]
    assert found == [set(), set(), {"a"}]

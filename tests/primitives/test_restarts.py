"""A killed process restarts at once. One that fails waits longer each time, until it has been healthy for a while."""

import itertools

from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.primitives.restarts import (
    CRASH_LOOP_LIFE_MS,
    RESTART_DELAY_MS_MAX,
    RESTART_DELAY_MS_MIN,
    RESTART_STEADY_MS,
    CrashLoop,
    Restarts,
)

SOON = 500.0
"""The lifetime of a process that ended at once."""


def test_a_killed_process_always_restarts_at_once() -> None:
    restarts = Restarts()
    assert [restarts.delay_ms(SOON, is_own_fault=False) for _ in range(100)] == [0] * 100


def test_the_delay_of_a_failing_process_doubles_up_to_a_limit() -> None:
    restarts = Restarts()
    delays = [restarts.delay_ms(SOON, is_own_fault=True) for _ in range(10)]
    assert delays[0] == RESTART_DELAY_MS_MIN
    assert all(
        later == min(2 * sooner, RESTART_DELAY_MS_MAX)
        for sooner, later in itertools.pairwise(delays)
    )
    assert delays[-1] == RESTART_DELAY_MS_MAX


def test_the_delay_is_reset_after_a_healthy_time() -> None:
    restarts = Restarts()
    for _ in range(10):
        restarts.delay_ms(SOON, is_own_fault=True)
    assert restarts.delay_ms(RESTART_STEADY_MS, is_own_fault=True) == RESTART_DELAY_MS_MIN


@given(st.lists(st.tuples(st.floats(0, 1e9), st.booleans())))
def test_kills_do_not_lengthen_the_delay_after_a_failure(lives: list[tuple[float, bool]]) -> None:
    with_kills, without = Restarts(), Restarts()
    for lived_ms, is_own_fault in lives:
        delay_ms = with_kills.delay_ms(lived_ms, is_own_fault=is_own_fault)
        if is_own_fault:
            assert delay_ms <= without.delay_ms(lived_ms, is_own_fault=True)


def test_only_early_ends_of_its_own_in_a_row_are_a_crash_loop():
    loop = CrashLoop()
    ends = [
        (1, False),
        (1, False),
        (1, True),
        (1, False),
        (CRASH_LOOP_LIFE_MS, False),
        *[(1, False)] * 6,
    ]
    found = [
        loop.is_found(lived_ms, has_outside_cause=was_killed) for lived_ms, was_killed in ends
    ]
    assert [index for index, is_found in enumerate(found) if is_found] == [7, 10]

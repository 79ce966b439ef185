"""Time that only a wall clock has seen makes no block older."""

import pytest

from quarkparsec.root.retention import LEAPS_MAX, Leaps
from tests.root.idle_chain import IdleChain

YEAR_S = 365 * 86_400


def followed(gaps_s, passed_s, heartbeat_ms=0, window_s=1_000):
    """The span after blocks with these distances, each of which came `passed_s` after the last one."""
    made = IdleChain(1)
    leaps = Leaps(window_s, heartbeat_ms, made.chain, 0)
    for count, gap_s in enumerate(gaps_s, 1):
        block = made.following(gap_s)
        leaps.follow(1_000 * passed_s * count, made.chain, block)
        made.add(block)
    return leaps.span_s()


@pytest.mark.parametrize(
    ("gap_s", "passed_s", "heartbeat_ms", "leap_s"),
    [
        (500, 500, 0, 0),
        (502, 500, 0, 0),
        (503, 500, 0, 503),
        (60, 0, 60_000, 0),
        (500, 0, 86_400_000, 440),
    ],
)
def test_time_counts_if_the_monotonic_clock_or_a_heartbeat_explains_it(
    gap_s, passed_s, heartbeat_ms, leap_s
):
    assert followed([gap_s], passed_s, heartbeat_ms) == 1_000 + leap_s


@pytest.mark.parametrize(("later", "span_s"), [(99, 1_000 + YEAR_S), (100, 1_000)])
def test_a_leap_counts_until_a_whole_window_has_passed_after_it(later, span_s):
    assert followed([YEAR_S, *[10] * later], 10) == span_s


def test_many_leaps_are_not_forgotten():
    assert followed([100] * 2 * LEAPS_MAX, 0) == 1_000 + 200 * LEAPS_MAX


def test_a_leap_among_blocks_that_come_at_once_is_seen():
    made = IdleChain(1)
    leaps = Leaps(1_000, 2_000, made.chain, 0)
    for gap_s in (2, YEAR_S, 2):
        made.add(made.following(gap_s))
    leaps.follow(0, made.chain, made.following())
    assert leaps.span_s() == 998 + YEAR_S


@pytest.mark.slow
@pytest.mark.parametrize(("later", "leaps"), [(0, 2), (460, 1), (510, 0)])
def test_a_start_finds_the_leaps_within_the_window(later, leaps):
    made = IdleChain(50)
    for gap_s in (YEAR_S + 2, *[2] * 50, YEAR_S + 2, *[2] * later):
        made.add(made.following(gap_s))
    assert Leaps(1_000, 2_000, made.chain, 0).span_s() == 1_000 + leaps * YEAR_S


def test_a_start_that_finds_too_many_leaps_lets_nothing_before_them_count():
    made = IdleChain(1)
    for _ in range(LEAPS_MAX + 50):
        made.add(made.following(YEAR_S))
    assert Leaps(1_000, 0, made.chain, 0).span_s() > (LEAPS_MAX + 50) * YEAR_S

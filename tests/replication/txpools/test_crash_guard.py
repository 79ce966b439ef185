"""Which calls a row of crashes gets banned, and for how long."""

import pytest

from quarkparsec.replication.txpools.crash_guard import (
    BAN_FORWARD_MIN_MS,
    BAN_MS,
    CRASHES_MAX,
    POOLED_SUSPECT_MS,
    STEADY_MS,
    CrashGuard,
    CrashRecord,
)


def started(record, clock_ahead_ms=0):
    guard = CrashGuard()
    guard.load(0, clock_ahead_ms, record)
    return guard


def after(lives, lasting_ms=0, *, is_pooled=True):
    """The guard that follows processes which have each run the calls of one word, and crashed."""
    guard = started(CrashRecord())
    for calls in lives:
        guard.suspect(0, calls)
        guard.tick(lasting_ms, lambda _: is_pooled)
        guard = started(guard.record(0))
    return guard


@pytest.mark.parametrize(
    ("lives", "banned"),
    [
        ("p p p p", ""),
        ("p p p p p", "p"),
        ("pa pa pa pab pab", "ap"),
        ("pa pb pc pd pe", "p"),
        ("p q p q p q p q", "pq"),
        ("a b p c d p e f p", ""),
    ],
)
def test_only_a_call_that_keeps_being_there_is_banned(lives, banned):
    assert "".join(sorted(after(lives.split()).banned)) == banned


def test_a_call_is_not_blamed_once_it_has_left_or_has_waited_for_long():
    lives = "p" * CRASHES_MAX
    assert after(lives, POOLED_SUSPECT_MS - 1).banned == ["p"]
    assert after(lives, POOLED_SUSPECT_MS - 1, is_pooled=False).banned == []
    assert after(lives, POOLED_SUSPECT_MS).banned == []


def test_calls_wait_for_a_record_only_during_a_row_of_crashes():
    assert after("a").suspect(0, "p") == after("ab", STEADY_MS).suspect(0, "p") == 0
    assert after("ab", STEADY_MS - 1).suspect(0, "p") > 0


@pytest.mark.parametrize(("stopped_ms", "left_ms"), [(1_000, BAN_MS - 1_000), (-(10**9), BAN_MS)])
def test_neither_a_restart_nor_an_echo_prolongs_a_ban(stopped_ms, left_ms):
    guard = started(after("p" * CRASHES_MAX).record(0), stopped_ms)
    assert guard.ban(5_000, [("p", BAN_MS)]) == []
    assert guard.bans_to_send(0, "pq") == (("p", left_ms),)
    assert guard.bans_to_send(left_ms - BAN_FORWARD_MIN_MS, "p") == ()
    guard.tick(left_ms - 1, bool)
    assert guard.is_banned("p")
    guard.tick(left_ms, bool)
    assert not guard.is_banned("p")

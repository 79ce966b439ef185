"""A leader that is cut off from its secondaries gives way, and one that was only paused goes on."""

import pytest

from quarkparsec.errors import Unavailable
from quarkparsec.primitives.effects import Tick
from quarkparsec.replication.leader import MAJORITY_TIMEOUT_MS, Leader, SecondaryReported
from quarkparsec.replication.stream import read_applied_position
from quarkparsec.shard.blocks.rows import SEALED
from quarkparsec.wire.replication import Reached, StreamId, StreamReport
from tests.replication.group import NAMES, SHARD, STORE
from tests.replication.scribe import Scribe

REPORT = StreamReport(SHARD, Reached(None, 0), read_applied_position(STORE))
POLL_MS = 100


@pytest.fixture
def leader() -> Leader:
    """A leader that has just started."""
    stream, applied_position = StreamId(1, 1), read_applied_position(STORE)
    found = Leader(
        Scribe(STORE), SHARD, stream, applied_position, {SEALED: None}, frozenset(NAMES)
    )
    found.start(0)
    return found


def look(leader: Leader, first_ms: int, last_ms: int) -> None:
    """Let time pass without a secondary."""
    for now_ms in range(first_ms, last_ms, POLL_MS):
        leader.step(now_ms, Tick())


def goes_on(leader: Leader, first_ms: int, last_ms: int) -> bool:
    """Whether the leader is still running after this time without a secondary."""
    try:
        look(leader, first_ms, last_ms)
    except Unavailable:
        return False
    return True


def test_a_leader_stops_when_all_secondaries_fall_silent(leader: Leader) -> None:
    leader.step(0, SecondaryReported("bob", REPORT))
    look(leader, 0, MAJORITY_TIMEOUT_MS)
    with pytest.raises(Unavailable, match="can't reach a majority"):
        look(leader, MAJORITY_TIMEOUT_MS, MAJORITY_TIMEOUT_MS + 2 * POLL_MS)


def test_one_of_two_secondaries_is_enough(leader: Leader) -> None:
    leader.step(0, SecondaryReported("cat", REPORT))
    for now_ms in range(0, 10 * MAJORITY_TIMEOUT_MS, POLL_MS):
        leader.step(now_ms, SecondaryReported("bob", REPORT))
        assert goes_on(leader, now_ms, now_ms + POLL_MS)
    assert not goes_on(leader, 10 * MAJORITY_TIMEOUT_MS, 12 * MAJORITY_TIMEOUT_MS)


def test_a_leader_that_was_paused_listens_before_it_stops(leader: Leader) -> None:
    leader.step(0, SecondaryReported("bob", REPORT))
    awake_ms = 100 * MAJORITY_TIMEOUT_MS
    assert goes_on(leader, awake_ms, awake_ms + 3 * POLL_MS)
    leader.step(awake_ms + 3 * POLL_MS, SecondaryReported("bob", REPORT))
    later_ms = awake_ms + MAJORITY_TIMEOUT_MS // 2
    assert goes_on(leader, awake_ms + 3 * POLL_MS, later_ms)
    assert not goes_on(leader, later_ms, later_ms + 2 * MAJORITY_TIMEOUT_MS)


def test_a_leader_that_never_had_secondaries_waits_for_them(leader: Leader) -> None:
    assert goes_on(leader, 0, 10 * MAJORITY_TIMEOUT_MS)

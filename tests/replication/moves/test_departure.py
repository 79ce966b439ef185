"""A pool that was closed for a move stays closed until the master decides. If there is no move, it opens again."""

from __future__ import annotations

import pytest

from quarkparsec.replication.moves.arrival import Given, HasFailed, MasterUp, Say
from quarkparsec.replication.moves.departure import Departure, IsClosed, Reopen, Shut, Staying
from quarkparsec.types import Hash32, ShardId
from quarkparsec.wire.moves import ClosePool, EndMove, MoveFailed, MoveId, PoolClosed

SHARD = ShardId(3)
ID, OTHER = MoveId(2, 5), MoveId(3, 1)
LAST = Hash32(b"\x22" * 32)
WAY = (ClosePool(SHARD, ID, LAST), IsClosed(ID))


def departure(steps: int) -> Departure:
    """A departure after this many steps."""
    made = Departure()
    for event in WAY[:steps]:
        made.step(event)
    return made


def test_a_shard_closes_its_pool_before_it_leaves() -> None:
    made = Departure()
    assert made.step(WAY[0]) == [Shut(SHARD, ID, LAST)]
    assert made.step(WAY[1]) == [Say(PoolClosed(SHARD, ID))]
    assert made.step(Given(frozenset({SHARD, ShardId(1)}))) == []
    assert made.step(Given(frozenset({ShardId(1)}))) == []
    assert made.state == Staying()


@pytest.mark.parametrize("steps", [1, 2])
def test_the_pool_opens_again_when_the_move_ends(steps: int) -> None:
    made = departure(steps)
    assert made.step(EndMove(SHARD, OTHER)) == []
    assert made.step(EndMove(SHARD, ID)) == [Reopen(SHARD)]
    assert made.state == Staying()


def test_a_closed_pool_is_reported_to_each_new_master() -> None:
    assert departure(2).step(MasterUp()) == [Say(PoolClosed(SHARD, ID))]
    assert departure(1).step(MasterUp()) == []


def test_a_busy_shard_refuses_the_move_and_continues() -> None:
    refused = [Say(MoveFailed(SHARD, ID, "busy")), Reopen(SHARD)]
    assert departure(1).step(HasFailed(ID, "busy")) == refused


def test_a_pool_that_is_closed_too_late_is_not_reported() -> None:
    made = departure(1)
    made.step(EndMove(SHARD, ID))
    assert made.step(IsClosed(ID)) == []


def test_a_new_move_replaces_a_forgotten_one() -> None:
    effects = departure(2).step(ClosePool(ShardId(1), OTHER, LAST))
    assert effects == [Reopen(SHARD), Shut(ShardId(1), OTHER, LAST)]

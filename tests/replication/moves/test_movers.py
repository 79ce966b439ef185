"""Moves side by side, and copies that outlast their master."""

import pytest

from quarkparsec.errors import Rejected
from quarkparsec.primitives.effects import Tick, WakeAt
from quarkparsec.replication.moves.mover import MOVE_RETRY_MS, MOVE_SILENCE_MS
from quarkparsec.replication.moves.movers import Movers
from quarkparsec.replication.moves.states import (
    HoldShard,
    RejectedByRoot,
    Reported,
    SendOrder,
    SlaveUp,
)
from quarkparsec.root.topology import Move
from quarkparsec.wire.moves import Arrived, CopyCaughtUp, EndMove, MoveStage
from tests.replication.moves.topologies import on_hosts, placed

SLAVES = on_hosts(1, 1, 1, 1, 1)
TOPOLOGY = placed(SLAVES, ("a0", "b0", "c0"), ("b0", "a0", "c0"), ("a0", "b0", "c0"))
FIRST, SECOND = Move(0, "d0", "c0"), Move(1, "e0", "c0")


def connected(movers):
    for slave in SLAVES:
        movers.step(0, SlaveUp(slave.name))
    return movers


def with_two():
    movers = connected(Movers(1, TOPOLOGY))
    movers.begin(0, FIRST)
    movers.begin(1_000, SECOND, is_alone=False)
    return movers


def caught_up(movers, shard_id, now_ms=2_000):
    move = movers.moves[shard_id]
    return movers.step(now_ms, Reported(move.target, CopyCaughtUp(shard_id, move.id)))


def test_two_moves_have_ids_of_their_own():
    assert len({move.id for move in with_two().moves.values()}) == 2


@pytest.mark.parametrize(
    ("move", "is_alone"),
    [(Move(2, "d0", "c0"), False), (Move(0, "e0", "b0"), False), (Move(2, "e0", "c0"), True)],
)
def test_a_move_that_would_be_in_the_way_is_refused(move, is_alone):
    movers = connected(Movers(1, TOPOLOGY))
    movers.begin(0, FIRST)
    with pytest.raises(Rejected, match="shard 0 is moving"):
        movers.begin(0, move, is_alone=is_alone)


def test_the_one_timer_rings_for_the_earliest_deadline():
    movers = with_two()
    assert movers.step(2_000, Tick()) == [WakeAt(MOVE_SILENCE_MS)]
    assert WakeAt(MOVE_SILENCE_MS + 1_000) in movers.step(MOVE_SILENCE_MS, Tick())
    assert [(status.move.shard_id, status.stage) for status in movers.statuses] == [
        (0, MoveStage.FAILED),
        (1, MoveStage.COPYING),
    ]


def test_a_refused_hold_defers_only_its_own_move():
    movers = with_two()
    assert HoldShard(0) in caught_up(movers, 0)
    assert HoldShard(1) in caught_up(movers, 1)
    movers.step(2_000, RejectedByRoot("shard 0 is being moved", 1))
    effects = movers.step(2_000 + MOVE_RETRY_MS, Tick())
    assert [effect for effect in effects if isinstance(effect, HoldShard)] == [HoldShard(1)]


def test_a_new_master_waits_for_the_copies_without_ordering_them_again():
    before, movers = with_two(), Movers(2, TOPOLOGY)
    assert movers.resume(0, before.copies) == [WakeAt(MOVE_SILENCE_MS)]
    assert connected(movers).moves == before.moves
    assert HoldShard(1) in caught_up(movers, 1)


@pytest.mark.parametrize("topology", [TOPOLOGY.moved(FIRST), TOPOLOGY.led(0, "b0")])
def test_a_copy_that_the_topology_has_overtaken_is_not_resumed(topology):
    movers = Movers(2, topology)
    movers.resume(0, with_two().copies)
    assert [*movers.moves] == [1]


def test_a_cutover_that_the_last_master_has_begun_ends_at_once():
    movers = Movers(2, TOPOLOGY)
    movers.resume(0, with_two().copies)
    move_id = connected(movers).moves[0].id
    assert SendOrder("a0", EndMove(0, move_id)) in movers.step(
        0, Reported("d0", Arrived(0, move_id))
    )
    assert [*movers.moves] == [1]

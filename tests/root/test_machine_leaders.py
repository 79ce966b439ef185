"""A shard gets another leader only while no round can commit a block that the new one lacks."""

import pytest

from quarkparsec.errors import Rejected
from quarkparsec.wire import epoch as wire
from quarkparsec.wire.replication import ReplicaState
from tests.root.two_shards import HOME, OTHER, DrivenMaster


def sealing():
    """A master whose round waits for the blocks of both shards, and those blocks."""
    driven = DrivenMaster(replicas=2)
    driven.join_all()
    (first,) = driven.work(HOME)
    driven.work(OTHER)
    driven.lane_ended(first)
    driven.give(driven.sealed(first))
    for shard_id in (HOME, OTHER):
        driven.catch_up(shard_id, wire.Work.READY)
    driven.work(HOME)
    opened = [
        each for each in driven.said if isinstance(each, wire.Open) and each.round.epoch == 2
    ]
    for each in opened:
        driven.lane_ended(each)
    assert driven.state_name() == "AwaitingSeals"
    return driven, *map(driven.sealed, opened)


def promote(driven, *, deposes):
    """Let a replica lead that has the last committed block, and no later one."""
    head = driven.machine.head
    replica = ReplicaState(head.number, 2, (head.summaries[HOME].block_hash,))
    driven.carry_out(driven.machine.lead(driven.now_ms, HOME, "right", replica, deposes))


def outcome(driven):
    return driven.machine.topology.holder(HOME), driven.machine.head.number


def test_deposing_a_leader_aborts_the_round_that_it_has_sealed():
    driven, home, other = sealing()
    driven.give(home)
    promote(driven, deposes=True)
    driven.give(other)
    assert outcome(driven) == ("right", 1)


@pytest.mark.parametrize("deposes", [False, True])
def test_a_promotion_aborts_the_round_in_which_a_join_has_counted_as_sealed(deposes):
    driven, home, other = sealing()
    driven.join(HOME, 2, home)
    promote(driven, deposes=deposes)
    driven.give(other)
    assert outcome(driven) == ("right", 1)


def test_a_leader_that_takes_part_stays_unless_it_is_deposed():
    driven, home, other = sealing()
    with pytest.raises(Rejected, match="still active"):
        promote(driven, deposes=False)
    driven.give(home)
    driven.give(other)
    assert outcome(driven) == ("left", 2)


@pytest.mark.parametrize("deposes", [False, True])
def test_nobody_is_promoted_while_a_root_block_is_being_written(deposes):
    driven, home, other = sealing()
    driven.holding = True
    driven.give(home)
    driven.give(other)
    with pytest.raises(Rejected, match="a root block is being written"):
        promote(driven, deposes=deposes)
    driven.persist()
    assert outcome(driven) == ("left", 2)

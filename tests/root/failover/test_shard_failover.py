"""Which replica leads a shard next."""

from quarkparsec.root.failover.shard_failover import (
    is_close,
    misplaced,
    next_leader,
    with_unable_leaders,
)
from quarkparsec.root.topology import ShardGroup
from quarkparsec.types import Epoch, Hash32
from quarkparsec.wire.replication import ReplicaState

GROUP = ShardGroup(1, "ann", ("ann", "bob", "cat"))
OLD, LAST, OTHER = (Hash32(bytes((number,)) * 32) for number in range(3))


def state(epoch: int, *blocks: Hash32, shard_count: int = 4) -> ReplicaState:
    return ReplicaState(Epoch(epoch), shard_count, blocks)


def leader_for(block_hash, replicas, able=GROUP.replicas, **rest):
    return next_leader(GROUP, block_hash, replicas, able, **rest)


def test_only_a_replica_with_the_last_block_can_lead() -> None:
    replicas = {"bob": state(9, OLD), "cat": state(8, OLD, LAST)}
    assert leader_for(LAST, replicas) == "cat"
    assert leader_for(OTHER, replicas) is None
    assert leader_for(LAST, {}) is None


def test_the_replica_that_has_applied_most_leads() -> None:
    assert leader_for(LAST, {"bob": state(8, LAST), "cat": state(9, LAST)}) == "cat"
    assert leader_for(LAST, {"cat": state(9, LAST), "bob": state(9, LAST)}) == "bob"


def test_a_replica_that_has_divided_leads_rather_than_one_that_has_not() -> None:
    replicas = {"bob": state(8, LAST), "cat": state(8, LAST, shard_count=8)}
    assert leader_for(LAST, replicas) == "cat"


def test_the_present_leader_stays_unless_another_replica_is_ahead() -> None:
    assert leader_for(LAST, {"ann": state(9, LAST), "bob": state(9, LAST)}) is None
    assert leader_for(LAST, {"ann": state(8, OLD, LAST), "bob": state(9, LAST)}) == "bob"


def test_a_leader_that_does_not_join_for_long_gives_way_to_an_equal_replica() -> None:
    equal = {"ann": state(9, LAST), "bob": state(9, LAST)}
    assert leader_for(LAST, equal, is_stuck=True) == "bob"
    assert leader_for(LAST, {"ann": state(9, LAST)}, is_stuck=True) is None


def test_a_shard_is_not_held_for_a_replica_that_lacks_much() -> None:
    assert is_close(state(8, OLD), Epoch(9))
    assert not is_close(state(3, OLD), Epoch(9))
    assert not is_close(None, Epoch(9))


def test_the_first_replica_leads_again_once_it_is_connected() -> None:
    groups = [GROUP, GROUP.led_by("cat")]
    assert misplaced(groups[1:], {"bob", "cat"}) is None
    assert misplaced(groups, {"ann", "bob", "cat"}) == (1, "ann")
    assert misplaced([GROUP], {"ann", "bob"}) is None


def test_an_unable_leader_is_replaced_if_another_replica_is_able() -> None:
    groups = [GROUP, GROUP.led_by("cat")]
    assert with_unable_leaders(groups, {"bob", "cat"}) == [0]
    assert with_unable_leaders(groups, {"bob"}) == [0, 1]
    assert with_unable_leaders(groups, {"dan"}) == []


def test_an_able_replica_leads_rather_than_one_that_is_ahead_if_a_quorum_can_follow_it() -> None:
    replicas = {"ann": state(9, LAST), "bob": state(8, OLD, LAST), "cat": state(8, OLD)}
    assert leader_for(LAST, replicas, {"bob"}) == "bob"
    assert leader_for(LAST, replicas | {"cat": state(9, LAST)}, {"bob"}) is None


def test_an_unable_replica_leads_while_the_able_ones_lack_the_last_block() -> None:
    assert leader_for(LAST, {"bob": state(8, OLD), "cat": state(9, LAST)}, {"bob"}) == "cat"


def test_a_replica_that_reaches_no_other_does_not_lead() -> None:
    replicas = dict.fromkeys(GROUP.replicas, state(9, LAST))
    found = leader_for(LAST, replicas, are_linked=lambda *pair: pair.count("ann") != 1)
    assert found == "bob"

"""Which replica leads a shard next."""

from __future__ import annotations

from quarkparsec.root.failover.shard_failover import is_close, misplaced, next_leader
from quarkparsec.root.topology import ShardGroup
from quarkparsec.types import Epoch, Hash32
from quarkparsec.wire.replication import ReplicaState

GROUP = ShardGroup(1, "ann", ("ann", "bob", "cat"))
OLD, LAST, OTHER = (Hash32(bytes((number,)) * 32) for number in range(3))


def state(epoch: int, *blocks: Hash32, shard_count: int = 4) -> ReplicaState:
    return ReplicaState(Epoch(epoch), shard_count, blocks)


def test_only_a_replica_with_the_last_block_can_lead() -> None:
    replicas = {"bob": state(9, OLD), "cat": state(8, OLD, LAST)}
    assert next_leader(GROUP, LAST, replicas) == "cat"
    assert next_leader(GROUP, OTHER, replicas) is None
    assert next_leader(GROUP, LAST, {}) is None


def test_the_replica_that_has_applied_most_leads() -> None:
    assert next_leader(GROUP, LAST, {"bob": state(8, LAST), "cat": state(9, LAST)}) == "cat"
    assert next_leader(GROUP, LAST, {"cat": state(9, LAST), "bob": state(9, LAST)}) == "bob"


def test_a_replica_that_has_divided_leads_rather_than_one_that_has_not() -> None:
    replicas = {"bob": state(8, LAST), "cat": state(8, LAST, shard_count=8)}
    assert next_leader(GROUP, LAST, replicas) == "cat"


def test_the_present_leader_stays_unless_another_replica_is_ahead() -> None:
    assert next_leader(GROUP, LAST, {"ann": state(9, LAST), "bob": state(9, LAST)}) is None
    assert next_leader(GROUP, LAST, {"ann": state(8, OLD, LAST), "bob": state(9, LAST)}) == "bob"


def test_a_leader_that_does_not_join_for_long_gives_way_to_an_equal_replica() -> None:
    equal = {"ann": state(9, LAST), "bob": state(9, LAST)}
    assert next_leader(GROUP, LAST, equal, is_stuck=True) == "bob"
    assert next_leader(GROUP, LAST, {"ann": state(9, LAST)}, is_stuck=True) is None


def test_a_shard_is_not_held_for_a_replica_that_lacks_much() -> None:
    assert is_close(state(8, OLD), Epoch(9))
    assert not is_close(state(3, OLD), Epoch(9))
    assert not is_close(None, Epoch(9))


def test_the_first_replica_leads_again_once_it_is_connected() -> None:
    groups = [GROUP, GROUP.led_by("cat")]
    assert misplaced(groups[1:], {"bob", "cat"}) is None
    assert misplaced(groups, {"ann", "bob", "cat"}) == (1, "ann")
    assert misplaced([GROUP], {"ann", "bob"}) is None


def test_a_leader_without_room_gives_way_and_an_able_one_stays() -> None:
    assert misplaced([GROUP], {"bob", "cat"}) == (0, "bob")
    assert misplaced([GROUP.led_by("cat")], {"bob"}) == (0, "bob")
    assert misplaced([GROUP.led_by("cat")], {"bob", "cat"}) is None
    assert misplaced([GROUP], set()) is None


def test_only_a_leader_that_is_unable_is_replaced_before_it_is_calm() -> None:
    groups = [GROUP.led_by("cat")]
    assert misplaced(groups, {"ann", "bob", "cat"}, is_calm=False) is None
    assert misplaced(groups, {"ann", "bob"}, is_calm=False) == (0, "ann")

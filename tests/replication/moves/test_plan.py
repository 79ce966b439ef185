"""Drains keep the replicas of a shard on different hosts."""

import pytest

from quarkparsec.errors import Rejected
from quarkparsec.replication.moves.plan import Fleet, next_of_drain
from quarkparsec.root.topology import Move
from tests.replication.moves.topologies import on_hosts, placed


def without(topology, *away):
    return Fleet(topology, frozenset(each.name for each in topology.slaves) - set(away))


def test_a_drained_slave_gives_its_replica_to_its_own_host_or_waits_for_it():
    topology = placed(on_hosts(2, 1, 2), ("a0", "b0", "c0"))
    assert next_of_drain(without(topology), "c0") == Move(0, "c1", instead_of="c0")
    with pytest.raises(Rejected, match="start c1, or add a slave on another host"):
        next_of_drain(without(topology, "c1"), "c0")


def test_the_slaves_of_a_lost_host_are_drained_without_waiting_for_each_other():
    topology = placed(on_hosts(2, 1, 2), ("a0", "b0", "c0"))
    assert next_of_drain(without(topology, "c0", "c1"), "c0").slave == "a1"


def test_a_host_that_leaves_gets_nothing_of_its_own_slaves():
    topology = placed(on_hosts(1, 1, 2, 1), ("a0", "b0", "c0"))
    assert next_of_drain(without(topology), "c0").slave == "c1"
    assert next_of_drain(without(topology), "c0", host_leaves=True).slave == "d0"


def test_a_drained_replica_goes_to_a_zone_that_has_none_but_does_not_wait_for_one():
    topology = placed(on_hosts(1, 1, 1, 1, 1, zones="xyzxz"), ("a0", "b0", "c0"))
    assert next_of_drain(without(topology), "c0").slave == "e0"
    assert next_of_drain(without(topology, "e0"), "c0").slave == "d0"

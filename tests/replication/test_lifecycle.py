"""What a slave does with a replica after each failure, and with the new half of a split."""

import pytest

from quarkparsec.errors import Corrupt, Incompatible, Outdated, PrunedHistory, Unavailable
from quarkparsec.primitives.effects import Tick
from quarkparsec.replication.lifecycle import (
    REPLICA_RETRY_MS,
    CloseReplica,
    CopyDatabase,
    DeleteDatabase,
    Done,
    Failed,
    HalfMade,
    Lifecycle,
    OpenReplica,
    ReplayBlocks,
    Task,
)
from quarkparsec.replication.secondary import FellBehind
from quarkparsec.root.topology import SlavePlace, first_topology
from quarkparsec.wire.health import ReplicaStage

TOPOLOGY = first_topology(tuple(SlavePlace(it, it, 1) for it in ("ann", "bob", "cat")), 1, 3)


class Slave:
    """A slave whose replica of shard 0 runs."""

    def __init__(self, name="bob"):
        self.databases, self.count, self.now_ms = {0: 1}, 1, 0
        self.stored, self.identity, self.location = self.databases.keys, self.databases.get, str
        self.lifecycle = Lifecycle(name, self, 1)
        assert self.tasks(TOPOLOGY, Done(0)) == [OpenReplica]

    def shard_count(self, _):
        return self.count

    def has_room(self):
        return True

    def tasks(self, *events, after_ms=0):
        self.now_ms += after_ms
        effects = [it for event in events for it in self.lifecycle.step(self.now_ms, event)]
        return [type(each) for each in effects if isinstance(each, Task)]


@pytest.mark.parametrize(
    ("error", "then"),
    [(Outdated, OpenReplica), (PrunedHistory, OpenReplica), (Corrupt, CopyDatabase)],
)
def test_after_a_copy_has_failed_only_a_sound_database_is_opened_again(error, then):
    slave = Slave()
    assert slave.tasks(FellBehind(0), Done(0)) == [CloseReplica, ReplayBlocks]
    assert slave.tasks(Failed(0, error("blocks don't help"))) == [CopyDatabase]
    assert slave.tasks(Failed(0, Unavailable("the leader is away")), Tick()) == []
    assert slave.tasks(Tick(), after_ms=REPLICA_RETRY_MS) == [then]


def test_a_database_of_another_release_stays_until_it_is_taken_away():
    slave = Slave()
    assert slave.tasks(Failed(0, Incompatible("format 99")), Done(0)) == [CloseReplica]
    assert slave.tasks(Tick(), after_ms=10**9) == []
    assert slave.lifecycle.status(0) == (ReplicaStage.STOPPED, "format 99")
    slave.databases.clear()
    assert slave.tasks(Tick()) == [CopyDatabase]


@pytest.mark.parametrize(("found", "then"), [(None, CopyDatabase), (2, OpenReplica)])
def test_a_replica_whose_folder_is_gone_or_another_one_is_closed(found, then):
    slave = Slave()
    slave.databases[0] = found
    assert slave.tasks(Tick(), Done(0)) == [CloseReplica, then]


def test_a_database_is_deleted_only_once_it_is_closed():
    slave, led = Slave(), TOPOLOGY.led(0, "cat")
    assert slave.tasks(led, led.alone(0), Tick()) == [CloseReplica]
    assert slave.tasks(Done(0)) == [DeleteDatabase]


def test_a_new_half_is_not_copied_while_its_old_half_gets_another_leader():
    slave, split = Slave(), TOPOLOGY.divided()
    events = split, split.led(0, "cat"), Tick(), Done(0), Tick(), Done(0), Tick()
    assert slave.tasks(*events) == [CloseReplica, OpenReplica]
    slave.databases[1] = 2
    assert slave.tasks(HalfMade(1)) == [OpenReplica]


def test_the_copy_of_a_new_half_ends_when_the_split_makes_it_after_all():
    slave = Slave()
    assert slave.tasks(FellBehind(0), TOPOLOGY.divided()) == [CloseReplica, CopyDatabase]
    slave.databases[1] = 2
    assert slave.tasks(Tick(), Done(1)) == [CloseReplica, OpenReplica]


def test_a_new_half_leads_once_the_old_half_has_passed_on_its_transactions():
    slave = Slave("ann")
    slave.databases[1] = 2
    assert slave.tasks(HalfMade(1), TOPOLOGY.divided(), Tick()) == []
    slave.count = 2
    assert slave.tasks(HalfMade(1)) == [OpenReplica]

"""No message to a shard overtakes the topology, in the real master and slaves. A larger quorum relies on that."""

import asyncio

import pytest

from cluster.bus.connection import Connection
from cluster.disk.topology_file import TOPOLOGY_FILE, load_topology
from cluster.master.leading import Master
from cluster.slave.process import Slave
from cluster.slave.topology_gate import TopologyGate
from quarkparsec.replication.placement.autopilot import Autopilot
from quarkparsec.root.topology import Move, Topology
from quarkparsec.wire.epoch import FromMaster
from quarkparsec.wire.root_queries import TopologyChanged
from tests.cluster.moving_cluster import running, until
from tests.cluster.one_loop import ALICE, BOB, admit, make_identity, transfer
from tests.cluster.steady_loop import run_steadily

pytestmark = pytest.mark.slow

SHARD = 2
"""Alice and Bob live there."""
LATE = "a message overtakes a new topology"
NOT_FIRST = "a message overtakes a connection's first topology"
UNSAVED = "a slave reads on before it has saved the topology"


def watch_master(patch, faults):
    """Note a fault whenever the master addresses the shard on a connection that lacks its present topology."""
    start, notify, masters, sent = Master.start, Connection.notify, [], {}

    def watched(connection, message):
        if isinstance(message, TopologyChanged):
            sent[connection] = Topology.decode(message.topology)
        elif isinstance(message, FromMaster) and message.shard_id == SHARD:
            if connection not in sent:
                faults.add(NOT_FIRST)
            elif sent[connection] != masters[0].machine.topology:
                faults.add(LATE)
        notify(connection, message)

    patch.setattr(Master, "start", lambda master: (masters.append(master), start(master)))
    patch.setattr(Connection, "notify", watched)


def watch_slaves(patch, faults, folder):
    """Note a fault whenever a slave acts on an order while its file lacks the topology that came before."""
    notice, step, latest, preceding = Slave.notice, Slave._step, {}, {}

    def watched_notice(slave, connection, message):
        if isinstance(message, TopologyChanged):
            latest[slave] = Topology.decode(message.topology)
        preceding[id(message)] = latest.get(slave)
        notice(slave, connection, message)

    def watched_step(slave, message):
        if isinstance(message, FromMaster) and (sent := preceding[id(message)]):
            saved = load_topology(folder / slave._name / TOPOLOGY_FILE)
            if saved != sent or slave.registry.version != sent.version:
                faults.add(UNSAVED)
        step(slave, message)

    patch.setattr(Slave, "notice", watched_notice)
    patch.setattr(Slave, "_step", watched_step)


def faults_of_growth(patch, folder, plant=lambda _: None):
    """Give the shard a second replica, commit a block with both, and return the faults that were seen."""
    faults = set()
    watch_master(patch, faults)
    watch_slaves(patch, faults, folder)
    plant(patch)
    patch.setattr(Autopilot, "_resize", lambda *_: None)  # the configuration has one replica

    async def scene():
        async with running(make_identity(folder, min_epoch_ms=20)) as cluster:
            machine = cluster.master.machine
            cluster.master.moves.begin(Move(SHARD, "slave-1", is_more=True))
            await until(lambda: len(machine.topology.groups[SHARD].replicas) == 2)
            await until(lambda: machine.shards[SHARD].joined)
            await admit(cluster.admission, transfer(ALICE, BOB))
            await until(lambda: machine.head.summaries[SHARD].shard_header().number)

    run_steadily(scene())
    return faults


def defer(patch, owner, name, applies=lambda _: True):
    """Put a method off until the event loop's next turn, if `applies` accepts its argument."""
    method = getattr(owner, name)

    def deferred(instance, argument):
        if applies(argument):
            asyncio.get_running_loop().call_soon(method, instance, argument)
        else:
            method(instance, argument)

    patch.setattr(owner, name, deferred)


def the_master_sends_a_change_late(patch):
    defer(patch, Master, "_publish_topology")


def the_master_sends_every_topology_late(patch):
    defer(patch, Connection, "notify", lambda message: isinstance(message, TopologyChanged))


def the_slave_stores_the_topology_late(patch):
    patch.setattr(TopologyGate, "in_order", lambda _, handle_message: handle_message())


PLANTED = {
    the_master_sends_a_change_late: {LATE},
    the_master_sends_every_topology_late: {LATE, NOT_FIRST},
    the_slave_stores_the_topology_late: {UNSAVED},
}


def test_a_topology_is_sent_and_stored_before_any_later_message(monkeypatch, tmp_path):
    assert faults_of_growth(monkeypatch, tmp_path) == set()


@pytest.mark.parametrize("plant", PLANTED)
def test_a_planted_delay_is_found(monkeypatch, tmp_path, plant):
    assert faults_of_growth(monkeypatch, tmp_path, plant) == PLANTED[plant]

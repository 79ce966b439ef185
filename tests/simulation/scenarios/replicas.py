"""Scenarios of three masters and three replicas. At first, slave n leads shard n."""

from unittest.mock import patch

from quarkparsec.chain.rules import RuleChange
from quarkparsec.primitives.effects import Tick
from quarkparsec.replication import stream
from quarkparsec.replication.leader import SecondaryReported
from quarkparsec.replication.secondary import FellBehind
from quarkparsec.shard.states import Idle
from quarkparsec.wire.epoch import Commit, Sealed
from quarkparsec.wire.replication import FromLeader, Write
from tests.serializability.violation import require
from tests.simulation.replicas.etcd import EtcdWrite
from tests.simulation.scenarios.scene import ReplicatedScene, scenario
from tests.simulation.scenery import GAS_LIMIT


def _commit_a_payment(scene, shard=0):
    scene.until_receipt(scene.pay(scene.user(shard), scene.user(shard, 1)))


def _replace_the_leader(scene):
    """Kill the leader of shard 0, and start it again when another replica leads."""
    former = scene.shards[0]
    scene.kill(former.slave)
    scene.until(lambda: scene.shards[0] is not former and scene.shards[0].leads, "a new leader")
    scene.wait(60)
    for each in scene.replicas_of(0):  # the secondary reports now, not after the next promotion
        each.step(Tick())
    scene.until_in(scene.shards[0], Idle)
    scene.restart(former.slave)


@scenario(shards=1, stage=ReplicatedScene)
def a_standby_takes_over(scene):
    _commit_a_payment(scene)
    former = scene.master
    scene.kill(former)
    scene.until(lambda: scene.master is not former, "a new master")
    scene.restart(former)
    scene.restart(scene.shards[0].slave)
    _commit_a_payment(scene)


@scenario(shards=1, stage=ReplicatedScene)
def a_write_reaches_etcd_after_its_masters_lease_has_ended(scene):
    write = scene.hold(EtcdWrite)
    scene.pay(scene.user(0), scene.user(0, 1))
    write.until_caught()
    scene.is_etcd_down = True
    scene.wait(3_000)
    write.release()
    scene.is_etcd_down = False


@scenario(shards=1, stage=ReplicatedScene)
def the_request_that_began_the_log_comes_again(scene):
    _commit_a_payment(scene)
    scene.settle()
    scene.repeat(EtcdWrite, begins_log=True)
    scene.wait(5_000)


@scenario(shards=1, stage=ReplicatedScene)
def both_secondaries_are_slow(scene):
    writes = scene.hold(Write)
    payment = scene.pay(scene.user(0), scene.user(0, 1))
    writes.until_caught(2)
    scene.wait(200)
    writes.release()
    assert payment.hash not in scene.checker.committed


@scenario(shards=1, stage=ReplicatedScene)
def the_leader_dies_while_a_secondary_lacks_the_last_block(scene):
    writes = scene.hold(FromLeader, scene.slaves["slave-1"].replica(0))
    commit = scene.hold(Commit)
    scene.pay(scene.user(0), scene.user(0, 1))
    commit.until_caught().drop()
    writes.until_caught().drop()
    _replace_the_leader(scene)


@scenario(shards=1, stage=ReplicatedScene)
def an_old_topology_comes_after_a_new_one(scene):
    slave = scene.slaves["slave-2"]
    old = slave.topology
    _replace_the_leader(scene)
    scene.until(lambda: slave.topology != old, "the new topology")
    slave.learn(old)
    _commit_a_payment(scene)


@scenario(shards=1, stage=ReplicatedScene)
def a_secondary_restarts_with_a_sealed_block(scene):
    commit = scene.hold(Commit)
    scene.pay(scene.user(0), scene.user(0, 1))
    commit.until_caught()
    scene.wait(50)
    scene.restart(scene.slaves["slave-1"])
    scene.wait(1_000)
    commit.release()


@scenario(shards=1, stage=ReplicatedScene)
def the_leader_of_a_shard_without_blocks_loses_its_disk(scene):
    """The leader begins again with the genesis file, and seals another block. Only then, it hears from a secondary
    that has as many writes from its last start, and among them the block that was lost."""
    leader, lacking = scene.shards[0], scene.slaves["slave-1"].replica(0)
    sealed_record = {"kind": Write, "at": lacking, "number": 2}
    write, sealed = scene.hold(**sealed_record), scene.hold(Sealed)
    payment = scene.pay(scene.user(0), scene.user(0, 1))
    sealed.until_caught().drop()
    write.drop()
    lacking.disk.lose_unsynced()
    scene.restart(lacking.slave)
    scene.kill(leader.slave)
    leader.slave.lose_disk()
    write, reports = scene.hold(**sealed_record), scene.hold(SecondaryReported, slave="slave-2")
    scene.restart(leader.slave)
    scene.until_in(leader, Idle)
    scene.admit(payment)
    scene.pay(scene.user(0, 1), scene.user(0))
    write.until_caught()
    reports.until_caught().release()
    scene.wait(100)
    write.release()


@scenario(shards=1, splits=1, stage=ReplicatedScene)
def a_secondary_catches_up_by_blocks_while_garbage_is_deleted(scene):
    for _ in range(12):
        _commit_a_payment(scene)
    scene.split()
    scene.settle()
    scene.kill(scene.slaves["slave-2"])
    scene.restart(scene.shards[1].slave)  # it joins with a commit that has no block
    _commit_a_payment(scene, shard=1)
    scene.wait(50)
    for slave in scene.slaves.values():  # so that the leader no longer has its last writes
        scene.restart(slave)
    scene.until_seen(FellBehind)


@scenario(shards=1, stage=ReplicatedScene)
def master_and_leader_fail_between_the_record_of_a_change_and_its_block(scene):
    change = RuleChange(4, gas_limit=2 * GAS_LIMIT)
    scene.master.do(lambda machine: machine.change_rules(scene.now_ms, change))
    scene.until(lambda: scene.checker.roots[-1].upcoming, "the record")
    scene.master.paused_until_ms = scene.now_ms + 5_000
    scene.until(lambda: scene.depositions, "the end of the paused master")
    scene.settle()
    _replace_the_leader(scene)
    assert scene.checker.roots[-1].upcoming
    while len(scene.checker.roots) <= change.block:
        _commit_a_payment(scene)
    assert scene.checker.roots[-1].rules.gas_limit == change.gas_limit


@scenario(shards=1, stage=ReplicatedScene)
def a_secondary_that_has_missed_more_than_its_leader_keeps_counts_again(scene):
    leader = scene.shards[0]
    _commit_a_payment(scene)
    scene.settle()
    with patch.object(stream, "KEPT_WRITES_MAX", 4):
        scene.kill(scene.slaves["slave-2"])
        for _ in range(4):
            _commit_a_payment(scene)
        scene.restart(scene.slaves["slave-2"])
        scene.until_seen(FellBehind)
    machine = leader.machine
    scene.wait(1_000)
    scene.kill(scene.slaves["slave-1"])
    _commit_a_payment(scene)
    assert leader.machine is machine, "the leader has given up for lack of a majority"
    scene.restart(scene.slaves["slave-1"])


@scenario(shards=2, splits=1, stage=ReplicatedScene)
def a_slave_dies_in_a_split_while_databases_take_seconds_to_open(scene):
    with patch.object(
        scene, "task_ms", lambda replica: 1_500 if replica.slave.opens(replica.shard_id) else 10
    ):
        scene.split()
        scene.until(lambda: len(scene.shards) == 4, "the split")
        scene.kill(scene.slaves["slave-1"])
        scene.wait(20_000)
    require(scene.promotions <= 2, "a healthy leader is replaced")
    assert not scene.master.machine.shards.away
    scene.restart(scene.slaves["slave-1"])

"""A call that keeps crashing a slave is banned, however it gets there. Disks and secondaries get no call banned."""

import asyncio
import errno

import pytest

from cluster.slave import journal_file
from cluster.slave.crash_file import CRASH_FILE
from quarkparsec.crypto.keccak import keccak
from quarkparsec.replication.txpools.crash_guard import BANNED, CRASHES_MAX
from quarkparsec.wire.lanes import LaneMessages, Submit, Submitted
from quarkparsec.wire.session import Peer, Role
from tests.cluster.moving_cluster import until
from tests.cluster.slave.pool_scene import (
    CALL,
    FIRST,
    LATER,
    SHARD,
    copies,
    played,
    start_as_leader,
    with_replica,
)

pytestmark = pytest.mark.slow


async def crash_leader(scene, times):
    for _ in range(times):
        assert CALL in scene.pool()
        await scene.saved(CALL)
        scene.crash()
        await start_as_leader(scene)


@played()
async def test_a_call_that_may_crash_its_process_is_not_loaded_for_ever(scene):
    await scene.send(FIRST, CALL)
    for _ in range(CRASHES_MAX):  # orderly stops don't count
        scene.stop()
        await scene.start()
    await crash_leader(scene, CRASHES_MAX)
    assert scene.pool() == {FIRST}
    assert f"crashed {CRASHES_MAX} times in a row" in scene.log.text


@played()
async def test_a_call_is_banned_that_kills_before_the_journal_has_it(scene):
    scene.patch.setattr(journal_file, "write_file", lambda *_: None)
    for _ in range(CRASHES_MAX):
        assert await scene.send(CALL) == [""]
        scene.crash()
        await scene.start()
    scene.stop()
    await scene.start()
    assert await scene.send(FIRST, CALL, FIRST) == ["", BANNED, "already known"]


@played()
async def test_a_replica_does_not_bring_back_a_call_that_may_crash_its_leader(scene):
    await with_replica(scene)
    await scene.send(CALL)
    await crash_leader(scene, CRASHES_MAX)
    await until(lambda: copies(scene) == {LATER})
    assert scene.pool() == {LATER}


@played()
async def test_the_crashes_of_a_secondary_get_no_call_banned(scene):
    await with_replica(scene)
    await scene.send(CALL)
    for _ in range(CRASHES_MAX + 1):
        scene.crash("slave-1")
        await scene.start("slave-1")
        await until(lambda: copies(scene) == {LATER, CALL})
    assert await scene.send(CALL) == ["already known"]


@played()
async def test_a_call_that_crashes_the_slave_of_another_shard_leaves_its_pool(scene):
    await scene.send(FIRST, CALL)
    submit = Submit(0, (Submitted(CALL, bytes(20), 100_000, 0, ()),))
    messages = [LaneMessages(SHARD, 1, None, 2, items) for items in ((submit,), ())]
    for _ in range(CRASHES_MAX):
        slave, delivered = await scene.start("slave-1"), asyncio.Queue()
        scene.patch.setattr(slave, "_step", delivered.put_nowait)
        for message in messages:
            slave.lanes.take(Peer(Role.SLAVE, "slave-0"), message)
        assert [await delivered.get(), await delivered.get()] == messages
        scene.crash("slave-1")
    await scene.start("slave-1")
    await until(lambda: scene.pool() == {FIRST})
    assert scene.shard().pool.refusals.find(keccak(CALL)).reason == BANNED


@played()
async def test_an_end_after_an_error_of_the_disk_is_no_crash(scene):
    await scene.send(CALL)
    await crash_leader(scene, CRASHES_MAX - 1)
    scene.shard().driver.fail(OSError(errno.EIO, "Input/output error"))
    await until(lambda: not scene.journal.with_name(CRASH_FILE).exists())
    scene.crash()
    await start_as_leader(scene)
    assert scene.pool() == {CALL}


@played()
async def test_a_disk_that_refuses_the_record_takes_the_blame(scene):
    await scene.send(CALL)
    await crash_leader(scene, CRASHES_MAX - 1)
    scene.journal.with_name(f"{CRASH_FILE}.0.new").mkdir()
    await crash_leader(scene, 2)
    assert scene.pool() == {CALL}


@played()
async def test_a_leader_that_never_gets_as_far_as_its_pool_bans_its_saved_calls(scene):
    await with_replica(scene)
    await scene.send(CALL)
    await scene.saved(CALL)
    for _ in range(CRASHES_MAX):
        scene.crash()
        guard = (await scene.start()).registry.pools.guard
        await until(lambda guard=guard: guard.recorded == guard.version)
        assert scene.pool() == set()
    assert guard.banned == [keccak(CALL)]

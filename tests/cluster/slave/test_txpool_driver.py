"""What a pool has accepted outlives it: a restart, a crash, a failure, another leader."""

import asyncio
import errno
import threading
from contextlib import ExitStack
from unittest.mock import AsyncMock

import pytest

from cluster.runtime import driver
from cluster.slave import journal_file, replicas, txpool_driver
from cluster.slave.journal_file import JOURNAL_FILE
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.errors import DiskFull, Elsewhere, InvariantBroken, Rejected, Unavailable
from quarkparsec.operator_limits import DEFAULT_LIMITS
from quarkparsec.replication.txpools.crash_guard import BANNED
from quarkparsec.shard import failure
from quarkparsec.shard.queries.accounts import ReadAccount, ReadPendingNonce
from quarkparsec.shard.queries.pool import ReadPoolSize, ReadWaiting
from quarkparsec.shard.queries.table import encode_query, read_response
from quarkparsec.wire.operations import Cleared, ClearPools
from quarkparsec.wire.queries import Admit, FindTransaction, QueryRequest, Submission
from quarkparsec.wire.replication import AwaitCollected
from tests.cluster.moving_cluster import until
from tests.cluster.one_loop import ALICE
from tests.cluster.slave.first_slave import GATEWAY
from tests.cluster.slave.pool_scene import (
    CALL,
    FIRST,
    LATER,
    SHARD,
    copies,
    payment,
    played,
    start_as_leader,
    with_replica,
)
from tests.patience import PATIENCE_S


@pytest.mark.slow
@played()
async def test_a_long_queue_returns_although_its_first_transaction_came_last(scene):
    raws = [payment(each) for each in range(DEFAULT_LIMITS.account_queued + 10)]
    dearer = payment(0, tip=2 * 10**9, fee_cap=2 * 10**11)
    assert not any(await scene.send(*raws, dearer))
    scene.stop()
    await (await scene.start()).registry.pools.complete(scene.shard())
    assert scene.pool() == {dearer, *raws[1:]}


@played()
async def test_a_crash_keeps_what_has_waited_but_not_what_was_replaced(scene):
    await scene.send(FIRST, LATER)
    await scene.saved(LATER)
    await scene.send(dearer := payment(0, tip=2 * 10**9, fee_cap=2 * 10**11))
    await scene.saved(dearer)
    scene.shard().machine.pool.drop(keccak(LATER))
    await until(lambda: scene.journal.read_bytes().count(keccak(LATER)) == 2)
    scene.crash()
    await scene.start()
    assert scene.pool() == {dearer}


@played(base_fee="0x0")
async def test_a_cancellation_at_the_same_price_cannot_be_undone_after_a_restart(scene):
    regretted, cancelling = (payment(0, tip=0, fee_cap=0, value=each) for each in (1, 0))
    assert await scene.send(regretted, cancelling) == ["", ""]
    scene.stop()
    await scene.start()
    assert "it has been replaced itself" in (await scene.send(regretted))[0]
    assert scene.pool() == {cancelling}


@played()
async def test_a_returning_transaction_is_judged_once_the_shard_has_its_last_block(scene):
    await scene.send(FIRST, CALL)
    scene.stop()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("quarkparsec.shard.shard_chain.ShardState.account", lambda *_: None)
        await scene.start()
        assert scene.pool() == set()
    await until(lambda: scene.pool() == {FIRST, CALL})
    scene.stop()
    scene.patch.setattr("quarkparsec.shard.shard_chain.ShardState.account", lambda *_: None)
    await scene.start()
    machine = scene.shard().machine
    scene.shard().has_joined = True
    await until(lambda: not scene.journal.exists())
    assert "insufficient funds" in machine.pool.refusals.find(keccak(FIRST)).reason


@played()
async def test_a_damaged_journal_is_warned_of_and_replaced(scene):
    await scene.send(FIRST)
    await scene.saved(FIRST)
    await scene.send(LATER)
    await scene.saved(LATER)
    torn = scene.journal.read_bytes()[:-5]
    scene.stop()
    scene.journal.write_bytes(torn)
    (draft := scene.journal.with_name(f"{JOURNAL_FILE}.77.new")).touch()
    await scene.start()
    assert "is damaged or incomplete, and only 1 transactions" in scene.log.text
    assert (scene.pool(), draft.exists()) == ({FIRST}, False)
    scene.log.clear()
    scene.stop()
    await scene.start()
    assert (scene.pool(), scene.log.text) == ({FIRST}, "")


@played()
async def test_a_full_disk_is_warned_of_once_and_the_journal_recovers(scene):
    await scene.send(FIRST)
    await scene.saved(FIRST)
    failures = []

    def fail(path, _):
        failures.append(path.write_bytes(path.read_bytes() + b"torn"))
        raise OSError(errno.ENOSPC, "No space left on device")

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(journal_file, "append_file", fail)
        patch.setattr(journal_file, "write_file", fail)
        assert await scene.send(LATER) == [""]
        await until(lambda: len(failures) > 2)
    await scene.saved(LATER)
    scene.crash()
    await scene.start()
    assert scene.pool() == {FIRST, LATER}
    assert ["No space left" in each.message for each in scene.log.records] == [True]


@played()
async def test_a_failed_shard_keeps_its_pool_unless_a_bug_repeats(scene):
    scene.patch.setattr(replicas, "DISK_CHECK_MS", 10)
    scene.patch.setattr(failure, "SHARD_RESTART_DELAY_MS", 1)
    await scene.send(FIRST)
    pools = []
    for error in (DiskFull("full"), InvariantBroken("a"), DiskFull("full"), InvariantBroken("b")):
        (before := scene.shard()).driver.fail(error)
        await until(lambda: scene.shard() not in (None, before))
        await asyncio.sleep(0)
        pools.append(scene.pool())
    assert pools == [{FIRST}, {FIRST}, {FIRST}, set()]
    assert await scene.send(FIRST) == [BANNED]


@played()
async def test_a_former_leader_keeps_the_pool_until_the_new_one_has_saved_it(scene):
    await scene.send(FIRST, LATER)
    scene.follow(scene.moved())
    await scene.slaves["slave-0"].registry.all_retired()
    scene.stop()
    journal = (await scene.start("slave-1")).registry.pools._journal
    with pytest.MonkeyPatch.context() as full_disk:
        full_disk.setattr(journal, "save", AsyncMock(return_value=False))
        former = (await scene.start()).registry.pools
        await until(lambda: journal.save.await_count > 2 or not any(former.machine.store))
        assert len(list(former.machine.store)) == 2
        assert LATER in scene.journal.read_bytes()
    await until(lambda: not scene.journal.exists())
    assert LATER in (scene.identity.folder / "slave-1" / JOURNAL_FILE).read_bytes()
    assert scene.pool("slave-1") == {FIRST, LATER}


@played()
async def test_a_slave_that_returns_late_brings_nothing_that_would_have_expired(scene):
    await scene.send(LATER)
    scene.stop()
    stopped_ms = driver.now_ms()
    later_ms = driver.clock_ahead_ms() + DEFAULT_LIMITS.pool_lifetime_ms + 1_000
    scene.patch.setattr(journal_file, "clock_ahead_ms", lambda: later_ms)
    await scene.start()
    (item,) = scene.shard().machine.pool
    assert item.arrived_ms >= stopped_ms  # as far as it knows, the chain has stood still
    await scene.start("slave-1")
    scene.follow(scene.moved())
    await until(lambda: not scene.journal.exists() and scene.shard("slave-1"))
    assert scene.pool("slave-1") == set()


@played()
async def test_a_slave_may_be_removed_only_once_its_transactions_are_collected(scene):
    await scene.send(LATER)
    scene.follow(scene.moved())
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(txpool_driver, "CATCH_UP_TIMEOUT_MS", 20)
        with pytest.raises(Rejected, match="slave-0 has pending transactions"):
            await scene.slaves["slave-0"].handle(GATEWAY, AwaitCollected())
    await scene.start("slave-1")
    await scene.slaves["slave-0"].handle(GATEWAY, AwaitCollected())
    await until(lambda: scene.pool("slave-1") == {LATER})


@played()
async def test_a_shard_that_gets_a_second_replica_keeps_and_copies_its_transactions(scene):
    await scene.send(FIRST)
    await with_replica(scene)
    assert scene.pool() == copies(scene) == {FIRST, LATER}


@played()
async def test_no_lifetime_ends_while_all_replicas_are_stopped(scene):
    await with_replica(scene)
    scene.stop()
    scene.stop("slave-1")
    later_ms = driver.clock_ahead_ms() + 2 * DEFAULT_LIMITS.pool_lifetime_ms
    scene.patch.setattr(journal_file, "clock_ahead_ms", lambda: later_ms)
    await scene.start("slave-1")
    await start_as_leader(scene)
    assert scene.pool() == {LATER}


def hold_requests(slave):
    """A slave's requests to others wait for the event that is returned."""
    request, arrives = slave.lanes.request, asyncio.Event()

    async def slowly(other, message):
        await arrives.wait()
        return await request(other, message)

    slave.lanes.request = slowly
    return arrives


@played()
async def test_neither_a_verdict_nor_a_pending_nonce_comes_before_the_second_copy(scene):
    await with_replica(scene)
    arrives = hold_requests(scene.slaves["slave-0"])
    first, again = (asyncio.create_task(scene.send(FIRST)) for _ in range(2))
    await until(lambda: FIRST in scene.pool())
    nonce = read(scene, ReadPendingNonce(recipient_of(ALICE)), "slave-0")
    early, _ = await asyncio.wait((first, again, nonce), timeout=0.1)
    assert not early
    arrives.set()
    assert (await first, await again, await nonce) == ([""], ["already known"], 1)


@played()
async def test_a_transaction_without_a_second_copy_gets_no_verdict(scene):
    await with_replica(scene)
    scene.stop("slave-1")
    scene.patch.setattr(txpool_driver, "CATCH_UP_TIMEOUT_MS", 50)
    assert await scene.send(FIRST) == [None]


@played()
async def test_a_pool_that_waits_for_its_replicas_takes_nothing_but_lets_other_shards_answer(
    scene,
):
    await with_replica(scene)
    scene.stop("slave-1")
    scene.stop()
    slave = await scene.start()
    scene.patch.setattr(txpool_driver, "CATCH_UP_TIMEOUT_MS", 50)
    both = [Submission(each, FIRST, recipient_of(ALICE), 0, False) for each in (SHARD, 0)]
    answer = await slave.handle(GATEWAY, Admit(4, both))
    assert (answer.verdicts[0], scene.pool()) == (None, set())
    assert "is in another shard" in answer.verdicts[1]
    assert "shard 2 is waiting for its other replicas" in answer.hindrance


@played()
async def test_a_replica_that_is_not_open_refers_a_read_of_the_pool_to_the_leader(scene):
    await with_replica(scene)
    scene.patch.setattr(scene.slaves["slave-1"].registry.replicas, "shard", lambda _: None)
    with pytest.raises(Elsewhere):
        await read(scene, ReadPoolSize(SHARD))


def read(scene, query, name="slave-1"):
    """Ask a slave as its port does: at once if that is possible."""

    async def ask(slave, asked):
        answer = slave.answer_at_once(GATEWAY, asked) or await slave.handle(GATEWAY, asked)
        return read_response(query, answer.value)

    asked = QueryRequest(SHARD, 4, encode_query(query))
    return asyncio.create_task(ask(scene.slaves[name], asked))


@played()
async def test_a_new_leader_shows_its_pool_only_once_it_has_collected_it(scene):
    await scene.send(FIRST)
    new = await scene.start("slave-1")
    arrives = hold_requests(new)
    new.follow(scene.moved())  # the former leader hears of it only from the new one
    await until(lambda: scene.shard("slave-1"))
    scene.patch.setattr(scene.shard("slave-1"), "caught_up", AsyncMock())  # there is no master
    alice = recipient_of(ALICE)
    nonce, size = read(scene, ReadPendingNonce(alice)), read(scene, ReadPoolSize(SHARD))
    content = read(scene, ReadWaiting(SHARD, None, 2**20))
    search = FindTransaction(keccak(FIRST), 0, likely=(SHARD,))
    finding = asyncio.create_task(new.handle(GATEWAY, search))
    assert await read(scene, ReadAccount(alice, 0))  # other reads don't wait
    early, _ = await asyncio.wait((nonce, size, content, finding), timeout=0.3)
    assert not early
    arrives.set()
    assert (await nonce, await size, len(await content)) == (1, (1, 0), 1)
    assert (await finding).found is not None


@played()
async def test_a_new_leader_does_not_wait_for_a_former_one_that_is_away(scene):
    await scene.start("slave-1")
    scene.stop()
    scene.follow(scene.moved())
    assert await read(scene, ReadPoolSize(SHARD)) == (0, 0)


@played()
async def test_what_an_operator_has_cleared_does_not_come_back_after_a_crash(scene):
    await scene.send(FIRST, LATER)
    await scene.saved(LATER)
    slave = scene.slaves["slave-0"]
    assert await slave.handle(GATEWAY, ClearPools(bytes(20))) == Cleared(0)
    assert await slave.handle(GATEWAY, ClearPools(recipient_of(ALICE))) == Cleared(2)
    await scene.send(CALL)
    await scene.saved(CALL)
    scene.crash()
    await scene.start()
    assert scene.pool() == {CALL}


@played()
async def test_a_pool_is_filled_in_steps_and_shown_only_after_the_last(scene):
    await scene.send(*map(payment, range(20)))
    scene.stop()
    scene.patch.setattr("quarkparsec.replication.txpools.replicator.FILL_STEPS_MAX", 2)
    scene.patch.setattr(txpool_driver, "SYNC_MS", 10**9)
    machine, sizes = (await scene.start()).registry.pools.machine, set()
    for _ in range(100):
        sizes.add(len(scene.pool()))
        assert len(scene.pool()) == 20 or not machine.is_complete(SHARD)
        await asyncio.sleep(0)
    assert sizes == set(range(0, 21, 2))
    assert machine.is_complete(SHARD)


@played()
async def test_a_hanging_journal_holds_nothing_up_and_is_written_again_afterwards(scene):
    scene.stop()
    scene.patch.setattr(journal_file, "JOURNAL_WAIT_MS", 20)
    slave, thaws, writes = await scene.start(), threading.Event(), []

    def hang(path, _):
        writes.append(path)
        thaws.wait(PATIENCE_S)
        raise OSError(errno.EIO, "Input/output error")

    with pytest.MonkeyPatch.context() as patch, ExitStack() as frozen:
        frozen.callback(thaws.set)
        patch.setattr(journal_file, "write_file", hang)
        await scene.send(FIRST)
        await until(lambda: writes)
        for raw in (LATER, CALL):
            assert await scene.send(raw) == [""]
            with pytest.raises(Unavailable, match="can't write its journal"):
                await slave.handle(GATEWAY, ClearPools(bytes(20)))
        assert (len(writes), scene.log.text) == (1, "")
    for raw in (FIRST, LATER, CALL):
        await scene.saved(raw)


@played()
async def test_a_journal_is_read_although_its_draft_cannot_be_deleted(scene):
    await scene.send(FIRST)
    scene.stop()
    scene.journal.with_name(f"{JOURNAL_FILE}.0.new").mkdir()
    await scene.start()
    assert scene.pool() == {FIRST}

"""Dormant shards and lingering epochs, with real sockets and databases."""

import asyncio

import pytest

from cluster.gateway.block_waits import BlockWaits
from cluster.gateway.transaction_search import TransactionSearch
from cluster.slave.shard_registry import ShardRegistry
from quarkparsec.root import schedule
from quarkparsec.shard.blocks.recent import RecentTransactions
from quarkparsec.shard.queries.accounts import ReadAccount
from tests.cluster.gateway.node_scenes import ENDLESS_MS, HOME, ask, send
from tests.cluster.moving_cluster import until
from tests.cluster.one_loop import ALICE, BOB, make_identity, running, transfer
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S
from tests.spies import spy

pytestmark = pytest.mark.slow

IDLE = 3
AT_IDLE = b"\x77" * 19 + bytes([IDLE])


@pytest.fixture
def shards(monkeypatch):
    """The shards of all slaves, by id."""
    found, start = {}, ShardRegistry.bring_up
    monkeypatch.setattr(
        ShardRegistry,
        "bring_up",
        lambda self, shard_id, *rest: found.setdefault(shard_id, start(self, shard_id, *rest)),
    )
    return found


async def pay(node, nonce):
    async with asyncio.timeout(PATIENCE_S):
        return (await node.committed(await send(node, nonce), HOME, ENDLESS_MS)).block.epoch


def test_a_dormant_shard_applies_blocks_only_for_a_read_and_reports_no_lag(tmp_path, shards):
    async def scene(node):
        *_, last = [await pay(node, nonce) for nonce in range(3)]
        idle = shards[IDLE]
        await until(lambda: idle.report().epoch >= last)
        assert await node.find_transaction(bytes(32)) is None
        assert idle.epoch < last
        assert await node.request(ReadAccount(AT_IDLE, last)) is None
        assert all(map(idle.blocks().root_hash, range(last + 1)))

    ask(tmp_path, scene)


async def dormant(node, shards):
    """A shard that hasn't applied the last blocks, and the last one."""
    *_, last = [await pay(node, nonce) for nonce in range(3)]
    await until(lambda: shards[IDLE].complete_until >= last)
    return shards[IDLE], last


def test_a_shard_that_is_catching_up_reports_no_lag(tmp_path, shards):
    async def scene(node):
        idle, last = await dormant(node, shards)
        idle.catch_up()
        assert idle.epoch < last <= idle.report().epoch

    ask(tmp_path, scene)


def test_dormant_shards_catch_up_when_the_master_is_lost(tmp_path, shards):
    async def scene(node):
        idle, last = await dormant(node, shards)
        slave = idle._siblings._send.__self__
        slave.lost(slave._master)
        assert idle.machine.coming_head.epoch >= last

    ask(tmp_path, scene)


def test_a_read_that_overtakes_the_masters_news_is_answered(tmp_path, shards, monkeypatch):
    monkeypatch.setattr("cluster.slave.open_shard.CATCH_UP_TIMEOUT_MS", 1_000 * PATIENCE_S)

    async def scene(node):
        last = await pay(node, 0)
        await asyncio.gather(shards[IDLE].reached(last + 1), pay(node, 1))

    ask(tmp_path, scene)


def test_a_receipt_is_looked_for_in_the_senders_shard_only(tmp_path, monkeypatch):
    searches = spy(monkeypatch, RecentTransactions, "find")  # where each search in a shard begins
    ask(tmp_path, lambda node: pay(node, 0))
    assert {recent._shard_id for recent, _ in searches} == {2}


@pytest.mark.parametrize("count", [1, 2], ids=["alone", "in a batch"])
def test_a_client_that_waits_for_a_receipt_ends_the_lingering(tmp_path, monkeypatch, count):
    for name in ("BUSY_EPOCH_MS", "LINGER_FACTOR"):
        monkeypatch.setattr(schedule, name, ENDLESS_MS)

    async def scene():
        async with running(make_identity(tmp_path, heartbeat_ms=0, confirmations=0)) as (
            router,
            admission,
        ):
            waits = BlockWaits(router, TransactionSearch(router), admission)
            await admission.submit([transfer(ALICE, BOB, nonce) for nonce in (0, 1)])
            await until(lambda: router.root._lingers)
            sent = await admission.submit([transfer(ALICE, BOB, 2 + it) for it in range(count)])
            assert await waits.committed(sent[0].transaction_hash, HOME, 1_000 * PATIENCE_S)

    run_steadily(scene())

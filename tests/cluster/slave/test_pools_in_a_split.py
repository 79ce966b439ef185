"""Waiting transactions are visible at every moment of a split, however its steps and the requests interleave."""

import asyncio
import time

import pytest

from cluster.disk.leveldb import LevelDBStore
from cluster.slave.shard_registry import ShardRegistry
from cluster.slave.transaction_lookup import TransactionLookup
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.shard.queries.pool import ReadWaiting
from quarkparsec.shard.queries.table import read_response
from quarkparsec.shard.shard_chain import ShardChain
from quarkparsec.types import home_key, shard_of
from quarkparsec.wire.queries import FindStatus, FindTransaction
from tests.cluster.moving_cluster import running, until
from tests.cluster.one_loop import BOB, KEYS, admit, make_identity, transfer
from tests.cluster.steady_loop import run_steadily

MOVER = next(key for key in KEYS if shard_of(home_key(recipient_of(key)), 8) >= 4)
"""An account that the split from 4 to 8 shards gives to a new half."""

HALF = shard_of(home_key(recipient_of(MOVER)), 8)
TOO_EARLY = transfer(MOVER, BOB, nonce=1)


async def send_once(cluster):
    """Put the transaction into a pool. The gateway won't offer it again, which could hide a gap."""
    await admit(cluster.admission, TOO_EARLY)
    cluster.admission.withdraw(keccak(TOO_EARLY))


@pytest.fixture
def slow_old_half(monkeypatch):
    """The last write of the old half takes so long that the new one could open and join meanwhile."""
    split_batch, write, slow = ShardChain.split_batch, LevelDBStore.write, []

    def note(chain):
        batch = split_batch(chain)
        if chain.child_id == HALF:
            slow.append(batch)
        return batch

    def write_slowly(store, batch, *, sync):
        if any(batch is each for each in slow):
            time.sleep(0.5)
        write(store, batch, sync=sync)

    monkeypatch.setattr(ShardChain, "split_batch", note)
    monkeypatch.setattr(LevelDBStore, "write", write_slowly)
    return slow


def test_the_first_answer_of_a_new_half_has_its_waiting_transactions(tmp_path, slow_old_half):
    async def scene():
        async with running(make_identity(tmp_path)) as cluster:
            await send_once(cluster)
            await cluster.master._splits.split(8)
            await until(lambda: cluster.router.root.head().shard_count == 8)
            query = ReadWaiting(HALF, None, 2**20)
            waiting = read_response(query, await cluster.router.request(query))
            assert [each.transaction.raw for each in waiting] == [TOO_EARLY]

    run_steadily(scene())
    assert slow_old_half


@pytest.mark.slow
@pytest.mark.usefixtures("slow_old_half")
@pytest.mark.parametrize("step", ["split_pool", "bring_up"])
def test_a_search_that_arrives_together_with_a_step_of_a_split_finds_a_waiting_transaction(
    tmp_path, monkeypatch, step
):
    """The search is already queued on the event loop, so it runs before anything that the step schedules."""
    original, searches = getattr(ShardRegistry, step), []

    def after_a_request(registry, *arguments):
        if HALF in registry.shards:
            lookup, wanted = TransactionLookup(registry), keccak(TOO_EARLY)
            searches.append(asyncio.create_task(lookup.find(FindTransaction(wanted, 0))))
            searches.append(asyncio.create_task(lookup.find_status(FindStatus(wanted, 0))))
        return original(registry, *arguments)

    async def scene():
        async with running(make_identity(tmp_path)) as cluster:
            await send_once(cluster)
            monkeypatch.setattr(ShardRegistry, step, after_a_request)
            await cluster.master._splits.split(8)
            await until(lambda: len(searches) == 4)  # its slave has two new halves
            assert None not in [answer.found for answer in await asyncio.gather(*searches)]

    run_steadily(scene())

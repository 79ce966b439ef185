"""A shard moves from one slave to another while it works, with real databases and sockets."""

import asyncio
from pathlib import Path
from typing import Any

import pytest

from cluster.bus.identity import Identity
from cluster.disk.leveldb import LevelDBStore
from cluster.slave import shard_copy
from cluster.slave.snapshots import Snapshots
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.errors import Corrupt, Rejected, Unavailable
from quarkparsec.replication.state_sync.block_replayer import BlockReplayer
from quarkparsec.root.topology import Move
from quarkparsec.shard.queries.accounts import ReadAccount
from quarkparsec.shard.queries.table import read_response
from quarkparsec.types import ShardId
from tests.cluster.moving_cluster import MovingCluster, running, until
from tests.cluster.one_loop import ALICE, BOB, admit, make_identity, transfer
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S

BOB_ADDRESS = recipient_of(BOB)


def identity(folder: Path) -> Identity:
    """A chain that makes a block every 20 ms while it has work."""
    return make_identity(folder, min_epoch_ms=20)


async def pay(cluster: MovingCluster, nonce: int) -> None:
    """Pay Bob from Alice's account. Both are on shard 2."""
    await admit(cluster.admission, transfer(ALICE, BOB, nonce))


async def balance(cluster: MovingCluster) -> int:
    """Bob's balance after the last root block."""
    query = ReadAccount(BOB_ADDRESS, cluster.router.root.head().number)
    account = read_response(query, await cluster.router.request(query))
    assert account is not None
    return account.balance


def height(cluster: MovingCluster, shard_id: int = 2) -> int:
    return cluster.master.machine.head.summaries[shard_id].shard_header().number


def folders(path: Path) -> list[str]:
    return sorted(each.name for each in path.glob("shard-*"))


@pytest.mark.slow
def test_a_shard_moves_with_its_blocks_and_continues_there(tmp_path: Path) -> None:
    async def scene() -> None:
        async with running(identity(tmp_path)) as cluster:
            await pay(cluster, 0)
            await until(lambda: height(cluster) > 0)
            before = height(cluster)
            assert await cluster.move(2, "slave-1") == ""
            assert cluster.holders == ("slave-0", "slave-1", "slave-1", "slave-1")
            await pay(cluster, 1)
            await until(lambda: height(cluster) > before)
            await until(lambda: folders(tmp_path / "slave-0") == ["shard-0000"])
            assert folders(tmp_path / "slave-1") == ["shard-0001", "shard-0002", "shard-0003"]

    run_steadily(scene())


@pytest.mark.slow
def test_a_copy_is_synced_before_it_counts_as_complete(tmp_path, monkeypatch):
    """The source deletes its shard next, so a power cut at the target would lose what isn't synced."""
    write, complete, is_synced, completed = (
        LevelDBStore.write,
        shard_copy.ShardCopy.complete,
        {},
        [],
    )

    def watched_write(store, batch, *, sync):
        write(store, batch, sync=sync)
        is_synced[store.path] = sync

    async def watched_complete(copy, block_hash):
        await complete(copy, block_hash)
        completed.append(is_synced[copy._path])

    monkeypatch.setattr(LevelDBStore, "write", watched_write)
    monkeypatch.setattr(shard_copy.ShardCopy, "complete", watched_complete)

    async def scene():
        async with running(identity(tmp_path)) as cluster:
            await pay(cluster, 0)
            await until(lambda: height(cluster) > 0)
            assert await cluster.move(2, "slave-1") == ""

    run_steadily(scene())
    assert completed == [True]


@pytest.mark.slow
def test_payments_and_reads_continue_while_a_shard_moves_there_and_back(tmp_path: Path) -> None:
    async def scene() -> None:
        async with running(identity(tmp_path)) as cluster:
            await until(lambda: height(cluster, 0) >= 0)
            first = await balance(cluster)
            paid = 0
            for target in ("slave-1", "slave-0"):
                moving = asyncio.create_task(cluster.move(2, target))
                while not moving.done():
                    await pay(cluster, paid)
                    paid += 1
                    await balance(cluster)
                    await asyncio.sleep(0.01)
                assert moving.result() == ""
            async with asyncio.timeout(PATIENCE_S):
                while await balance(cluster) != first + paid:  # noqa: ASYNC110 - nobody tells
                    await asyncio.sleep(0.02)

    run_steadily(scene())


@pytest.mark.slow
def test_the_transactions_in_the_pool_move_with_their_shard(tmp_path: Path) -> None:
    async def scene() -> None:
        async with running(identity(tmp_path)) as cluster:
            first = await balance(cluster)
            for nonce in (1, 2, 3):  # nonce 0 is missing, so they wait
                await pay(cluster, nonce)
            assert await cluster.move(2, "slave-1") == ""
            assert await balance(cluster) == first
            await pay(cluster, 0)
            await until(lambda: height(cluster) > 0)
            async with asyncio.timeout(PATIENCE_S):
                while await balance(cluster) != first + 4:  # noqa: ASYNC110 - nobody tells
                    await asyncio.sleep(0.02)

    run_steadily(scene())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("step", "words"),
    [
        ("_rows", "the snapshot is gone"),
        ("complete", "the snapshot is gone"),
    ],
)
def test_a_move_that_fails_leaves_everything_as_it_was(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, step: str, words: str
) -> None:
    async def no_rows(*_: Any) -> Any:
        raise Unavailable("the snapshot is gone")

    if step == "_rows":
        monkeypatch.setattr(Snapshots, "_rows", no_rows)
    else:
        monkeypatch.setattr(shard_copy.ShardCopy, "complete", no_rows)

    async def scene() -> None:
        async with running(identity(tmp_path)) as cluster:
            assert words in await cluster.move(2, "slave-1")
            assert cluster.holders == ("slave-0", "slave-1", "slave-0", "slave-1")
            await until(lambda: folders(tmp_path / "slave-1") == ["shard-0001", "shard-0003"])
            await pay(cluster, 0)
            await until(lambda: height(cluster) > 0)

    run_steadily(scene())


@pytest.mark.slow
def test_the_copy_of_an_idle_shard_ends_at_its_sources_last_root_block(tmp_path, monkeypatch):
    """A replica that has applied a later root block couldn't follow the copy."""
    make, settle, reached = shard_copy.ShardCopy.make, BlockReplayer.settle, []
    monkeypatch.setattr(shard_copy, "FOLLOW_INTERVAL_MS", 10**9)
    monkeypatch.setattr(
        BlockReplayer, "settle", lambda it: (reached.append(it.root.epoch), settle(it))
    )

    async def scene():
        async with running(identity(tmp_path)) as cluster:

            async def make_and_fall_behind(copy):
                await make(copy)
                before = await balance(cluster)
                await pay(cluster, 0)
                while await balance(cluster) == before:  # noqa: ASYNC110 - nobody tells
                    await asyncio.sleep(0.02)
                reached.append(cluster.router.root.head().number)
                await cluster.router.request(ReadAccount(bytes(19) + b"\3", reached[-1]))

            monkeypatch.setattr(shard_copy.ShardCopy, "make", make_and_fall_behind)
            assert await cluster.move(3, "slave-0") == ""
            by_source, by_copy = reached
            assert height(cluster, 3) < by_source <= by_copy

    run_steadily(scene())


def test_a_wrong_copy_is_discarded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def find(*_: Any) -> None:
        raise Corrupt("the copy doesn't match the root chain")

    monkeypatch.setattr(shard_copy, "verify", find)

    async def scene() -> None:
        async with running(identity(tmp_path)) as cluster:
            assert "the copy doesn't match the root chain" in await cluster.move(2, "slave-1")
            await until(lambda: folders(tmp_path / "slave-1") == ["shard-0001", "shard-0003"])

    run_steadily(scene())


@pytest.mark.slow
def test_only_one_move_or_split_runs_at_a_time(tmp_path: Path) -> None:
    async def scene() -> None:
        async with running(identity(tmp_path)) as cluster:
            master = cluster.master
            master.moves.begin(Move(ShardId(2), "slave-1"))
            with pytest.raises(Rejected, match="shard 2 is moving to slave-1"):
                await master._splits.split(8)
            with pytest.raises(Rejected, match="wait until that is done"):
                master.moves.dismiss("slave-0")
            await until(lambda: not master.moves.movers.under_way)
            split = asyncio.create_task(master._splits.split(8))
            await until(lambda: master.machine.splits or split.done())
            if not split.done():
                with pytest.raises(Rejected, match="the shards are being split"):
                    master.moves.begin(Move(ShardId(0), "slave-1"))
            await split

    run_steadily(scene())

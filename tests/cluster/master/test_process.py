"""The master serves the slaves in its topology. It ignores the messages of others, and keeps only a few of their
connections."""

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import Final
from unittest.mock import patch

import pytest

from cluster.bus.connection import Connection, connect
from cluster.bus.identity import Identity
from cluster.disk import faults as disk_room
from cluster.disk.leveldb import LevelDBStore
from cluster.master.leading import UNKNOWN_SLAVES_MAX
from cluster.master.process import halt_message
from quarkparsec.errors import Corrupt, DiskFull, Rejected
from quarkparsec.types import ShardId
from quarkparsec.wire.copies import ReadRootHashes, RootHashes
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.epoch import HasWork, Work
from quarkparsec.wire.moves import Arrived, MoveId
from quarkparsec.wire.operations import AddSlave, MoveShard, ReadMoves, RemoveSlave, Reshard
from quarkparsec.wire.root_queries import Follow, ReadRootBlock
from quarkparsec.wire.session import Role
from tests.cluster import one_loop
from tests.cluster.bus.peers import Recorder
from tests.cluster.moving_cluster import running, until
from tests.cluster.one_loop import ALICE, CAROL, admit, make_identity, transfer
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S

pytestmark = pytest.mark.slow

UNKNOWN_SLAVE = "slave-7"
QUERIES: Final[tuple[Message, ...]] = (
    Reshard(8),
    MoveShard(ShardId(0), UNKNOWN_SLAVE),
    AddSlave(UNKNOWN_SLAVE, "127.0.0.1", 1),
    RemoveSlave("slave-0"),
    ReadMoves(),
    Follow(),
    ReadRootBlock(0, b""),
    ReadRootHashes(0, 1),
)


@asynccontextmanager
async def connected(identity: Identity, name: str) -> AsyncIterator[Connection]:
    """A connection to the master, from a slave that knows the secret."""
    where, credentials = identity.config.masters[0], identity.credentials(Role.SLAVE, name)
    # A real slave of that name is displaced. If it came back, it would displace this connection.
    with patch("cluster.bus.connection.RECONNECT_DELAY_MS", 10**9):
        connection = await connect(where.host, where.port, credentials, Recorder())
        try:
            yield connection
        finally:
            connection.close()
            await connection.lost.wait()


async def refusal(connection: Connection, query: Message) -> str:
    with pytest.raises(Rejected) as caught:
        await connection.request(query)
    return str(caught.value)


def test_an_unknown_slave_is_refused_but_stays_connected(tmp_path: Path) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path)
        async with running(identity) as cluster, connected(identity, UNKNOWN_SLAVE) as unknown:
            before = cluster.master.machine.topology
            for query in QUERIES:
                words = "slave-7 is not part of this cluster"
                assert await refusal(unknown, query) == words
            assert cluster.master.machine.topology == before
            assert not unknown.lost.is_set()

    run_steadily(scene())


def test_a_slave_cannot_give_orders_but_can_read_what_copies_need(tmp_path: Path) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path)
        async with running(identity) as cluster, connected(identity, "slave-0") as slave:
            for order in (Reshard(8), RemoveSlave("slave-1")):
                words = f"slave-0 may not ask for {type(order).__name__}"
                assert await refusal(slave, order) == words
            head = cluster.master.machine.head
            hashes = await slave.request(ReadRootHashes(head.number, head.number))
            assert hashes == RootHashes([head.hash])

    run_steadily(scene())


def test_messages_of_an_unknown_slave_are_dropped(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path)
        async with running(identity) as cluster, connected(identity, UNKNOWN_SLAVE) as unknown:
            heard: list[object] = []
            monkeypatch.setattr(cluster.master.driver, "step", heard.append)
            monkeypatch.setattr(
                cluster.master.moves, "handle_report", lambda _, report: heard.append(report)
            )
            said = HasWork(ShardId(0), 7, Work.READY), Arrived(ShardId(0), MoveId(1, 1))
            for message in said:
                unknown.notify(message)
            await refusal(unknown, Follow())  # by now, the master has read everything
            assert not set(said) & set(heard)
            async with connected(identity, "slave-0") as slave:
                for message in said:
                    slave.notify(message)
                await until(lambda: set(said) <= set(heard))

    run_steadily(scene())


def test_few_unknown_slaves_may_wait_and_only_one_per_name(tmp_path: Path) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path)
        async with running(identity) as cluster, AsyncExitStack() as stack:
            unknown_slaves = [
                await stack.enter_async_context(connected(identity, f"unknown-{number}"))
                for number in range(UNKNOWN_SLAVES_MAX)
            ]
            await until(lambda: len(cluster.master._unknown_slaves) == UNKNOWN_SLAVES_MAX)
            async with connected(identity, UNKNOWN_SLAVE) as too_many, asyncio.timeout(PATIENCE_S):
                await too_many.lost.wait()
            again = await stack.enter_async_context(connected(identity, "unknown-3"))
            async with asyncio.timeout(PATIENCE_S):
                await unknown_slaves[3].lost.wait()
            open_ones = [one for one in (*unknown_slaves, again) if not one.lost.is_set()]
            assert len(open_ones) == UNKNOWN_SLAVES_MAX

    run_steadily(scene())


def test_a_master_with_a_full_disk_reports_it_and_continues_when_there_is_room(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    write, is_full = LevelDBStore.write, True

    def fail(self: LevelDBStore, batch: Mapping[bytes, bytes | None], *, sync: bool) -> None:
        if is_full and self.path.name == "master-0":
            raise DiskFull("the disk of master is full")
        write(self, batch, sync=sync)

    async def scene() -> None:
        nonlocal is_full
        async with one_loop.running(make_identity(tmp_path)) as (router, admission):
            await until(lambda: not router.root.trouble.shards)
            monkeypatch.setattr(LevelDBStore, "write", fail)
            await admit(admission, transfer(ALICE, CAROL))
            monkeypatch.setattr(disk_room, "shortage", lambda _: "full" if is_full else "")
            await until(lambda: "the disk of master is full" in router.root.trouble.chain)
            before = router.root.head().number
            await asyncio.sleep(0.1)
            assert router.root.head().number == before
            is_full = False
            await until(lambda: router.root.head().number > before)
            assert router.root.trouble.chain == ""

    run_steadily(scene())


def test_a_master_whose_folder_is_gone_stops_leading(tmp_path: Path) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path)
        async with running(identity) as cluster:
            (identity.folder / identity.config.masters[0].name).rename(tmp_path / "elsewhere")
            await until(cluster.master.driver.failed.done)
            with pytest.raises(Corrupt, match="moved or deleted"):
                cluster.master.driver.failed.result()

    run_steadily(scene())


@pytest.mark.parametrize(("is_only", "stopped"), [(True, "the chain"), (False, "this master")])
def test_a_full_disk_is_said_to_stop_the_chain_only_under_its_only_master(is_only, stopped):
    said = halt_message(DiskFull("the disk is full"), is_only_master=is_only)
    assert said == f"the disk is full; {stopped} resumes once there is enough free space"

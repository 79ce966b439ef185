"""Slaves join and leave. A slave that doesn't fit is refused with a clear message, and nothing changes."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from itertools import chain, repeat
from pathlib import Path
from unittest.mock import Mock

import msgspec
import pytest

from cluster.bus.connection import Credentials, listen
from cluster.bus.identity import Identity
from cluster.configuration.cluster_file import SlaveConfig
from cluster.runtime.driver import now_ms
from cluster.runtime.exit_status import Removed
from cluster.slave.process import run_slave
from cluster.slave.shard_copy import ShardCopy
from quarkparsec.errors import QuarkparsecError, Rejected, Unavailable
from quarkparsec.replication.moves.states import Deferred
from quarkparsec.replication.placement.autopilot import Autopilot
from quarkparsec.replication.placement.planner import Step
from quarkparsec.root.topology import Move
from quarkparsec.types import Hash32
from quarkparsec.wire import session
from quarkparsec.wire.moves import CopyCaughtUp, MoveStage
from quarkparsec.wire.operations import (
    AddSlave,
    MoveShard,
    ReadMoves,
    RemoveSlave,
    Reshard,
    SetAutopilot,
)
from quarkparsec.wire.session import Peer, Role
from tests.cluster.bus.peers import Recorder
from tests.cluster.free_port import free_port
from tests.cluster.moving_cluster import MovingCluster, running, until
from tests.cluster.one_loop import make_identity
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S

NEW = "slave-2"


def with_newcomer(identity: Identity) -> tuple[Identity, AddSlave]:
    """The identity of a third slave, and the operation that adds it."""
    place = SlaveConfig(NEW, "127.0.0.1", free_port())
    slaves = [*identity.config.slaves, place]
    config = msgspec.structs.replace(identity.config, slaves=slaves)
    return identity._replace(config=config), AddSlave(NEW, place.host, place.port)


@asynccontextmanager
async def newcomer(identity: Identity) -> AsyncIterator[asyncio.Task[None]]:
    """Run a third slave."""
    stop = asyncio.Event()
    process = asyncio.create_task(run_slave(identity, NEW, stop))
    try:
        yield process
    finally:
        stop.set()
        await asyncio.gather(process, return_exceptions=True)


def names(cluster: MovingCluster) -> list[str]:
    return [slave.name for slave in cluster.master.machine.topology.slaves]


@pytest.mark.slow
def test_a_slave_joins_takes_a_shard_and_leaves_again(tmp_path: Path) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path, min_epoch_ms=20)
        theirs, joins = with_newcomer(identity)
        async with running(identity) as cluster, newcomer(theirs) as process:
            moves = cluster.master.moves
            async with asyncio.timeout(PATIENCE_S):
                while NEW not in names(cluster):
                    await asyncio.gather(moves.handle(joins), return_exceptions=True)
                    await asyncio.sleep(0.02)
            await until(lambda: cluster.router.slaves.is_connected(NEW))
            assert await cluster.move(2, NEW) == ""
            await moves.handle(RemoveSlave(NEW))
            await until(lambda: NEW not in names(cluster))
            assert NEW not in cluster.holders
            with pytest.raises(Removed, match="slave-2 was removed from the cluster"):
                await process

    run_steadily(scene())


@pytest.mark.slow
@pytest.mark.parametrize("order", [MoveShard(2, "slave-1"), RemoveSlave("slave-0"), Reshard(8)])
def test_an_order_waits_for_a_shard_that_is_held_for_a_leader_transfer(
    tmp_path, monkeypatch, order
):
    monkeypatch.setattr("cluster.master.moves.SETTLE_MS", 1_000 * PATIENCE_S)
    monkeypatch.setattr("quarkparsec.root.shard_tracker.REJOIN_MS", 1_000 * PATIENCE_S)

    async def scene():
        async with running(make_identity(tmp_path, min_epoch_ms=20)) as cluster:
            master, machine = cluster.master, cluster.master.machine
            await until(lambda: all(shard.joined for shard in machine.shards))
            master.driver.run(lambda: machine.hold(now_ms(), 1))
            await until(lambda: machine.shards[1].is_held)
            obeying = asyncio.create_task(master._handle_order(order))
            await asyncio.wait([obeying], timeout=0.2)
            assert not obeying.done()
            master.driver.run(lambda: machine.release(now_ms(), 1))
            await obeying
            await until(lambda: not master.moves.movers.under_way)
            assert machine.head.shard_count == 8 or cluster.holders[2] == "slave-1"

    run_steadily(scene())


@pytest.mark.slow
def test_only_an_order_that_can_succeed_cancels_the_autopilots_copy(tmp_path, monkeypatch):
    step = Step(Move(2, "slave-1"), "slave-0", "it is a test")
    monkeypatch.setattr("quarkparsec.replication.placement.autopilot.ARRIVAL_MS", 0)
    monkeypatch.setattr("quarkparsec.replication.placement.failure_detector.ARRIVAL_MS", 0)
    monkeypatch.setattr(Autopilot, "_choose", Mock(side_effect=chain([step], repeat(""))))
    monkeypatch.setattr(ShardCopy, "make", lambda _: asyncio.Event().wait())

    async def scene():
        async with running(make_identity(tmp_path, min_epoch_ms=20)) as cluster:
            master, mover = cluster.master, cluster.master.moves.movers
            await master._handle_order(SetAutopilot(is_on=True))
            await until(lambda: mover.under_way)
            for order in (MoveShard(9, "slave-1"), RemoveSlave("nobody"), Reshard(6)):
                with pytest.raises(Rejected):
                    await master._handle_order(order)
                assert mover.under_way == "shard 2 is moving to slave-1"
            await master._handle_order(MoveShard(1, "slave-0"))
            assert mover.statuses[0].reason == "an operator's request goes first"
            assert mover.under_way == "shard 1 is moving to slave-0"

    run_steadily(scene())


async def refusal(cluster: MovingCluster, operation: AddSlave) -> QuarkparsecError:
    """The error of a slave that can't join. The topology doesn't change."""
    before = cluster.master.machine.topology
    with pytest.raises((Rejected, Unavailable)) as caught:
        await cluster.master.moves.handle(operation)
    assert cluster.master.machine.topology == before
    error = caught.value
    assert isinstance(error, QuarkparsecError)
    return error


@pytest.mark.slow
@pytest.mark.parametrize(
    ("flaw", "words"),
    [
        ("genesis", "the peer has another genesis"),
        ("secret", "the peer doesn't know the cluster's secret"),
        ("version", "with protocol version 1, and this process"),
        ("name", "belongs to slave slave-7, not to slave slave-2"),
        ("role", "belongs to gateway slave-2, not to slave slave-2"),
        ("absent", "can't connect to 127.0.0.1"),
    ],
)
def test_a_slave_that_does_not_fit_is_refused_with_a_clear_message(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, flaw: str, words: str
) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path)
        port = free_port()
        me = Peer(
            Role.GATEWAY if flaw == "role" else Role.SLAVE, "slave-7" if flaw == "name" else NEW
        )
        secret = bytes(32) if flaw == "secret" else identity.secret
        genesis = Hash32(bytes(32)) if flaw == "genesis" else identity.genesis.hash
        async with running(identity) as cluster:
            credentials = Credentials(me, secret, genesis)
            if flaw == "version":
                old = credentials.session(initiator=False)
                hello = old.bytes_to_send()
                at = hello.index(session.MAGIC) + len(session.MAGIC)
                old._outgoing = bytearray(hello[:at] + b"\x00\x01" + hello[at + 2 :])
                monkeypatch.setattr(credentials, "session", lambda **_: old)
            if flaw != "absent":
                server = await listen("127.0.0.1", port, credentials, Recorder())
            assert words in str(await refusal(cluster, AddSlave(NEW, "127.0.0.1", port)))
            if flaw != "absent":
                server.close()

    run_steadily(scene())


def test_a_name_or_address_that_is_taken_is_refused_without_connecting(tmp_path: Path) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path)
        taken = identity.config.slaves[0]
        async with running(identity) as cluster:
            known = await refusal(cluster, AddSlave(taken.name, "127.0.0.1", 1))
            assert str(known) == "there is already a slave slave-0"
            place = await refusal(cluster, AddSlave(NEW, taken.host, taken.port))
            assert "another slave already listens on" in str(place)

    run_steadily(scene())


def test_a_slave_that_was_not_added_waits_and_holds_nothing(tmp_path: Path) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path)
        theirs, _ = with_newcomer(identity)
        async with running(identity) as cluster, newcomer(theirs) as process:
            await until(lambda: NEW in cluster.master._unknown_slaves)
            with pytest.raises(
                Rejected, match="there is no slave slave-2; add it with admin_addSlave"
            ):
                await cluster.master.moves.handle(MoveShard(2, NEW))  # type: ignore[arg-type]
            assert not process.done()
            assert (await cluster.master.moves.handle(ReadMoves())).moves == []

    run_steadily(scene())


@pytest.mark.slow
def test_a_move_waits_for_a_leader_transfer_that_begins_while_it_copies(tmp_path, monkeypatch):
    monkeypatch.setattr("quarkparsec.replication.moves.mover.MOVE_DEFERRAL_MS", 1_000 * PATIENCE_S)

    async def scene():
        async with running(make_identity(tmp_path, min_epoch_ms=20)) as cluster:
            master, machine = cluster.master, cluster.master.machine
            await until(lambda: all(shard.joined for shard in machine.shards))
            master.driver.run(lambda: machine.hold(now_ms(), 1))
            moving = asyncio.create_task(cluster.move(2, "slave-1"))
            await until(
                lambda: moving.done() or isinstance(master.moves.movers._movers[0].state, Deferred)
            )
            master.driver.run(lambda: machine.release(now_ms(), 1))
            assert (await moving, cluster.holders[2]) == ("", "slave-1")

    run_steadily(scene())


@pytest.mark.slow
def test_a_move_goes_on_after_its_shards_leader_was_deposed(tmp_path, monkeypatch):
    for name in (
        "quarkparsec.replication.moves.mover.REJOIN_MS",
        "quarkparsec.replication.moves.mover.MOVE_DEFERRAL_MS",
    ):
        monkeypatch.setattr(name, 1_000 * PATIENCE_S)
    monkeypatch.setattr(Autopilot, "_resize", lambda *_: None)  # the configuration has one replica

    async def scene():
        identity = make_identity(tmp_path, min_epoch_ms=20)
        theirs, joins = with_newcomer(identity)
        async with running(identity) as cluster, newcomer(theirs):
            master, moves, held_back = cluster.master, cluster.master.moves, []
            await until(lambda: NEW in master._unknown_slaves)
            await moves.handle(joins)
            await until(lambda: NEW in moves.movers.fleet.connected)
            moves.begin(Move(2, "slave-1", is_more=True))
            await until(lambda: not moves.movers.under_way)
            with monkeypatch.context() as patch:  # so the copying lasts
                patch.setattr(
                    moves, "handle_report", lambda _, report: held_back.append(type(report))
                )
                moves.begin(Move(2, NEW))
                await until(lambda: CopyCaughtUp in held_back)
            monkeypatch.setattr(master._eligibility, "able", lambda _: {"slave-1"})
            master._failover._tick()  # it had stopped, for lack of replicas
            await until(lambda: cluster.holders[2] != "slave-0")
            await until(lambda: not moves.movers.under_way)
            assert [each.stage for each in moves.movers.statuses] == [MoveStage.DONE] * 2
            assert moves.movers.statuses[-1].move.source == "slave-1"
            assert master.machine.topology.groups[2].replicas == (NEW, "slave-1")

    run_steadily(scene())

"""A slave holds the shards that the topology gives it, and answers queries about them."""

import asyncio
from pathlib import Path
from typing import Any

import pytest

from cluster.disk.leveldb import LevelDBStore
from cluster.slave import open_shard
from cluster.slave.process import Slave
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.shard.states import Idle
from quarkparsec.types import Epoch, ShardId, Stage
from quarkparsec.versions import FORMAT_MARK, FORMAT_ROW
from quarkparsec.wire.copies import ReadRows
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.epoch import Round
from quarkparsec.wire.lanes import LaneMessages, Prepare
from quarkparsec.wire.moves import MoveId
from quarkparsec.wire.queries import (
    Admit,
    Admitted,
    FindStatus,
    FindTransaction,
    FoundStatus,
    StatusResponse,
    Submission,
    TransactionAck,
    TransactionResponse,
)
from quarkparsec.wire.session import Peer, Role
from tests.cluster.one_loop import ALICE, CAROL, make_identity, transfer
from tests.cluster.slave.first_slave import GATEWAY, Asker, open_slave
from tests.cluster.steady_loop import run_steadily

NOWHERE = bytes(32)


FELLOW: Any = Asker(Peer(Role.SLAVE, "slave-1"))
STRANGER: Any = Asker(Peer(Role.SLAVE, "slave-7"))


async def search(slave: Slave, transaction_hash: bytes, epoch: int) -> Message:
    query = FindTransaction(transaction_hash, epoch)
    return await slave.handle(GATEWAY, query)


def test_a_slave_opens_the_shards_of_the_saved_topology_while_the_master_is_away(
    tmp_path: Path,
) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path)
        slave = Slave(identity, "slave-0")
        slave.start()
        assert slave.registry.led == {}
        with pytest.raises(Unavailable, match="slave-0 doesn't know its shards yet"):
            await search(slave, NOWHERE, 0)
        slave.close()
        open_slave(identity).close()
        again = Slave(identity, "slave-0")
        again.start()
        assert list(again.registry.led) == [0, 2]
        again.close()

    run_steadily(scene())


def test_a_transaction_is_not_reported_as_unknown_while_a_corrupt_shard_is_down(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path)
        damaged = LevelDBStore(tmp_path / "slave-0" / "shard-0000")
        damaged.write({FORMAT_ROW: FORMAT_MARK}, sync=True)
        damaged.close()
        slave = open_slave(identity)
        assert list(slave.registry.led) == [2]
        monkeypatch.setattr(slave.registry.led[ShardId(2)].machine, "_state", Idle())
        for ask in (FindTransaction, FindStatus):
            with pytest.raises(Unavailable, match="shard 0 is down"):
                await slave.handle(GATEWAY, ask(NOWHERE, 0))
        slave.close()

    run_steadily(scene())


def test_a_search_returns_the_epochs_of_the_shards_and_waits_for_the_requested_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(open_shard, "CATCH_UP_TIMEOUT_MS", 20)

    async def scene() -> None:
        slave = open_slave(make_identity(tmp_path))
        for shard, epoch in zip(slave.registry.led.values(), (5, 3), strict=True):
            head = shard.machine.root_head._replace(epoch=Epoch(epoch))
            monkeypatch.setattr(shard.machine._chain, "root_head", head)
            monkeypatch.setattr(shard.machine, "_state", Idle())
        for epoch in (0, 3):
            assert await search(slave, NOWHERE, epoch) == TransactionResponse(
                None, lowest=3, highest=5, topology=1
            )
        with pytest.raises(Unavailable, match="shard 2 is catching up"):
            await search(slave, NOWHERE, 4)
        slave.close()

    run_steadily(scene())


def test_an_admitted_transaction_has_a_status(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    raws = [transfer(ALICE, CAROL, nonce) for nonce in (0, 2, 0)]
    sender = recipient_of(ALICE)
    submissions = [Submission(2, raw, sender, 0, False) for raw in raws]

    async def scene() -> None:
        slave = open_slave(make_identity(tmp_path))
        for shard in slave.registry.led.values():
            monkeypatch.setattr(shard.machine, "_state", Idle())
        admitted = await slave.handle(GATEWAY, Admit(4, submissions))
        first, later, _ = map(keccak, raws)
        ack = TransactionAck((first, later), Epoch(1), 0, 2, Stage.ADMITTED)
        assert admitted == Admitted(["", "", "already known"], [ack])
        assert await status(slave, first) == FoundStatus(2, Stage.ADMITTED, Epoch(1))
        queued = FoundStatus(2, Stage.ADMITTED, Epoch(1), is_queued=True)
        assert await status(slave, later) == queued
        assert await status(slave, bytes(32)) is None
        slave.close()

    run_steadily(scene())


def test_a_shard_that_has_just_started_accepts_nothing_before_its_last_block(
    tmp_path, monkeypatch
):
    submission = Submission(2, transfer(ALICE, CAROL), recipient_of(ALICE), 0, False)

    async def scene():
        slave = open_slave(make_identity(tmp_path))
        shard = slave.registry.led[ShardId(2)]
        await slave.registry.pools.complete(shard)
        sent = asyncio.create_task(slave.handle(GATEWAY, Admit(4, [submission], b"", {2: 3})))
        await asyncio.wait([sent], timeout=0.1)
        assert len(shard.pool) == 0
        head = shard.machine.root_head._replace(epoch=Epoch(3))
        monkeypatch.setattr(shard.machine._chain, "root_head", head)
        shard.serve_waiting()
        assert (await sent).verdicts == [""]
        slave.close()

    run_steadily(scene())


async def status(slave: Slave, transaction_hash: bytes) -> FoundStatus | None:
    answer = await slave.handle(GATEWAY, FindStatus(transaction_hash, 0))
    assert isinstance(answer, StatusResponse)
    assert (answer.lowest, answer.highest) == (0, 0)
    return answer.found


def test_a_half_that_another_slave_holds_is_elsewhere(tmp_path: Path) -> None:
    async def scene() -> None:
        slave = open_slave(make_identity(tmp_path))
        elsewhere = [slave.registry.is_elsewhere(ShardId(shard)) for shard in (1, 2, 4)]
        assert elsewhere == [True, False, False]  # the topology doesn't have shard 4 yet
        slave.close()

    run_steadily(scene())


LANE = LaneMessages(ShardId(1), ShardId(0), Round(Epoch(1), 1, 0), 2, (Prepare(0, 0),))
COPY = ReadRows(ShardId(0), MoveId(1, 1), b"")


def test_messages_of_a_slave_that_is_not_in_the_topology_are_rejected(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def scene() -> None:
        slave = open_slave(make_identity(tmp_path))
        heard: list[object] = []
        monkeypatch.setattr(slave.registry.led[ShardId(0)].driver, "step", heard.append)
        slave.notice(FELLOW, LANE)
        assert heard == [LANE]
        words = "slave-7 is not part of this cluster"
        with pytest.raises(Rejected, match=words):
            await slave.opened(STRANGER)
        with pytest.raises(Rejected, match=words):  # this may arrive before `opened` is called
            slave.notice(STRANGER, LANE)
        for query in (COPY, FindTransaction(NOWHERE, 0), Admit(4, [])):
            with pytest.raises(Rejected, match=words):
                await slave.handle(STRANGER, query)
        assert heard == [LANE]
        slave.close()

    run_steadily(scene())


def test_slaves_may_only_ask_each_other_for_copies(tmp_path: Path) -> None:
    async def scene() -> None:
        slave = open_slave(make_identity(tmp_path))
        with pytest.raises(Unavailable):  # nothing is being copied
            await slave.handle(FELLOW, COPY)
        with pytest.raises(Rejected, match="slave-1 may not ask for Admit"):
            await slave.handle(FELLOW, Admit(4, []))
        slave.close()

    run_steadily(scene())

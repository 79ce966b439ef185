"""Messages between the shards of two slaves arrive over real sockets. Unauthorized senders are disconnected."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Final

import pytest

from cluster.bus.connection import Connection, connect, listen
from cluster.bus.identity import Identity
from cluster.slave.lane_links import LANE_ITEMS_MAX
from cluster.slave.process import Slave
from quarkparsec.limits import FRAME_BYTES_MAX, TRANSACTION_BYTES_MAX
from quarkparsec.root.topology import first_topology
from quarkparsec.types import Epoch, Recipient, ShardId, ShardKey
from quarkparsec.wire.epoch import Round
from quarkparsec.wire.lanes import LaneMessages, Prepare, Submit, Submitted
from quarkparsec.wire.session import Role
from tests.cluster.bus.peers import Recorder
from tests.cluster.one_loop import make_identity
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S

ROUND: Final = Round(Epoch(3), 1, 0)


def message(source: int, destination: int, number: int = 0) -> LaneMessages:
    """Shard `source` prepares ticket `number` at shard `destination`."""
    items = (Prepare(number, 0),)
    return LaneMessages(ShardId(source), ShardId(destination), ROUND, 2, items)


class Leaving(Slave):
    """A slave that closes its connections when it stops, like a process that ends."""

    def __init__(self, identity: Identity, name: str) -> None:
        super().__init__(identity, name)
        self._met: Final[list[Connection]] = []

    async def opened(self, connection: Connection) -> None:
        self._met.append(connection)
        await super().opened(connection)

    def close(self) -> None:
        for connection in self._met:
            connection.close()
        super().close()


@asynccontextmanager
async def listening_slave(
    identity: Identity, name: str, patch: pytest.MonkeyPatch
) -> AsyncIterator[tuple[Slave, list[LaneMessages]]]:
    """A slave that is connected to the others, and the messages that its shards receive."""
    config = identity.config.slave(name)
    slave, heard = Leaving(identity, name), list[LaneMessages]()

    def hear(event: object) -> None:
        if isinstance(event, LaneMessages):  # without the events of its own start
            heard.append(event)

    slave.follow(first_topology(identity.config.places(), identity.genesis.shard_count))
    for shard in slave.registry.led.values():
        patch.setattr(shard.driver, "step", hear)
    credentials = identity.credentials(Role.SLAVE, name)
    server = await listen(config.host, config.port, credentials, slave)
    try:
        yield slave, heard
    finally:
        server.close()
        slave.close()


async def say_until_heard(speaker: Slave, said: LaneMessages, heard: list[LaneMessages]) -> None:
    """Repeat a message until it arrives, as shards do. Messages are lost until the link is connected."""
    async with asyncio.timeout(PATIENCE_S):
        while said not in heard:
            speaker.lanes.send(said)
            await asyncio.sleep(0.01)


def test_messages_between_two_slaves_arrive_in_order(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path)
        async with (
            listening_slave(identity, "slave-0", monkeypatch) as (zero, heard_by_zero),
            listening_slave(identity, "slave-1", monkeypatch) as (one, heard_by_one),
        ):
            await say_until_heard(zero, message(2, 1), heard_by_one)
            await say_until_heard(one, message(3, 0), heard_by_zero)
            many = [message(2, 1 + 2 * (number % 2), number) for number in range(1, 200)]
            for each in many:
                zero.lanes.send(each)
            await say_until_heard(zero, message(0, 1, 1_000), heard_by_one)
            assert [each for each in heard_by_one if each in many] == many
            assert set(map(str, heard_by_zero)) == {str(message(3, 0))}

    run_steadily(scene())


def test_messages_within_a_slave_arrive_after_the_current_step(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def scene() -> None:
        async with listening_slave(make_identity(tmp_path), "slave-0", monkeypatch) as (
            slave,
            heard,
        ):
            slave.lanes.send(message(0, 2, 1))
            slave.lanes.send(message(2, 0, 2))
            assert heard == []
            await asyncio.sleep(0)
            assert heard == [message(0, 2, 1), message(2, 0, 2)]

    run_steadily(scene())


def test_messages_to_a_slave_that_is_away_are_lost_and_later_ones_arrive(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path)
        async with listening_slave(identity, "slave-0", monkeypatch) as (zero, _):
            zero.lanes.send(message(0, 1, 1))
            for number in (2, 3):  # the second time after a reconnect
                async with listening_slave(identity, "slave-1", monkeypatch) as (_, heard):
                    await say_until_heard(zero, message(0, 1, number), heard)
                    assert message(0, 1, 1) not in heard

    run_steadily(scene())


@pytest.mark.slow
def test_a_message_that_is_too_large_for_a_frame_arrives_in_parts(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    raw = bytes(TRANSACTION_BYTES_MAX)
    count = FRAME_BYTES_MAX // TRANSACTION_BYTES_MAX + 1
    items = tuple(
        Submit(n, (Submitted(raw, Recipient(bytes(20)), 0, ShardKey(0), ()),))
        for n in range(count)
    )

    async def scene() -> None:
        identity = make_identity(tmp_path)
        async with (
            listening_slave(identity, "slave-0", monkeypatch) as (zero, _),
            listening_slave(identity, "slave-1", monkeypatch) as (_, heard),
        ):
            await say_until_heard(zero, message(0, 1, 1), heard)
            zero.lanes.send(LaneMessages(ShardId(0), ShardId(1), ROUND, 2, items))
            await say_until_heard(zero, message(0, 1, 2), heard)
            assert all(len(part.items) <= LANE_ITEMS_MAX for part in heard)
            submissions = [one for part in heard for one in part.items if isinstance(one, Submit)]
            assert [one.number for one in submissions] == list(range(count))

    run_steadily(scene())


@pytest.mark.parametrize(
    ("role", "name", "said"),
    [
        (Role.GATEWAY, "slave-1", message(1, 0)),
        (Role.MASTER, "master", message(1, 0)),
    ],
    ids=["gateway", "master"],
)
def test_a_peer_that_may_not_send_lane_messages_is_disconnected(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, role: Role, name: str, said: LaneMessages
) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path)
        where = identity.config.slave("slave-0")
        async with listening_slave(identity, "slave-0", monkeypatch) as (_, heard):
            credentials = identity.credentials(role, name)
            connection = await connect(where.host, where.port, credentials, Recorder())
            connection.notify(said)
            async with asyncio.timeout(PATIENCE_S):
                await connection.lost.wait()
            assert heard == []

    run_steadily(scene())


def test_an_accusation_arrives_although_it_has_no_items(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    accusation = LaneMessages(ShardId(0), ShardId(1), ROUND, 1, (), is_accusation=True)

    async def scene() -> None:
        identity = make_identity(tmp_path)
        async with (
            listening_slave(identity, "slave-0", monkeypatch) as (zero, _),
            listening_slave(identity, "slave-1", monkeypatch) as (_, heard),
        ):
            await say_until_heard(zero, message(0, 1, 1), heard)
            zero.lanes.send(accusation)
            await say_until_heard(zero, message(0, 1, 2), heard)
            assert accusation in heard

    run_steadily(scene())

"""A leading shard without followers, opened as a slave opens it."""

import asyncio
from collections.abc import Sequence
from contextlib import nullcontext
from pathlib import Path

from cluster.disk.leveldb import LevelDBStore
from cluster.metrics.slave_meter import SlaveMeter
from cluster.slave.leader_shard import LeaderShard
from quarkparsec.chain.genesis import Genesis, parse_genesis
from quarkparsec.replication.stream import ToReplica
from quarkparsec.root.topology import alone
from quarkparsec.shard.events import SplitPool
from quarkparsec.shard.head_log import HeadLog
from quarkparsec.types import ShardId
from quarkparsec.wire.epoch import FromShard, Join
from quarkparsec.wire.lanes import LaneMessages
from tests.cluster.devnet import DEVNET
from tests.patience import PATIENCE_S

GENESIS = parse_genesis(DEVNET.read_bytes())
SHARD = ShardId(2)


class Alone:
    """A slave with one shard that isn't split."""

    head_log = HeadLog()

    def awaiting(self, shard: LeaderShard) -> nullcontext[None]:
        return nullcontext()

    def note_joined(self) -> None:
        pass

    def note_activity(self, shard_id: ShardId) -> None:
        pass

    def is_elsewhere(self, shard_id: ShardId) -> bool:
        raise AssertionError(shard_id)

    def half_created(self, shard_id: ShardId) -> None:
        raise AssertionError(shard_id)

    def split_pool(self, effect: SplitPool) -> None:
        raise AssertionError(effect)

    def notify_replica(self, order: ToReplica) -> None:
        raise AssertionError(order)


def open_leader_shard(
    path: Path, genesis: Genesis = GENESIS
) -> tuple[LeaderShard, list[FromShard | LaneMessages]]:
    """An open shard, and its messages to the master and to other shards."""
    said: list[FromShard | LaneMessages] = []
    (group,) = alone(("slave",))
    store, meter = LevelDBStore(path), SlaveMeter(path)
    return LeaderShard(genesis, SHARD, store, group, said.append, Alone(), meter), said


async def join_of(shard: LeaderShard, said: Sequence[object]) -> Join:
    """Start a shard, and return its request to join."""
    shard.driver.start()
    async with asyncio.timeout(PATIENCE_S):
        while not said:  # noqa: ASYNC110 - a list sends no events
            await asyncio.sleep(0.005)
    assert isinstance(said[0], Join)
    return said[0]

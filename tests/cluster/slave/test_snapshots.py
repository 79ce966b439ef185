"""The answers of a slave while another one copies its shard."""

import asyncio
from pathlib import Path

import pytest

from cluster.slave.snapshots import Snapshots
from quarkparsec.errors import Unavailable
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.replication.state_sync.block_replayer import BlockReplayer
from quarkparsec.root.genesis import genesis_root_block
from quarkparsec.root.orders import welcome_order
from quarkparsec.root.shard_tracker import TrackedShard
from quarkparsec.wire.copies import ReadRows, Rows, unpack_rows
from quarkparsec.wire.epoch import Join, Welcome
from quarkparsec.wire.moves import MoveId
from tests.cluster.slave.lone_leader import GENESIS, SHARD, join_of, open_leader_shard
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S


def welcome(join: Join) -> Welcome:
    """The master's answer, on a chain that only has its genesis block."""
    root = genesis_root_block(GENESIS)
    return welcome_order(root, [root.hash], 1, TrackedShard(SHARD, join.join_attempt))


def test_a_shard_is_only_copied_after_it_has_joined(tmp_path: Path) -> None:
    """Until then, its database doesn't say which root block it has applied, so the copy couldn't follow."""

    async def scene() -> Rows:
        shard, said = open_leader_shard(tmp_path)
        join = await join_of(shard, said)
        snapshots = Snapshots()
        query = ReadRows(SHARD, MoveId(1, 1), b"")
        answering = asyncio.create_task(snapshots.handle(shard, query))
        await asyncio.sleep(0.05)
        assert not answering.done()
        shard.driver.step(welcome(join))
        rows = await asyncio.wait_for(answering, PATIENCE_S)
        with pytest.raises(Unavailable, match="was released"):  # with its last rows
            await snapshots.handle(shard, ReadRows(SHARD, query.move, b"a"))
        snapshots.close()
        shard.close()
        assert isinstance(rows, Rows)
        return rows

    copied = MemoryStore()
    copied.write(dict(unpack_rows(run_steadily(scene()).packed)), sync=True)
    assert BlockReplayer(GENESIS, SHARD, copied).root.epoch == 0

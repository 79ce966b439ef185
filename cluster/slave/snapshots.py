"""The server side of state sync: serves a shard's rows and blocks to another slave or a backup, while the shard
works.

The rows come from a snapshot of the database. It costs nothing to make, but while it exists, the database keeps
everything that was overwritten since. So an unused snapshot is released after a while, and the copy has to start
over.
"""

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Final, NamedTuple

from cluster.disk.leveldb import LevelDBReader
from cluster.limits import COPIED_BLOCKS_BYTES_MAX, COPIED_ROWS_BYTES, SNAPSHOTS_MAX
from cluster.slave.leader_shard import LeaderShard
from quarkparsec.errors import InvalidInput, Unavailable
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.types import Epoch, ShardId
from quarkparsec.wire.copies import (
    BlocksAfter,
    CopyQuery,
    ReadBlocksAfter,
    ReadRows,
    Row,
    Rows,
    pack_rows,
)
from quarkparsec.wire.moves import MoveId

SNAPSHOT_IDLE_MS: Final = 30_000
"""An unused snapshot is released after this time. While it exists, LevelDB can't delete what was overwritten."""

_END: Final = b"\xff"
"""Greater than every key."""


class _Snapshot(NamedTuple):
    reader: LevelDBReader
    total_bytes: int
    timer: asyncio.TimerHandle
    """Releases the snapshot if it isn't used."""


class Snapshots:
    """Answers slaves that copy shards. There are few snapshots at a time, each for one copy."""

    def __init__(self) -> None:
        self._thread: Final = ThreadPoolExecutor(1, "snapshot")
        self._snapshots: Final[dict[tuple[ShardId, MoveId], _Snapshot]] = {}

    async def handle(self, shard: LeaderShard, query: CopyQuery) -> Rows | BlocksAfter:
        """Answer one query about a shard. Raises Unavailable."""
        match query:
            case ReadRows():
                return await self._rows(shard, query)
            case ReadBlocksAfter():
                blocks, shard_count = shard.blocks(), shard.shard_count
                epoch = Epoch(query.epoch)
                return await self._in_thread(lambda: _blocks_after(blocks, epoch, shard_count))

    def drop(self, shard_id: ShardId, move: MoveId) -> None:
        """Release the snapshot of a copy."""
        snapshot = self._snapshots.pop((shard_id, move), None)
        if snapshot is not None:
            snapshot.timer.cancel()

    def close(self) -> None:
        """Release all snapshots and stop the thread."""
        for shard_id, move in list(self._snapshots):
            self.drop(shard_id, move)
        self._thread.shutdown(wait=True, cancel_futures=True)

    async def _rows(self, shard: LeaderShard, query: ReadRows) -> Rows:
        copy = shard.shard_id, query.move
        if not query.after:
            await shard.joined()
            self._make_room()
            self._keep(copy, shard.store.snapshot(), shard.store.size_bytes())
        snapshot = self._snapshots.get(copy)
        if snapshot is None:
            raise Unavailable(
                f"the snapshot of shard {shard.shard_id} was released; start the copy again"
            )
        snapshot.timer.cancel()
        self._keep(copy, snapshot.reader, snapshot.total_bytes)
        rows = await self._in_thread(lambda: _rows_after(snapshot, query.after))
        if not rows.last:  # otherwise finished copies would displace one that is under way
            self.drop(*copy)
        return rows

    def _make_room(self) -> None:
        while len(self._snapshots) >= SNAPSHOTS_MAX:
            self.drop(*next(iter(self._snapshots)))

    def _keep(self, copy: tuple[ShardId, MoveId], reader: LevelDBReader, total_bytes: int) -> None:
        """Store the snapshot for `copy`, and start its idle timer."""
        loop = asyncio.get_running_loop()
        timer = loop.call_later(SNAPSHOT_IDLE_MS / 1000, self.drop, *copy)
        self._snapshots[copy] = _Snapshot(reader, total_bytes, timer)

    async def _in_thread[Response](self, work: Callable[[], Response]) -> Response:
        return await asyncio.get_running_loop().run_in_executor(self._thread, work)


def _rows_after(snapshot: _Snapshot, after: bytes) -> Rows:
    found: list[Row] = []
    size_bytes = 0
    for key, value in snapshot.reader.scan(after + b"\x00" if after else b"", _END):
        found.append((key, value))
        size_bytes += len(key) + len(value)
        if size_bytes >= COPIED_ROWS_BYTES:
            return Rows(pack_rows(found), key, snapshot.total_bytes)
    return Rows(pack_rows(found), b"", snapshot.total_bytes)


def _blocks_after(blocks: BlockStore, epoch: Epoch, shard_count: int) -> BlocksAfter:
    encoded: list[bytes] = []
    size_bytes = 0
    root_epoch, _ = blocks.last_root() or (0, b"")
    for number in blocks.epochs_after(epoch):
        if size_bytes >= COPIED_BLOCKS_BYTES_MAX:
            return BlocksAfter(encoded, False, root_epoch, shard_count)
        block = blocks.block(number)
        if block is None:
            raise InvalidInput(f"there is no block {number}")
        encoded.append(block.encode())
        size_bytes += len(encoded[-1])
    return BlocksAfter(encoded, True, root_epoch, shard_count)

"""State sync: copies a shard from another slave, from the first row to the last block.

    fetch       copy the rows of a snapshot, while the shard keeps working
    verify      compare the copied state with the state root on the root chain
    follow      replay the blocks that the shard has made since, until the copy is close behind, and then keep up
    complete    while the shard pauses, fetch the last blocks, and make everything durable

Each copy has its own thread and database, and takes one of these steps at a time.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from time import monotonic
from typing import Any, Final

from cluster.disk.leveldb import LevelDBStore
from cluster.limits import FOLLOW_INTERVAL_MS, SNAPSHOTS_MAX
from cluster.runtime.driver import now_ms
from cluster.slave.verification import verify
from quarkparsec.chain.block import RootBlock, ShardBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import Corrupt, Unavailable, answer_of
from quarkparsec.replication.state_sync.block_replayer import BEFORE_ALL, BlockReplayer
from quarkparsec.replication.state_sync.snapshot import SnapshotClient
from quarkparsec.types import Epoch, Hash32, ShardId
from quarkparsec.wire.autopilot import COPY_MB_PER_S
from quarkparsec.wire.copies import (
    BlocksAfter,
    ReadBlocksAfter,
    ReadRootHashes,
    RootHashes,
    Rows,
)
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.moves import CopyProgress, MoveId, MoveStage
from quarkparsec.wire.queries import Encoded
from quarkparsec.wire.root_queries import ReadRootBlock

CLOSE_BEHIND_MS: Final = 250
"""A copy that can catch up within this time is close enough for the cutover. The shard pauses for about as long."""

CATCHING_UP_MS_MAX: Final = 300_000
"""A copy that isn't close by then never will be: the shard works faster than the copy can follow."""

MASTER_TIMEOUT_MS: Final = 30_000
"""How long a copy waits for a leading master. A failover takes a few seconds."""

SendRequest = Callable[[Message], Awaitable[Message]]
"""Sends a request to another process. Raises Unavailable."""

FETCHES_MAX: Final = SNAPSHOTS_MAX // 2
"""The snapshots that a slave fetches at once. More would displace each other at their source."""


class ShardCopy:
    """A copy of one shard."""

    def __init__(
        self,
        genesis: Genesis,
        shard_id: ShardId,
        move: MoveId,
        path: Path,
        ask_source: SendRequest,
        request_master: SendRequest,
        limiter: CopyLimiter,
    ) -> None:
        self._limiter: Final = limiter
        self._is_queued = False
        """Whether the copy waits for other copies of this slave."""
        self._genesis: Final = genesis
        self._shard_id: Final = shard_id
        self._move: Final = move
        self._path: Final = path
        self._request_source: Final = ask_source
        self._request_master: Final = request_master
        self._thread: Final = ThreadPoolExecutor(1, f"copy-{shard_id}")
        self._lock: Final = asyncio.Lock()
        self._store: LevelDBStore | None = None
        self._replayer: BlockReplayer | None = None
        self._stage = MoveStage.COPYING
        self._snapshot: Final = SnapshotClient(shard_id, move)

    @property
    def progress(self) -> CopyProgress:
        """The progress of the copy."""
        return CopyProgress(
            self._shard_id,
            self._move,
            self._stage,
            self._snapshot.row_count,
            self._snapshot.size_bytes,
            self._snapshot.total_bytes,
        )

    @property
    def position(self) -> int | None:
        """A number that grows with each piece and each block; None while the copy is queued or verified."""
        if self._is_queued or self._stage is MoveStage.VERIFYING:
            return None
        replayer = self._replayer
        return self._snapshot.row_count + (replayer.header.number if replayer else 0)

    async def make(self) -> None:
        """Fetch, verify and follow until the copy is close behind. Raises Unavailable, Corrupt."""
        async with self._lock:
            await self._fetch()
            self._stage = MoveStage.VERIFYING
            await verify(self._path, await self._committed_state_root())
            self._stage = MoveStage.CATCHING_UP
            await self._open_close_behind()

    async def catch_up(self) -> None:
        """Bring an outdated database up to date by replaying blocks, and sync it. Raises Unavailable, Corrupt."""
        async with self._lock:
            await self._open_close_behind()
            await self._in_thread(self._opened_replayer().settle)

    async def keep_up(self) -> None:
        """Follow the shard until the task is cancelled."""
        while True:
            await asyncio.sleep(FOLLOW_INTERVAL_MS / 1000)
            async with self._lock:
                await self._follow()

    async def complete(self, block_hash: Hash32) -> None:
        """Replay up to the last block, and make everything durable. Raises Unavailable, Corrupt."""
        async with self._lock:
            replayer = self._opened_replayer()
            # Also without a new block: replicas that have applied a later root block couldn't follow the copy.
            await self._follow_some()
            while replayer.header.hash != block_hash:
                if not await self._follow_some():
                    raise Corrupt(
                        f"the copy of shard {self._shard_id} doesn't end with the block that the root chain names"
                    )
            await self._in_thread(replayer.settle)
            await self._close_store()

    async def close(self) -> None:
        """Close the database and stop the thread."""
        async with self._lock:
            await self._close_store()
            self._thread.shutdown(wait=True, cancel_futures=True)

    # --- the snapshot

    async def _fetch(self) -> None:
        self._is_queued = True
        async with self._limiter.fetches:
            self._is_queued = False
            while (request := self._snapshot.request) is not None:
                before_bytes = self._snapshot.size_bytes
                await self._in_thread(self._put, await self._query_source(request, Rows))
                await self._limiter.pay_for(self._snapshot.size_bytes - before_bytes)

    def _put(self, piece: Rows) -> None:
        self._open_store().write(self._snapshot.take(piece), sync=False)

    async def _committed_state_root(self) -> Hash32:
        """Return the state root of the copy's last block. Raises Corrupt unless that block is on the root chain."""
        await self._open()
        replayer = self._opened_replayer()
        epoch = replayer.named_by
        answer = await self._query_master(ReadRootBlock(epoch, b""))
        if not isinstance(answer, Encoded):
            raise Corrupt(f"the copy is at root block {epoch}, which isn't on the root chain")
        root = RootBlock.decode(answer.value)
        is_on_chain = replayer.root in (BEFORE_ALL, (root.number, root.hash))
        named = root.summaries[self._shard_id].block_hash
        if not is_on_chain or named != replayer.header.hash:
            raise Corrupt(f"the copy's last block isn't the one in root block {epoch}")
        await self._close_store()
        return replayer.header.state_root

    # --- following

    async def _open_close_behind(self) -> None:
        """Open the copy, and follow the shard until the copy is close behind."""
        await self._open()
        async with asyncio.timeout(CATCHING_UP_MS_MAX / 1000):
            while not await self._follow():
                pass

    async def _follow(self) -> bool:
        """Catch up with the shard. Returns whether that was quick enough for the cutover."""
        began = time.monotonic()
        while not await self._follow_some():
            pass
        return (time.monotonic() - began) * 1000 <= CLOSE_BEHIND_MS

    async def _follow_some(self) -> bool:
        """Replay the next blocks. Returns whether these were all for now."""
        replayer = self._opened_replayer()
        query = ReadBlocksAfter(self._shard_id, replayer.header.number)
        answer = await self._query_source(query, BlocksAfter)
        replayer.check_place(answer.shard_count)
        for encoded in answer.blocks:
            block = ShardBlock.decode(encoded)
            hashes = await self._root_hashes(replayer, block.header.number)
            await self._in_thread(replayer.follow, block, hashes)
        if answer.are_all and answer.root_epoch > replayer.root.epoch:
            epoch = Epoch(answer.root_epoch)
            hashes = await self._root_hashes(replayer, epoch)
            await self._in_thread(replayer.reach, epoch, hashes)
        return answer.are_all

    async def _root_hashes(self, replayer: BlockReplayer, epoch: Epoch) -> list[Hash32]:
        """Fetch the hashes of the root blocks that the copy lacks up to `epoch`, as far back as contracts can read
        them.
        """
        first = replayer.first_missing(epoch)
        hashes: list[Hash32] = []
        while first + len(hashes) <= epoch:
            answer = await self._query_master(ReadRootHashes(first + len(hashes), epoch))
            if not isinstance(answer, RootHashes) or not answer.hashes:
                raise Corrupt(f"root block {epoch} isn't on the root chain")
            hashes += map(Hash32, answer.hashes)
        return hashes

    # --- within

    def _opened_replayer(self) -> BlockReplayer:
        if self._replayer is None:
            raise Unavailable("the copy isn't open")
        return self._replayer

    async def _open(self) -> None:
        await self._in_thread(self._open_replayer)

    def _open_replayer(self) -> None:
        self._replayer = BlockReplayer(self._genesis, self._shard_id, self._open_store())

    def _open_store(self) -> LevelDBStore:
        if self._store is None:
            self._store = LevelDBStore(self._path)
        return self._store

    async def _close_store(self) -> None:
        store, self._store, self._replayer = self._store, None, None
        if store is not None:
            await self._in_thread(store.close)

    async def _query_master(self, query: Message) -> Message:
        """Send `query` to the leading master, retrying during a failover. Raises Unavailable."""
        deadline_ms = now_ms() + MASTER_TIMEOUT_MS
        while True:
            try:
                return await self._request_master(query)
            except Unavailable:
                if now_ms() >= deadline_ms:
                    raise
            await asyncio.sleep(FOLLOW_INTERVAL_MS / 1000)

    async def _query_source[Response](self, query: Message, kind: type[Response]) -> Response:
        return answer_of("the source", await self._request_source(query), kind, Corrupt)

    async def _in_thread[Response](
        self, work: Callable[..., Response], *arguments: Any
    ) -> Response:
        """Run `work` in the copy's thread. A cancelled caller still waits until it has ended."""
        loop = asyncio.get_running_loop()
        done = loop.run_in_executor(self._thread, lambda: work(*arguments))
        try:
            return await asyncio.shield(done)
        except asyncio.CancelledError:
            await asyncio.wait((done,))
            raise


class CopyLimiter:
    """A rate limiter for all copies that one slave fetches, so that blocks keep their share of the network."""

    def __init__(self) -> None:
        self.mb_per_s = COPY_MB_PER_S
        self.fetches: Final = asyncio.Semaphore(FETCHES_MAX)
        """Held while a snapshot is fetched."""
        self._allowed_at_s = 0.0
        """When the rate will have allowed all bytes so far."""

    async def pay_for(self, size_bytes: int) -> None:
        """Count bytes that have arrived, and wait until the rate has allowed all earlier ones."""
        wait_s = max(0.0, self._allowed_at_s - monotonic())
        self._allowed_at_s = monotonic() + wait_s + size_bytes / (self.mb_per_s * 2**20)
        await asyncio.sleep(wait_s)

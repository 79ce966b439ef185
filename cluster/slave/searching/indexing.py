"""Keeps the index of each database up to date, whether the slave leads its shard or follows.

Old blocks are traced only while no database has anything else to index. That takes a sandbox, like a client's trace.

Damage ends the indexing of its database, but doesn't stop the shard: it may be in old blocks that nobody ever needs.
"""

import asyncio
import contextlib
import logging
from collections.abc import Awaitable, Callable, Iterator
from functools import partial
from typing import Final
from weakref import WeakSet

from cluster.bus.identity import Identity
from cluster.slave.calls import Calls
from cluster.slave.open_shard import OpenShard
from cluster.slave.searching.time_slices import TimeSlices
from cluster.slave.shard_copy import SendRequest
from quarkparsec.chain.block import RootBlock
from quarkparsec.errors import Corrupt, PrunedHistory, Rejected, Unavailable, answer_of
from quarkparsec.limits import INDEX_POLL_MS
from quarkparsec.primitives.store import Reader, WriteBatch
from quarkparsec.shard.blocks.building import Callees
from quarkparsec.shard.index.indexer import Indexer
from quarkparsec.shard.index.steps import Steps
from quarkparsec.shard.index.tracing import callees_in, query_for, untraced_blocks
from quarkparsec.types import Epoch
from quarkparsec.wire.queries import Encoded
from quarkparsec.wire.root_queries import ReadRootBlock
from quarkparsec.wire.traces import Traces

log = logging.getLogger("index")


class Indexing:
    """The indexing of one slave."""

    def __init__(
        self,
        identity: Identity,
        shards: Callable[[], list[OpenShard]],
        slices: TimeSlices,
        calls: Calls,
        request_master: SendRequest,
    ) -> None:
        """`shards` returns the open shards."""
        self._first_shard_count: Final = identity.genesis.shard_count
        self._is_enabled: Final = not identity.config.limits_in_force.is_index_disabled
        self._shards: Final = shards
        self._slices: Final = slices
        self._calls: Final = calls
        self._request_master: Final = request_master
        self._indexers: dict[OpenShard, Indexer] = {}
        self._damaged: Final = WeakSet[OpenShard]()

    async def run(self) -> None:
        """Run until the task is cancelled."""
        while True:
            self._indexers = {
                shard: self._indexers.get(shard) or Indexer(is_enabled=self._is_enabled)
                for shard in self._shards()
            }
            if not (await self._in_turn(self._index) or await self._in_turn(self._trace)):
                await asyncio.sleep(INDEX_POLL_MS / 1000)

    async def _in_turn(self, work: Callable[[OpenShard, Indexer], Awaitable[bool]]) -> bool:
        """Do a piece of work for each shard. Returns whether there may be more at once."""
        has_more = False
        for shard, indexer in self._indexers.items():
            # An unavailable shard is retried later, and a full disk is reported by its machine.
            with contextlib.suppress(Unavailable):
                has_more |= await work(shard, indexer)
        return has_more

    async def _index(self, shard: OpenShard, indexer: Indexer) -> bool:
        return await self._write(shard, indexer.next_batch) and indexer.is_behind

    async def _trace(self, shard: OpenShard, indexer: Indexer) -> bool:
        with self._using(shard):
            tried: dict[int, Callees | None] = dict.fromkeys(untraced_blocks(shard.store))
        for epoch in tried:
            try:
                tried[epoch] = await self._callees(shard, epoch)
            except (PrunedHistory, Rejected) as refusal:
                log.debug("block %d of shard %d isn't traced: %s", epoch, shard.shard_id, refusal)
        return bool(tried) and await self._write(shard, partial(indexer.add_callees, tried=tried))

    async def _callees(self, shard: OpenShard, epoch: int) -> Callees:
        """Trace the shard's block of `epoch`, and return the accounts that it has called. Raises Rejected,
        Unavailable.
        """
        shard_count = self._first_shard_count
        if shard.shard_count != shard_count:
            answer = await self._request_master(ReadRootBlock(Epoch(epoch - 1), b""))
            parent = answer_of("the master", answer, Encoded, Unavailable)
            shard_count = RootBlock.decode(parent.value).shard_count
        with self._using(shard):
            answer = await self._calls.handle(shard, query_for(shard.store, epoch, shard_count))
        return callees_in(answer_of("a sandbox", answer, Traces))

    async def _write(self, shard: OpenShard, steps: Callable[[Reader], Steps[WriteBatch]]) -> bool:
        """Make a batch from a snapshot, and write it. Returns whether it had any rows. Raises Unavailable."""
        with self._using(shard):
            if batch := await self._slices.run(steps(shard.store.snapshot())):
                await shard.in_thread(partial(shard.store.write, batch, sync=False))
        return bool(batch)

    @contextlib.contextmanager
    def _using(self, shard: OpenShard) -> Iterator[None]:
        """Keep a database open while the context lasts. Raises Unavailable if it is closed or damaged."""
        if shard.driver.failed.done() or shard in self._damaged or shard not in self._shards():
            raise Unavailable(f"shard {shard.shard_id} can't be indexed")
        with shard.in_use():
            try:
                yield
            except Corrupt as damage:
                self._damaged.add(shard)
                log.warning(
                    "indexing of shard %d has stopped: %s; check it with quarkparsec audit",
                    shard.shard_id,
                    damage,
                )
                raise Unavailable(str(damage)) from damage

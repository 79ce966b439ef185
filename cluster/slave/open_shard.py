"""A shard's database while it is open, and the requests that use it or wait for it.

A replica answers queries as soon as it has applied the epoch that they ask about. So every replica gives the same
answer.
"""

from __future__ import annotations

import asyncio
import contextlib
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Final, TypeVar

from cluster.disk.checkpoint import split_database
from cluster.disk.leveldb import LevelDBStore
from cluster.disk.shard_folders import shard_folder
from cluster.limits import HEAVY_QUERIES_MAX
from cluster.runtime.driver import Driver
from cluster.runtime.throttle import Throttle
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import Corrupt, Elsewhere, Unavailable
from quarkparsec.limits import CATCH_UP_TIMEOUT_MS
from quarkparsec.replication.stream import read_replica
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.events import DatabaseSplit, SplitDatabase
from quarkparsec.shard.queries.shard import Shard
from quarkparsec.shard.queries.table import decode_query, encode_response
from quarkparsec.types import ShardId
from quarkparsec.wire.queries import QueryRequest, Response
from quarkparsec.wire.replication import ReplicaState

Result = TypeVar("Result")

_KEPT_S: Final = 0.1
"""How long queries share a snapshot at most. It keeps the database from deleting old rows."""


class OpenShard(ABC):
    """A replica with its database. The driver's machine writes to it."""

    driver: Driver
    """Runs the machine that writes to the database."""

    def __init__(self, genesis: Genesis, shard_id: ShardId, store: LevelDBStore) -> None:
        self.shard_id: Final = shard_id
        self.store: Final = store
        self._genesis: Final = genesis
        self._thread: Final = ThreadPoolExecutor(1, f"shard-{shard_id}")
        """Runs the machine's jobs and writes."""
        self._users = 0
        """The number of requests that are using the database."""
        self._user_left: Final = asyncio.Event()
        self._waiting: list[tuple[Callable[[], bool], asyncio.Future[None]]] = []
        self._throttle: Final = Throttle(HEAVY_QUERIES_MAX, 1, f"shard {shard_id} is busy")
        """Gives heavy queries at most half of the time."""
        self._kept: Shard | None = None
        """The data of the last answer, with its snapshot, until the machine's next step."""

    @property
    @abstractmethod
    def epoch(self) -> int:
        """The last root block that has been applied here."""

    @property
    @abstractmethod
    def shard_count(self) -> int:
        """The number of shards that this one knows of."""

    @abstractmethod
    def shard(self, shard_count: int) -> Shard:
        """The data for an answer."""

    def answer_at_once(self, asked: QueryRequest) -> Response | None:
        """Answer a query, unless it has to wait for a block, a split or a thread. Raises the query's errors."""
        query = decode_query(asked.query)
        if query.since > self.epoch or asked.shard_count != self.shard_count:
            return None
        if (shard := self._kept) is None:
            shard = self._kept = self.shard(asked.shard_count)
            asyncio.get_running_loop().call_later(_KEPT_S, self._drop_kept)
        return None if query.is_heavy(shard) else Response(encode_response(query, shard))

    async def handle(self, asked: QueryRequest) -> Response:
        """Answer a query. Raises the query's errors, and Unavailable."""
        query = decode_query(asked.query)
        await self.reached(query.since)
        shard = self.shard(asked.shard_count)
        if query.is_heavy(shard):
            async with self._throttle.turn():
                return Response(await self.in_thread(partial(encode_response, query, shard)))
        return Response(encode_response(query, shard))

    async def reached(self, epoch: int) -> None:
        """Wait until the shard has applied root block `epoch`. Raises Unavailable."""
        await self._until(lambda: self.epoch >= epoch)

    async def split_into(self, shard_count: int) -> None:
        """Wait until there are `shard_count` shards. Raises Elsewhere if there are already more, and Unavailable."""
        await self._until(lambda: self.shard_count >= shard_count)
        if self.shard_count > shard_count:
            raise Elsewhere(f"shard {self.shard_id} was split")

    @contextlib.contextmanager
    def in_use(self) -> Iterator[None]:
        """Keep the database open while the context lasts. If the database turns out to be damaged, stop the shard."""
        self._users += 1
        try:
            yield
        except Corrupt as damage:
            self.driver.fail(damage)
            raise Unavailable(
                f"shard {self.shard_id} has stopped because its database is damaged: {damage}"
            ) from damage
        finally:
            self._users -= 1
            self._user_left.set()

    async def in_thread(self, work: Callable[[], Result]) -> Result:
        """Use the database in a thread. If the caller is cancelled, it waits until the thread is done: LevelDB can't
        be closed meanwhile. Raises Unavailable.
        """
        with self.in_use():
            done = asyncio.get_running_loop().run_in_executor(None, work)
            try:
                return await asyncio.shield(done)
            finally:
                await asyncio.wait((done,))

    async def retire(self, reason: Unavailable) -> None:
        """Stop the shard. Waiting requests fail with `reason`, running ones finish, then the database is closed."""
        self.driver.stop()
        for _, waiter in self._waiting:
            if not waiter.done():
                waiter.set_exception(reason)
        while self._users:
            self._user_left.clear()
            await self._user_left.wait()
        await asyncio.to_thread(self.close)

    def close(self) -> None:
        """Stop the machine and close the database."""
        self.driver.stop()
        self._thread.shutdown(wait=True, cancel_futures=True)
        self._kept = None
        self.store.close()

    def has(self) -> ReplicaState:
        """What is in the database."""
        return read_replica(self.store.snapshot())

    def blocks(self) -> BlockStore:
        """A snapshot of the committed blocks."""
        return BlockStore(self.store.snapshot())

    def _make_half(self, effect: SplitDatabase, created: Callable[[ShardId], None]) -> None:
        """Make the database of a new half in the machine's thread. Then call `created`, and tell the machine."""
        half = self.store.path.with_name(shard_folder(effect.shard_id))

        def then(_: None) -> None:
            created(effect.shard_id)
            self.driver.step(DatabaseSplit(effect.shard_id))

        self.driver.do(lambda: split_database(self.store.path, half, effect.born), then)

    async def _until(self, holds: Callable[[], bool]) -> None:
        if holds():
            return
        waiter: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._waiting.append((holds, waiter))
        try:
            async with asyncio.timeout(CATCH_UP_TIMEOUT_MS / 1000):
                await waiter
        except TimeoutError as error:
            raise Unavailable(
                f"shard {self.shard_id} is catching up, try again in a moment"
            ) from error

    def _drop_kept(self) -> None:
        self._kept = None

    def _wake(self) -> None:
        """The machine has taken a step: continue the requests that have waited for it."""
        self._kept = None
        if not self._waiting:
            return
        for holds, waiter in self._waiting:
            if not waiter.done() and holds():
                waiter.set_result(None)
        self._waiting = [one for one in self._waiting if not one[1].done()]

"""A shard's database while it is open, and the requests that use it or wait for it.

A replica answers queries as soon as it has applied the epoch that they ask about. So every replica gives the same
answer.
"""

import asyncio
import contextlib
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Final

from cluster.disk.checkpoint import split_database
from cluster.disk.leveldb import LevelDBStore
from cluster.disk.shard_folders import shard_folder
from cluster.disk.threads import run_in_thread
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

_SHARED_S: Final = 0.1
"""The longest time for which queries share one snapshot. A snapshot keeps the database from deleting old rows."""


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
        """The waiting requests: a condition, and the future that is resolved once it holds."""
        self._throttle: Final = Throttle(HEAVY_QUERIES_MAX, 1, f"shard {shard_id} is busy")
        """Gives heavy queries at most half of the time."""
        self._shared_view: Shard | None = None
        """The view that queries share, with its snapshot. It is dropped after `_SHARED_S`."""
        self._shared_at = 0, 0
        """The number of writes and of shards at which that view was made."""

    @property
    @abstractmethod
    def epoch(self) -> int:
        """The last root block that has been applied here."""

    @property
    @abstractmethod
    def shard_count(self) -> int:
        """The cluster's shard count according to this replica's database."""

    @abstractmethod
    def shard(self, shard_count: int) -> Shard:
        """Return a view of the shard's data for answering queries that assume `shard_count` shards."""

    def answer_at_once(self, request: QueryRequest) -> Response | None:
        """Answer a query, or return None if it must wait for a block, a split or a thread. Raises the query's
        errors."""
        query = decode_query(request.query)
        if query.since > self.epoch or request.shard_count != self.shard_count:
            return None
        shard = self.shared_view()
        return None if query.is_heavy(shard) else Response(encode_response(query, shard))

    def shared_view(self) -> Shard:
        """Return the view of the shard's data that the queries of this moment share."""
        moment = self.store.writes, self.shard_count
        if self._shared_view is None or self._shared_at != moment:
            if self._shared_view is None:
                asyncio.get_running_loop().call_later(_SHARED_S, self._drop_shared_view)
            self._shared_at = moment
            self._shared_view = self.shard(self.shard_count)
        return self._shared_view

    async def handle(self, request: QueryRequest) -> Response:
        """Answer a query. Raises the query's errors, and Unavailable."""
        query = decode_query(request.query)
        await self.reached(query.since)
        shard = self.shard(request.shard_count)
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

    async def in_thread[Result](self, work: Callable[[], Result]) -> Result:
        """Run `work`, which uses the database, in a thread. Raises Unavailable.

        A cancelled caller still waits for the thread, because LevelDB mustn't be closed meanwhile.
        """
        with self.in_use():
            return await run_in_thread(work)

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
        self._shared_view = None
        self.store.close()

    def has(self) -> ReplicaState:
        """Return the replica's state, by which the master chooses a replica to promote."""
        return read_replica(self.store.snapshot())

    def blocks(self) -> BlockStore:
        """Return a snapshot of the committed blocks."""
        return BlockStore(self.store.snapshot())

    def _make_half(self, effect: SplitDatabase, created: Callable[[ShardId], None]) -> None:
        """Make the database of a new half in the machine's thread. Then call `created`, and tell the machine."""
        half = self.store.path.with_name(shard_folder(effect.shard_id))

        def then(_: None) -> None:
            created(effect.shard_id)
            self.driver.step(DatabaseSplit(effect.shard_id))

        self.driver.do(lambda: split_database(self.store.path, half, effect.born), then)

    async def _until(self, holds: Callable[[], bool]) -> None:
        """Wait until `holds` returns True after a step of the machine. Raises Unavailable after a timeout."""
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

    def _drop_shared_view(self) -> None:
        self._shared_view = None

    def _wake(self) -> None:
        """Resume the requests whose condition holds now. Call this after each step of the machine."""
        if not self._waiting:
            return
        for holds, waiter in self._waiting:
            if not waiter.done() and holds():
                waiter.set_result(None)
        self._waiting = [(holds, waiter) for holds, waiter in self._waiting if not waiter.done()]

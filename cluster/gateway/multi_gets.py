"""Request coalescing: the small reads of all connections go to each shard in one message (`queries.multi_get`).

The messages leave at a *tick*, and so do single transactions. A tick comes when the event loop has handled all that
was ready. But after a tick that has carried several requests, the next one waits a moment. So a lone request never
waits, and the busier a gateway is, the less each request costs it and the slaves.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Collection, Iterable, MutableSequence
from functools import partial
from time import monotonic
from typing import Final

from cluster.gateway.root_tracker import RootTracker
from cluster.gateway.slaves import Slaves
from quarkparsec.errors import Elsewhere, PrunedHistory, QuarkparsecError, Unavailable
from quarkparsec.limits import LENT_AT_ONCE_MAX
from quarkparsec.shard.calls.block_rows import Row
from quarkparsec.types import ShardId
from quarkparsec.wire.queries import GotValue, MultiGet, MultiGot

PAUSE_S: Final = 0.000_3
"""After a tick, the next one waits so long for each request beyond the first that it has carried."""

PAUSE_PER_SHARD_S: Final = 0.001
PAUSE_S_MAX: Final = 0.016
"""The longest pause: for each shard, because each needs a message, and in all."""

_TIMER_S_MIN: Final = 0.000_5
"""The event loop rounds timers to milliseconds, so a shorter pause is none."""


class _Batch:
    """The keys of one message, and the requests that wait for its answer."""

    __slots__ = ("callbacks", "error", "shard_id", "values")

    def __init__(self, shard_id: int) -> None:
        self.shard_id: Final = ShardId(shard_id)
        self.values: dict[bytes, GotValue] = {}
        self.callbacks: Final = deque[Callable[[], None]]()
        self.error = ""


RowsCallback = Callable[[dict[Row, bytes], str], None]
"""Gets the rows that have come, and the error of a shard that is unavailable, or ""."""


class _Join:
    """Calls a function when all of some batches have their answers."""

    __slots__ = ("_open", "_then")

    def __init__(self, batches: Collection[_Batch], then: Callable[[], None]) -> None:
        self._open, self._then = len(batches), then
        for batch in batches:
            batch.callbacks.append(self._on_batch)

    def _on_batch(self) -> None:
        self._open -= 1
        if not self._open:
            self._then()


class MultiGets:
    """The multi-gets of one gateway. A value is None if its shard can't give it at once, or has been split or moved;
    the caller then sends the query that waits and retries."""

    def __init__(self, root: RootTracker, slaves: Slaves, *, is_in_process: bool) -> None:
        """If the shards are in this process, there are no messages to save, and every value is None."""
        self._root: Final = root
        self._slaves: Final = slaves
        self._is_in_process: Final = is_in_process
        self._open: dict[tuple[int, int, int], _Batch] = {}
        """The batches of the next tick, by shard, number of shards and epoch."""
        self._sending: Final[set[asyncio.Task[None]]] = set()
        self._at_tick: list[Callable[[], None]] = []
        self._carried = 0
        """The requests that the next tick carries. A tick is scheduled whenever there are any."""
        self._next_tick_s = 0.0

    async def get(self, shard_id: int, shard_count: int, epoch: int, key: bytes) -> GotValue:
        """Read `key` from a shard that has applied `epoch`. Raises Unavailable."""
        if self._is_in_process:
            return None
        batch = self._add((shard_id, shard_count, epoch), key)
        await self._carry(batch.callbacks)
        if batch.error:
            raise Unavailable(batch.error)
        return batch.values[key]

    async def get_each(
        self, shards: Iterable[int], shard_count: int, epoch: int, key: bytes
    ) -> list[GotValue | Unavailable]:
        """Read `key` from each of `shards`, and return its value or the shard's error."""
        if self._is_in_process:
            return [None for _ in shards]
        batches = [self._add((shard_id, shard_count, epoch), key) for shard_id in shards]
        done: list[Callable[[], None]] = []
        waiter = self._carry(done)
        _Join(batches, done[0])
        await waiter
        return [Unavailable(one.error) if one.error else one.values[key] for one in batches]

    def get_rows(
        self, rows: Iterable[Row], shard_count: int, epoch: int, then: RowsCallback
    ) -> None:
        """Read `rows` of the state after `epoch`, at least one, and call `then`."""
        places: dict[Row, _Batch] = {}
        batch = None
        for row in rows:
            if batch is None or batch.shard_id != row[0] or len(batch.values) >= LENT_AT_ONCE_MAX:
                batch = self._add((row[0], shard_count, epoch), row[1])
            batch.values[row[1]], places[row] = None, batch
        batches, hand_over = set(places.values()), partial(_hand_over, places, then)
        if batch is not None and len(batches) == 1:
            batch.callbacks.append(hand_over)
        else:
            _Join(batches, hand_over)
        self._count_request()

    async def until_tick(self) -> None:
        """Wait for the next tick, unless that would come at once."""
        if self._next_tick_s - monotonic() >= _TIMER_S_MIN:
            await self._carry(self._at_tick)

    def close(self) -> None:
        """Withdraw the messages in flight."""
        for task in self._sending:
            task.cancel()

    def _add(self, route: tuple[int, int, int], key: bytes) -> _Batch:
        """Add `key` to the open batch of `route`. A full one leaves without waiting for the tick."""
        batch = self._open.get(route)
        if batch is None or len(batch.values) >= LENT_AT_ONCE_MAX:
            if batch is not None:
                self._start(route, batch)
            batch = self._open[route] = _Batch(route[0])
        batch.values[key] = None
        return batch

    def _carry(self, callbacks: MutableSequence[Callable[[], None]]) -> asyncio.Future[None]:
        """Let the next tick carry a request, and return a future that is done when `callbacks` are called."""
        waiter = asyncio.get_running_loop().create_future()
        callbacks.append(partial(_wake, waiter))
        self._count_request()
        return waiter

    def _count_request(self) -> None:
        self._carried += 1
        if self._carried == 1:
            if (pause_s := self._next_tick_s - monotonic()) >= _TIMER_S_MIN:
                asyncio.get_running_loop().call_later(pause_s, self._tick)
            else:
                asyncio.get_running_loop().call_soon(self._tick)

    def _tick(self) -> None:
        batches, callbacks, carried = self._open, self._at_tick, self._carried
        self._open, self._at_tick, self._carried = {}, [], 0
        longest_s = min(self._root.head().shard_count * PAUSE_PER_SHARD_S, PAUSE_S_MAX)
        self._next_tick_s = monotonic() + min((carried - 1) * PAUSE_S, longest_s)
        for route, batch in batches.items():
            self._start(route, batch)
        for callback in callbacks:
            callback()

    def _start(self, route: tuple[int, int, int], batch: _Batch) -> None:
        task = asyncio.get_running_loop().create_task(self._send(batch, *route[1:]))
        self._sending.add(task)
        task.add_done_callback(self._sending.discard)

    async def _send(self, batch: _Batch, shard_count: int, epoch: int) -> None:
        shard_id, keys = batch.shard_id, list(batch.values)
        try:
            request = MultiGet(shard_id, shard_count, epoch, keys)
            answer = await self._slaves.request_replica(shard_id, request, MultiGot)
            batch.values = dict(zip(keys, answer.values, strict=True))
        except Elsewhere, PrunedHistory:
            pass  # the single queries retry, or raise an error of the right kind
        except QuarkparsecError as error:
            if isinstance(error, Unavailable) and not self._slaves.has_older_replica(shard_id):
                batch.error = str(error)
        finally:
            while batch.callbacks:  # they refer to the batch, so none may stay
                batch.callbacks.popleft()()


def _hand_over(places: dict[Row, _Batch], then: RowsCallback) -> None:
    """Call `then` with the rows in `places` that their batches have brought."""
    fetched, error = {}, ""
    for row, batch in places.items():
        if type(value := batch.values[row[1]]) is bytes:
            fetched[row] = value
        else:
            error = error or batch.error
    then(fetched, error)


def _wake(waiter: asyncio.Future[None]) -> None:
    if not waiter.done():  # its client may have left
        waiter.set_result(None)

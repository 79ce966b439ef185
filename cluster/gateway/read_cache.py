"""Read cache and request coalescing for the most frequent reads: balances, nonces and calls.

An answer is cached with the hash of a block, and is valid only while that block is the latest. For a balance and a
nonce, that is the block of the shard that has answered. For the output of a call, which can read any shard, it is the
root block. The user of a development chain changes accounts without a block, so there nothing is cached or shared.

Cache misses go to the shards through a `Coalescer`: at once if the gateway is idle, and otherwise in batches. Nearly
all accounts live in their home shard, so that is asked first. Calls of different clients never share a batch, because
shards schedule calls by client.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections import defaultdict
from collections.abc import Awaitable, Callable, Hashable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import repeat
from typing import Final, Generic, TypeVar

from cluster.gateway.remote_calls import RemoteCalls
from cluster.gateway.router import Router
from cluster.limits import BATCH_MAX, BATCH_WAIT_MS, KNOWN_RESPONSES_MAX
from quarkparsec.chain.block import RootBlock
from quarkparsec.errors import Elsewhere, QuarkparsecError, Unavailable
from quarkparsec.jsonrpc.node import CallOutcome
from quarkparsec.limits import SMALL_INPUT_BYTES_MAX, SMALL_OUTPUT_BYTES_MAX
from quarkparsec.primitives.cache import Cache
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.shard.queries.accounts import AccountInfo, ReadAccount, ReadAccountInfos, info_of
from quarkparsec.shard.queries.table import encode_query, read_response
from quarkparsec.state.account import Account
from quarkparsec.state.history_contract import HISTORY_ADDRESS
from quarkparsec.types import Epoch, Recipient, ShardId, ShardKey, home_key, shard_of
from quarkparsec.wire.overrides import NO_OVERRIDES
from quarkparsec.wire.queries import QueryRequest, Response, SimpleCall

ShardAt = tuple[ShardId, int, Epoch]
"""A shard, the number of shards, and the epoch whose state is read."""

CallRoute = tuple[ShardAt, str, bool]
"""Where calls run, their client, and whether they are part of a JSON-RPC batch."""

Route = TypeVar("Route", bound=Hashable)
Item = TypeVar("Item", bound=Hashable)
Found = TypeVar("Found")


class AccountCache:
    """One gateway's cache of balances and nonces."""

    def __init__(
        self, router: Router, read: Callable[[ReadAccount], Awaitable[Account | None]]
    ) -> None:
        """`read` is the uncached way to read an account. It finds any account, and waits for shards that move."""
        self._router: Final = router
        self._read: Final = read
        self._cached: Final[Cache[Recipient, tuple[AccountInfo, ShardId, object]]] = Cache(
            KNOWN_RESPONSES_MAX
        )
        """By account: its balance and nonce, the shard that answered, and that shard's version then. An entry is
        valid while that version equals `_versions[shard]`.
        """
        self._versions: _Versions | None = None
        self._batches: Final[Coalescer[ShardAt, Recipient, AccountInfo]] = Coalescer(
            self._query_shard
        )

    async def account_info(self, recipient: Recipient, epoch: Epoch) -> AccountInfo:
        """Return the balance and the nonce of `recipient` after `epoch`. Raises Unavailable, PrunedHistory."""
        versions = self._versions_for(epoch)
        if versions is not None and recipient != HISTORY_ADDRESS:
            known = self._cached.get(recipient)
            if known is not None and epoch == versions.epoch and known[2] == versions[known[1]]:
                return known[0]
            count = versions.shard_count
            with suppress(Elsewhere):
                if (found := await self._read_from_shards(recipient, count, epoch)) is not None:
                    return found
        return info_of(await self._read(ReadAccount(recipient, epoch)))

    async def _read_from_shards(
        self, recipient: Recipient, count: int, epoch: Epoch
    ) -> AccountInfo | None:
        """Ask the home shard of `recipient`, and then the shard where it lives as a contract. `count` is the number
        of shards. Raises Elsewhere, Unavailable.
        """
        home = shard_of(home_key(recipient), count), count, epoch
        try:
            found = await self._batches.request_one(home, recipient)
        except Unavailable:  # a contract that lives elsewhere doesn't need its home
            if (
                found := (await self._read_away_from_home([recipient], count, epoch)).get(
                    recipient
                )
            ) is None:
                raise
        return found or (await self._read_away_from_home([recipient], count, epoch)).get(recipient)

    async def account_infos(
        self, recipients: Sequence[Recipient], epoch: Epoch
    ) -> Sequence[AccountInfo | None]:
        """Return the balance and the nonce of each of `recipients`, or None where it must be read alone. Raises
        Unavailable.
        """
        versions = self._versions_for(epoch)
        if versions is None:
            return [None] * len(recipients)
        known = self._cached.get_all(recipients if epoch == versions.epoch else ()).items()
        found = {
            recipient: info
            for recipient, (info, shard, version) in known
            if version == versions[shard]
        }
        if missing := [recipient for recipient in recipients if recipient not in found]:
            count = versions.shard_count
            found |= await self._batches.request(
                [
                    ((shard_of(home_key(recipient), count), count, epoch), recipient)
                    for recipient in missing
                ]
            )
            found |= await self._read_away_from_home(
                [recipient for recipient in missing if recipient not in found], count, epoch
            )
        found.pop(HISTORY_ADDRESS, None)  # no shard stores its nonce
        return list(map(found.get, recipients))

    def _versions_for(self, epoch: Epoch) -> _Versions | None:
        """Return the shards' versions at the head, or None if reads at `epoch` must bypass the cache: on a
        development chain, and before a migration, when home shards may not know where accounts were.
        """
        genesis, head = self._router.genesis, self._router.root.head()
        if genesis.development or epoch < genesis.first_block:
            return None
        if self._versions is None or self._versions.block is not head:
            self._versions = _Versions(head)
        return self._versions

    async def _read_away_from_home(
        self, recipients: Sequence[Recipient], count: int, epoch: Epoch
    ) -> dict[Recipient, AccountInfo]:
        """Read those `recipients` that the directory lists as contracts outside their home, from the shards where
        they live.
        """
        located = (await self._router.locate(recipients)).items()
        return await self._batches.request(
            ((shard_of(key, count), count, epoch), recipient)
            for recipient, (key, _) in located
            if key != home_key(recipient)
        )

    async def _query_shard(
        self, route: ShardAt, recipients: list[Recipient]
    ) -> list[AccountInfo | None]:
        """Read `recipients` from one shard, and cache the results if they are those of the head."""
        (shard_id, count, epoch), versions = route, self._versions
        query = ReadAccountInfos(shard_id, epoch, recipients)
        asked = QueryRequest(shard_id, count, encode_query(query))
        answer = await self._router.slaves.request_replica(shard_id, asked, Response)
        infos = read_response(query, answer.value)
        if versions is not None and versions.epoch == epoch:
            version = versions[shard_id]
            for recipient, info in zip(recipients, infos, strict=True):
                if info is not None:
                    self._cached.put(recipient, (info, shard_id, version))
        return infos


class _Versions(dict[ShardId, object]):
    """The version of each shard at a root block: the shard count, and the hash of its latest block. Computed
    lazily.
    """

    def __init__(self, block: RootBlock) -> None:
        self.block: Final = block
        self.epoch: Final = block.number
        self.shard_count: Final = block.shard_count

    def __missing__(self, shard_id: ShardId) -> object:
        # A split takes accounts from a shard before its next block.
        summaries = self.block.summaries
        latest = summaries[shard_id % len(summaries)].shard_header().hash
        return self.setdefault(shard_id, (self.shard_count, latest))


class CallCache:
    """Runs one gateway's calls, caching and coalescing the simple ones."""

    def __init__(self, router: Router, remote: RemoteCalls) -> None:
        self._router: Final = router
        self._remote: Final = remote
        self._head_hash = b""
        self._outputs: Cache[SimpleCall, bytes] = Cache(KNOWN_RESPONSES_MAX)
        """The outputs of calls at the root block `_head_hash`."""
        self._postponed: Final[Cache[SimpleCall, bool]] = Cache(KNOWN_RESPONSES_MAX)
        """Calls that a shard has just left out of a batch. They run alone next time."""
        self._running = 0
        self._batches: Final[Coalescer[CallRoute, tuple[SimpleCall, ShardKey], CallOutcome]] = (
            Coalescer(self._query_shard)
        )

    async def call(self, request: CallMessage, epoch: Epoch, *, is_next: bool = False) -> bytes:
        """Run a call and return its output. Raises the same errors as `Node.call`."""
        simple = None if is_next or self._router.genesis.development else _as_simple_call(request)
        if simple is None:
            return await self._remote.call(request, epoch, is_next=is_next)
        outputs = self._outputs_after(epoch)
        outcome: CallOutcome | None = outputs.get(simple)
        self._running += 1
        try:
            if outcome is None and self._running > 1 and not self._postponed.pop(simple):
                shared = await self._run_coalesced(
                    request.client, {simple: request}, epoch, are_batched=False
                )
                outcome = shared.get(simple)
            if outcome is None:
                outcome = await self._remote.call(request, epoch)
        finally:
            self._running -= 1
        if not isinstance(outcome, bytes):
            raise outcome
        if len(outcome) <= SMALL_OUTPUT_BYTES_MAX:
            outputs.put(simple, outcome)
        return outcome

    async def call_together(
        self, client: str, requests: Sequence[CallMessage], epoch: Epoch
    ) -> Sequence[CallOutcome | None]:
        """Run the `requests` of `client` in batches. Return the output or the error of each, or None where it must
        run alone. Raises Unavailable.
        """
        if self._router.genesis.development:
            return [None] * len(requests)
        outputs, simples = self._outputs_after(epoch), list(map(_as_simple_call, requests))
        found: dict[SimpleCall, CallOutcome] = {**outputs.get_all(filter(None, simples))}
        pairs = zip(simples, requests, strict=True)
        if missing := {
            simple: request for simple, request in pairs if simple and simple not in found
        }:
            fresh = await self._run_coalesced(client, missing, epoch, are_batched=True)
            outputs.put_all(
                {
                    call: outcome
                    for call, outcome in fresh.items()
                    if type(outcome) is bytes and len(outcome) <= SMALL_OUTPUT_BYTES_MAX
                }
            )
            self._postponed.put_all(dict.fromkeys(missing.keys() - fresh, True))
            found |= fresh
        return [found.get(simple) if simple else None for simple in simples]

    def _outputs_after(self, epoch: Epoch) -> Cache[SimpleCall, bytes]:
        """Return the cache of outputs for `epoch`. For any epoch but the head, it is empty and stores nothing."""
        head = self._router.root.head()
        if self._head_hash != head.hash:
            self._head_hash, self._outputs = head.hash, Cache(KNOWN_RESPONSES_MAX)
        return self._outputs if epoch == head.number else Cache(0)

    async def _run_coalesced(
        self, client: str, calls: dict[SimpleCall, CallMessage], epoch: Epoch, *, are_batched: bool
    ) -> dict[SimpleCall, CallOutcome]:
        """Send `calls` to their shards in coalesced batches. Return the outcomes of those that weren't postponed."""
        # Only for a contract that runs everywhere can the data decide the key.
        everywhere = self._router.genesis.everywhere
        alike = defaultdict[object, list[SimpleCall]](list)
        for call in calls:
            alike[call if call.to in everywhere else call.to + call.sender].append(call)
        keys = await self._router.keys_of_calls([calls[group[0]] for group in alike.values()])
        count = self._router.root.head().shard_count
        routed = defaultdict[CallRoute, list[tuple[SimpleCall, ShardKey]]](list)
        for group, key in zip(alike.values(), keys, strict=True):
            routed[(shard_of(key, count), count, epoch), client, are_batched] += zip(
                group, repeat(key)
            )
        found = await self._batches.request_routed(routed)
        return {call: outcome for (call, _), outcome in found.items()}

    async def _query_shard(
        self, route: CallRoute, calls: list[tuple[SimpleCall, ShardKey]]
    ) -> Sequence[CallOutcome | None]:
        (_, count, epoch), client, are_batched = route
        (call, key), *others = calls
        first = CallMessage(
            call.sender, call.to, call.gas_limit, data=call.data, frame_key=key, client=client
        )
        # Thousands of batched calls may be on their way, so none of them may take long or return much.
        if others or are_batched:
            return await self._remote.call_with(first, others, count, epoch)
        try:
            return [await self._remote.call(first, epoch)]
        except QuarkparsecError as error:
            return [error]


def _as_simple_call(request: CallMessage) -> SimpleCall | None:
    """Return `request` as a cache key, or None if it has more than a sender, a recipient, a gas limit and short
    data.
    """
    sender, to, gas_limit, value, data, cap, tip, listed, signed, key, _, _, overrides = request
    if value or cap or tip or listed or signed or key is not None:
        return None
    if overrides is not NO_OVERRIDES and overrides != NO_OVERRIDES:  # comparing takes time
        return None
    if to is None or len(data) > SMALL_INPUT_BYTES_MAX:
        return None
    return SimpleCall(sender, to, gas_limit, data)


class _Batch(Generic[Item, Found]):
    """Queries with the same route that are sent in one message."""

    def __init__(self) -> None:
        self.found: Final[dict[Item, Found | None]] = {}
        """The answer to each query; None until it has arrived, or if there is none."""
        self.is_done: Final = asyncio.Event()
        self.waiters = 0
        """The number of callers that wait for this batch. When it falls to 0, the batch is cancelled."""
        self.task: asyncio.Task[None] | None = None


class _Queue(Generic[Item, Found]):
    """The batches of one route."""

    def __init__(
        self,
        send: Callable[[list[Item]], Awaitable[Sequence[Found | None]]],
        on_empty: Callable[[], object],
    ) -> None:
        self._send: Final = send
        self._on_empty: Final = on_empty
        self._batches: Final[dict[Item, _Batch[Item, Found]]] = {}
        """The batch of each query that is unanswered: it is either `_open` or in flight."""
        self._open: _Batch[Item, Found] | None = None
        """The batch that still takes queries."""
        self._timer: asyncio.TimerHandle | None = None

    def pack(self, items: Iterable[Item]) -> dict[Item, _Batch[Item, Found]]:
        """Add `items` to batches, unless they are in one already. Return the batch that will answer each."""
        packed = {}
        for item in items:
            batch = self._batches.get(item)
            if batch is None:
                batch = self._batches[item] = self._open or self._open_batch()
                batch.found[item] = None
                if len(batch.found) >= BATCH_MAX:
                    self._flush()
                    self._open = None
            packed[item] = batch
        return packed

    def _open_batch(self) -> _Batch[Item, Found]:
        """Open a batch. It is sent at once if the route is idle, and otherwise after BATCH_WAIT_MS at the latest."""
        batch = self._open = _Batch()
        if self._batches:
            loop = asyncio.get_running_loop()
            self._timer = loop.call_later(BATCH_WAIT_MS / 1000, self._flush)
        else:
            self._flush()
        return batch

    def _flush(self) -> None:
        """Schedule the open batch for the next iteration of the event loop. Until then, it still takes queries."""
        if self._timer is not None:
            self._timer.cancel()
        batch = self._open
        if batch is not None and batch.task is None:
            batch.task = asyncio.create_task(self._send_batch(batch))
            # A task that is cancelled before it starts runs none of its code.
            batch.task.add_done_callback(partial(self._finish, batch))

    async def _send_batch(self, batch: _Batch[Item, Found]) -> None:
        self._close(batch)
        if batch.waiters:
            items = list(batch.found)
            with contextlib.suppress(QuarkparsecError):
                batch.found.update(zip(items, await self._send(items), strict=True))

    def _finish(self, batch: _Batch[Item, Found], _: object) -> None:
        """Wake the callers of a finished or cancelled `batch`, and send the open one."""
        self._close(batch)
        for item in batch.found:
            del self._batches[item]
        batch.is_done.set()
        self._flush()
        if not self._batches:
            self._on_empty()

    def _close(self, batch: _Batch[Item, Found]) -> None:
        if self._open is batch:
            self._open = None


class Coalescer(Generic[Route, Item, Found]):
    """Request coalescing: small queries with the same route that arrive together are sent in one message.

    A *batch* is sent when the event loop has handled everything that was ready. If others are in flight on its route,
    it waits for one to return, but only for a moment, and not once it is full. So an idle gateway answers at once,
    and the busier it is, the larger its batches are. A query that is in flight isn't sent again.
    """

    def __init__(
        self, send: Callable[[Route, list[Item]], Awaitable[Sequence[Found | None]]]
    ) -> None:
        """`send` returns an answer or None for each query. If it raises an error, none has an answer."""
        self._send: Final = send
        self._queues: Final[dict[Route, _Queue[Item, Found]]] = {}
        """The queues of the routes that have batches."""
        self._is_sending_one = False

    async def request_one(self, route: Route, item: Item) -> Found | None:
        """Return the answer to `item`, or None. If no other query is in flight, it is sent directly, and errors are
        raised.
        """
        if self._queues or self._is_sending_one:
            return (await self.request([(route, item)])).get(item)
        self._is_sending_one = True
        try:
            return (await self._send(route, [item]))[0]
        finally:
            self._is_sending_one = False

    async def request(self, queries: Iterable[tuple[Route, Item]]) -> dict[Item, Found]:
        """Send `queries`, each with its route, and return the answers that came. A batch without callers is
        cancelled.
        """
        by_route = defaultdict[Route, list[Item]](list)
        for route, item in queries:
            by_route[route].append(item)
        return await self.request_routed(by_route)

    async def request_routed(self, by_route: Mapping[Route, Iterable[Item]]) -> dict[Item, Found]:
        """Send queries that are already grouped `by_route`, and return the answers that came."""
        packed: dict[Item, _Batch[Item, Found]] = {}
        for route, items in by_route.items():
            packed |= self._queue(route).pack(items)
        batches = set(packed.values())
        for batch in batches:
            batch.waiters += 1
        try:
            for batch in batches:
                await batch.is_done.wait()
        finally:
            for batch in batches:
                batch.waiters -= 1
                if not batch.waiters and batch.task is not None:
                    batch.task.cancel()
        return {
            item: found
            for item, batch in packed.items()
            if (found := batch.found[item]) is not None
        }

    def _queue(self, route: Route) -> _Queue[Item, Found]:
        queue = self._queues.get(route)
        if queue is None:
            forget = partial(self._queues.__delitem__, route)
            queue = self._queues[route] = _Queue(partial(self._send, route), forget)
        return queue

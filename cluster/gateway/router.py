"""Sends a gateway's queries to the right shard, and so to the right slave.

Each gateway has one router. It keeps a connection to the master, which sends every root block and the topology, and
one to each slave. It asks the master's directory for the locations that `quarkparsec/jsonrpc/gateway/routing.py`
needs, and for the filter that spares most of those questions.

Shards may be split or moved while a query is on its way. Then the slave answers Elsewhere. The master will soon
notify the gateway of the change, and the router retries. It may also be the slave that hasn't received a change
yet, so the router retries without a notice, too, with exponential backoff.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any, Final, NamedTuple, Protocol

from cluster.bus.connection import Credentials
from cluster.bus.identity import Identity
from cluster.bus.links import SlaveLinks, timeout_ms_of
from cluster.gateway.in_process import LocalCluster, LocalLinks, LocalRoot
from cluster.gateway.multi_gets import MultiGets
from cluster.gateway.port.scoreboard import Scoreboard
from cluster.gateway.root_tracker import RootNotices, RootTracker
from cluster.gateway.slaves import Slaves
from cluster.gateway.startup import Startup
from cluster.limits import CONTRACT_FILTER_RETRY_MS
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.transaction import Transaction
from quarkparsec.errors import Elsewhere, QuarkparsecError, Unavailable, answer_of
from quarkparsec.jsonrpc.gateway.routing import Placement
from quarkparsec.jsonrpc.pubsub.filter_positions import FilterPositions
from quarkparsec.limits import (
    CATCH_UP_TIMEOUT_MS,
    MENTIONED_CODE_TIMEOUT_MS,
    REARRANGED_POLL_MS,
)
from quarkparsec.root.contract_filter import ContractFilter
from quarkparsec.root.topology import Topology
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.shard.queries.accounts import ReadAccount, ReadCode
from quarkparsec.shard.queries.query import Query
from quarkparsec.shard.queries.table import encode_query, read_response
from quarkparsec.state.account import delegate_of
from quarkparsec.types import Address, Epoch, Recipient, ShardId, ShardKey, home_key, shard_of
from quarkparsec.wire.health import Measurement
from quarkparsec.wire.operations import PoolsCleared
from quarkparsec.wire.queries import QueryRequest, Response, SearchQuery, Submission
from quarkparsec.wire.root_queries import (
    FilterOfContracts,
    Locate,
    Located,
    Location,
    ReadContractFilter,
    RemovedLogs,
)


class Arrangement(NamedTuple):
    """The version of the routing. When it changes, a query that failed is worth a retry."""

    shard_count: int
    """The number of shards in the last root block."""
    topology: int
    """The version of the topology."""
    recoveries: int
    """How many times shards have recovered."""


class PoolListener(Protocol):
    """Receives the events after which admitted transactions must be resubmitted or forgotten."""

    def on_new_pools(self, shards: Sequence[ShardId]) -> None:
        """Handle the recovery of `shards`, whose txpools may now be empty."""

    def on_new_role(self) -> None:
        """Handle the cluster's change from follower to producer, or back."""

    def on_cleared(self, cleared: PoolsCleared) -> None:
        """Handle an operator's clearing of the txpools."""

    def on_rewind(self) -> None:
        """Handle the rewind of a development chain."""


class Router:
    """Finds the shard of an account and the slave of a shard."""

    def __init__(
        self,
        identity: Identity,
        credentials: Credentials,
        local: LocalCluster | None = None,
        *,
        measure: Callable[[], Iterable[Measurement]] = tuple,
        scoreboard: Scoreboard | None = None,
    ) -> None:
        """`local` is the master and the slaves, if they are in this process. `measure` and `scoreboard` go to
        `RootTracker`.
        """
        self._listeners: Final[list[PoolListener]] = []
        notices = RootNotices(
            self._on_block,
            self._on_topology,
            self._on_recovery,
            self._on_rewind,
            on_new_role=lambda: self._notify_listeners(lambda listener: listener.on_new_role()),
            on_cleared=lambda cleared: self._notify_listeners(
                lambda listener: listener.on_cleared(cleared)
            ),
        )
        self.root: Final = (LocalRoot if local else RootTracker)(
            identity.masters(),
            credentials,
            notices,
            measure=measure,
            scoreboard=scoreboard,
            expects_other_gateways=len(identity.config.gateways) > 1,
        )
        self.start: Final = Startup()
        self.limits: Final = identity.config.limits_in_force
        timeout_ms = partial(timeout_ms_of, self.limits)
        links = LocalLinks(local) if local else SlaveLinks(credentials, timeout_ms)
        self.slaves: Final = Slaves(links, self.start, self.root.has_just_resumed)
        self.multi_gets: Final = MultiGets(self.root, self.slaves, is_in_process=local is not None)
        self.genesis: Final = identity.genesis
        self.placement: Final = Placement(identity.genesis)
        self.filter_positions: Final = FilterPositions()
        self._recoveries = 0
        self._needs_filter: Final = asyncio.Event()
        self.head_changed = asyncio.Event()
        """Set and replaced when there is a new block, or the arrangement changes."""
        if local and isinstance(self.root, LocalRoot):
            self.root.attach(local, identity.config.masters[0].name)

    def subscribe(self, listener: PoolListener) -> None:
        """Notify `listener` of all future events that concern the txpools."""
        self._listeners.append(listener)

    async def run(self) -> None:
        """Stay connected to the master and all slaves until the task is cancelled."""
        slaves = self.slaves
        starting = self.start.begin(self.root, lambda: slaves.topology, slaves.is_connected)
        fetching = asyncio.create_task(self._keep_fetching_filter())
        try:
            await self.root.run()
        finally:
            fetching.cancel()
            starting.cancel()
            self.multi_gets.close()
            self.slaves.close()

    # --- accounts

    async def submissions(
        self, transactions: Sequence[Transaction], shard_count: int
    ) -> list[Submission]:
        """Choose the shard and the frame key of each of `transactions`. Later ones may call contracts that earlier
        ones create.
        """
        await self._find_anchors(transactions)
        locations = await self.locate(self.placement.recipients_of(transactions))
        return self.placement.submissions(transactions, locations, shard_count)

    async def keys_of_calls(self, calls: Sequence[CallMessage]) -> list[ShardKey]:
        """Return the shard key under which each of `calls` runs."""
        await self._find_anchors(calls)
        locations = await self.locate(self.placement.recipients_of(calls))
        return [
            self.placement.key_of_call(
                call.to, call.key, call.sender, call.access_list, locations, call.data
            )
            for call in calls
        ]

    async def locate(self, recipients: Sequence[Recipient]) -> dict[Recipient, Location]:
        """Return the location of each of `recipients`: its key as a contract, or its home key. Asks the directory if
        needed.
        """
        known = self.placement.known(recipients)
        unknown = [recipient for recipient in recipients if recipient not in known]
        if unknown:
            if self.placement.needs_filter:
                self._needs_filter.set()
            asked_at = self.root.head().number
            found = await self._ask_directory(unknown)
            self.placement.learn(found, asked_at)
            known.update(found)
        return known

    async def key_of(self, recipient: Recipient) -> ShardKey:
        """Return the shard key under which `recipient` lives."""
        return (await self.locate([recipient]))[recipient].shard_key

    # --- queries

    async def request(self, query: Query[Any, Any]) -> bytes:
        """Ask the shard that a query is about. Returns the encoded answer. Raises Unavailable."""
        place, epoch = query.place, query.as_of

        async def attempt() -> bytes:
            key = place if isinstance(place, int) else await self._key_of_place(place, epoch)
            return await self._ask_at(key, query)

        return await self.settled(attempt)

    async def search[Outcome](self, query: SearchQuery, kind: type[Outcome]) -> Outcome:
        """Ask a shard for a page of a search. Raises Unavailable."""
        ask = partial(self.slaves.request_replica, ShardId(query.shard_id), query, kind)
        return await self.settled(ask)

    async def settled[Outcome](self, attempt: Callable[[], Awaitable[Outcome]]) -> Outcome:
        """Retry `attempt` until it no longer raises Elsewhere, and return its result. Raises Unavailable."""
        waited_ms = 0
        while True:
            known = self.arrangement
            with contextlib.suppress(Elsewhere):
                return await attempt()
            waited_ms = await self.back_off(known, waited_ms)

    @property
    def arrangement(self) -> Arrangement:
        """The arrangement that this gateway knows. Raises Unavailable."""
        head, topology = self.root.head(), self.slaves.topology
        return Arrangement(head.shard_count, topology.version, self._recoveries)

    async def back_off(self, known: Arrangement, waited_ms: int) -> int:
        """Back off before a retry, until the arrangement differs from `known` or the pause ends.

        `waited_ms` is the sum of the pauses since the arrangement last changed. Returns the new sum. Raises
        Unavailable once it has reached CATCH_UP_TIMEOUT_MS.
        """
        if waited_ms >= CATCH_UP_TIMEOUT_MS:
            raise Unavailable("shards are being moved, try again in a moment")
        pause_ms = min(max(REARRANGED_POLL_MS, waited_ms), CATCH_UP_TIMEOUT_MS - waited_ms)
        return 0 if await self.is_rearranged(known, pause_ms) else waited_ms + pause_ms

    async def is_rearranged(self, known: Arrangement, timeout_ms: int) -> bool:
        """Wait up to `timeout_ms` for the arrangement to differ from `known`, and return whether it does. Raises
        Unavailable.
        """
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(timeout_ms / 1000):
                while self.arrangement == known:
                    await self.head_changed.wait()
        return self.arrangement != known

    # --- internals

    async def _find_anchors(self, sent: Sequence[Transaction | CallMessage]) -> None:
        """Find out which contracts that the creations in `sent` mention are anchors, which attract a new contract to
        their key. Raises Unavailable.

        This reads the code of the mentioned contracts, up to the first anchor of each creation. A contract whose
        shard doesn't answer is skipped: a mention must not make a creation wait for that shard.
        """
        mentioned = self.placement.mentions_of(sent)
        if not mentioned:
            return
        locations = await self.locate(
            list({recipient for group in mentioned for recipient in group})
        )
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(MENTIONED_CODE_TIMEOUT_MS / 1000):
                for recipients in mentioned:
                    await self._find_first_anchor(recipients, locations)

    async def _find_first_anchor(
        self, recipients: Sequence[Recipient], locations: Mapping[Recipient, Location]
    ) -> None:
        for recipient in recipients:
            key, is_contract = locations[recipient]
            if is_contract and self.placement.is_anchor(recipient) is None:
                query = ReadCode(recipient, self.root.head().number)
                with contextlib.suppress(Unavailable):
                    answer = await self.settled(partial(self._ask_at, key, query))
                    self.placement.learn_code(recipient, read_response(query, answer))
            if is_contract and self.placement.is_anchor(recipient):
                return

    async def _ask_at(self, key: ShardKey, query: Query[Any, Any]) -> bytes:
        """Send `query` to the shard of `key`, without retries. Raises Elsewhere, Unavailable."""
        shard_count = self.root.head().shard_count
        shard_id = shard_of(key, shard_count)
        asked = QueryRequest(shard_id, shard_count, encode_query(query))
        return (await self.slaves.request_replica(shard_id, asked, Response)).value

    async def _key_of_place(self, place: Recipient | Address, epoch: Epoch | None) -> ShardKey:
        """Return the shard key under which to read the account `place` after `epoch`, or now if that is None.

        A contract has one key, whichever key `place` names. Before its creation, its address was a user's.
        """
        recipient, key = place if isinstance(place, Address) else (place, home_key(place))
        is_old = epoch is not None and epoch < self.genesis.first_block
        if is_old and recipient in self.genesis.well_known:
            return key  # before the migration, it had a state under every key
        location = (await self.locate([recipient]))[recipient]
        if location.is_contract and location.shard_key != key:
            address = Address(recipient, location.shard_key)
            return address.shard_key if await self._is_contract(address, epoch) else key
        return key

    async def _is_contract(self, address: Address, epoch: Epoch | None) -> bool:
        """Return whether `address`, which the directory lists, is a contract after `epoch`, or now if that is None.

        The directory also has the homes of users who have ever delegated to code.
        """
        (recipient, key), head = address, self.root.head().number
        epoch = head if epoch is None else epoch
        if key == home_key(recipient):
            wanted = ReadCode(recipient, epoch)
            code = read_response(wanted, await self._ask_at(key, wanted))
            return bool(code) and delegate_of(code) is None
        if epoch >= head:
            return True
        query = ReadAccount(recipient, epoch)
        account = read_response(query, await self._ask_at(key, query))
        return account is not None and account.is_taken and account.shard_key == key

    async def _ask_directory(self, recipients: list[Recipient]) -> dict[Recipient, Location]:
        answer = answer_of(
            "the master", await self.root.request(Locate(list(recipients))), Located
        )
        return dict(zip(recipients, answer.locations, strict=True))

    async def _keep_fetching_filter(self) -> None:
        """Fetch the directory's Bloom filter in the background, whenever it is needed. No request waits for it: the
        master may be building it, or be of a release that has none.
        """
        while True:
            await self._needs_filter.wait()
            with contextlib.suppress(QuarkparsecError):
                answer = await self.root.request(ReadContractFilter())
                if isinstance(answer, FilterOfContracts):
                    self.placement.learn_filter(ContractFilter.of(answer))
                del answer  # or its megabytes would stay until the next time
            await asyncio.sleep(CONTRACT_FILTER_RETRY_MS / 1000)
            self._needs_filter.clear()

    def _on_block(self, block: RootBlock) -> None:
        self.placement.take(block)
        self._signal_change()

    def _on_rewind(self, block: RootBlock, removed: Sequence[RemovedLogs]) -> None:
        self.placement.go_back(block)
        self.filter_positions.go_back(block.number, removed)
        self._notify_listeners(lambda listener: listener.on_rewind())
        self._signal_change()

    def _on_topology(self, topology: Topology) -> None:
        self.slaves.follow(topology)
        self._signal_change()

    def _on_recovery(self, shards: Sequence[ShardId]) -> None:
        self._recoveries += 1
        self._signal_change()
        self._notify_listeners(lambda listener: listener.on_new_pools(shards))

    def _notify_listeners(self, notice: Callable[[PoolListener], None]) -> None:
        for listener in self._listeners:
            notice(listener)

    def _signal_change(self) -> None:
        """Wake everything that waits for `head_changed`."""
        self.head_changed.set()
        self.head_changed = asyncio.Event()

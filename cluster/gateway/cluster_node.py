"""The cluster behind JSON-RPC: implements `jsonrpc.node.Node` by asking the slaves and the master.

Every query about state names an epoch, which is never later than the head that this gateway has seen. If a slave
hasn't applied that epoch yet, it waits for it. So an answer is never older than a block number that a client has
seen.
"""

import asyncio
import contextlib
import os
import platform
from collections.abc import Awaitable, Callable, Hashable, Mapping, Sequence
from typing import Any, Final

from cluster.bus.identity import Identity
from cluster.gateway.admission import Admission
from cluster.gateway.block_waits import BlockWaits
from cluster.gateway.calls import CallDispatcher, error_of
from cluster.gateway.load import LoadCache, recent_transactions
from cluster.gateway.local_calls import LocalCalls
from cluster.gateway.pending import clock_s, next_plan, pending_block
from cluster.gateway.range_server import RangeServer
from cluster.gateway.router import Router
from cluster.gateway.shared_answers import SharedAnswers
from cluster.gateway.shared_filters import SharedFilters
from cluster.gateway.state_rows import StateRows
from cluster.gateway.tracing.remote_storage import RemoteStorage
from cluster.gateway.tracing.remote_traces import RemoteTraces
from cluster.gateway.tracing.revert_data import RevertData
from cluster.gateway.transaction_search import TransactionSearch
from cluster.gateway.worker_thread import WorkerThread
from cluster.limits import LARGE_PIECE_BYTES, LARGE_VIEW_ITEMS
from cluster.network.forwarding import Forwarder
from cluster.runtime.driver import now_ms
from quarkparsec.chain.block import BodyEntry, RootBlock
from quarkparsec.chain.rules import RuleChange
from quarkparsec.errors import (
    Rejected,
    Unavailable,
    answer_of,
)
from quarkparsec.jsonrpc.arguments.block import is_committed
from quarkparsec.jsonrpc.gateway.history_account import with_history
from quarkparsec.jsonrpc.next_block import rules_after
from quarkparsec.jsonrpc.node import (
    ClusterView,
    NewArrivals,
    ShardLoad,
    ShardStatus,
    SlaveStatus,
    TransactionStatus,
)
from quarkparsec.jsonrpc.pubsub.lost_arrivals import with_lost_arrivals
from quarkparsec.root.blocks import swept_percent
from quarkparsec.root.epoch_plan import EpochPlan
from quarkparsec.shard.calls.messages import parameters_of
from quarkparsec.shard.queries.accounts import ReadPendingNonce
from quarkparsec.shard.queries.blocks import MinedTransaction, ReadSize, entry_of
from quarkparsec.shard.queries.query import Query
from quarkparsec.shard.queries.table import read_response
from quarkparsec.types import (
    Address,
    Epoch,
    Hash32,
    Recipient,
    ShardId,
    ShardKey,
    Stage,
)
from quarkparsec.wire import queries
from quarkparsec.wire.development import (
    CarriedOut,
    Drop,
    DumpState,
    Order,
    ReadFailure,
    ReadSettings,
    Settings,
)
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.operations import (
    ChangeRules,
    Cleared,
    ClearPools,
    ClockOrder,
    ClockStatus,
    Moves,
    Operation,
    Reshard,
    Resharded,
    RulesChanged,
)


class ClusterNode:
    """The gateway's implementation of `Node`, `Operator` and `DevApi`, whose docstrings describe its methods."""

    def __init__(
        self,
        identity: Identity,
        router: Router,
        admission: Admission,
        version: str,
        *,
        runs_calls: bool = True,
    ) -> None:
        """`runs_calls` is False in a master's process, whose event loop no client's code may hold up."""
        self._genesis: Final = identity.genesis
        self.chain_id = self.cluster_id = identity.genesis.chain_id
        self._present_config: Final = identity.present_config

        self._router: Final = router
        self.limits: Final = router.limits
        self.min_epoch_ms: Final = router.genesis.min_epoch_ms
        self.start: Final = router.start
        self.is_head_known: Final = router.root.is_head_known
        self.until_head_known: Final = router.root.until_head_known
        self.first_rules: Final = identity.genesis.rules
        self.is_development: Final = identity.genesis.development
        self.filter_positions: Final = router.filter_positions
        self.last_seen_head, self.change_producer = router.root.head, router.root.order
        self.block_hashes, self.root_block_by_hash = router.root.hashes, router.root.by_hash
        self._admission: Final = admission
        self._search: Final = TransactionSearch(router)
        self._waits: Final = BlockWaits(router, self._search, admission)
        self.until_blocks = self._waits.until_blocks
        self._worker_thread: Final = WorkerThread()
        self.network: Final = RangeServer(router, self.request_all, self._worker_thread)
        self._version: Final = version
        self.signing_lock: Final = asyncio.Lock()
        self._state: Final = StateRows(router, self.request)
        chain = parameters_of(router.genesis, router.limits)
        runs_calls = runs_calls and not self.is_development
        self.local_calls: Final = LocalCalls(chain, self._state) if runs_calls else None
        calls, filters = CallDispatcher(router, self.local_calls), SharedFilters(router.slaves)
        self.call_counts: Final = calls.counts
        self._shared: Final = SharedAnswers()
        traces = RemoteTraces(router, calls, self.request_all)
        self.submit, self.submissions = admission.submit, admission.submissions
        self.read_filter, self.write_filter = filters.read, filters.write
        self.account, self.account_infos = self._state.account, self._state.account_infos
        self.call, self.call_together = calls.call, calls.call_together
        self.estimate_gas = calls.estimate_gas
        self.list_accesses, self.simulate = calls.list_accesses, calls.simulate
        self.traces, self.trace_call = traces.of_block, traces.of_call
        self._reverts: Final = RevertData(traces)
        self.revert_data = self._reverts.find
        self.chosen_traces = traces.of_chosen
        self.storage_words = RemoteStorage(router).words
        self.load_report = LoadCache(router.root.request).report

    def close(self) -> None:
        """Stop the thread for large answers, and the search for revert data."""
        self._reverts.close()
        if self.local_calls is not None:
            self.local_calls.close()
        self._worker_thread.close()

    @property
    def client_version(self) -> str:
        system = f"{platform.system().lower()}-{platform.machine()}"
        return f"QuarkParsec/v{self._version}/{system}/python{platform.python_version()}"

    @property
    def first_kept(self) -> Epoch:
        return self._router.root.first_kept

    @property
    def upstream(self) -> Forwarder | None:
        return self._admission.forwarder if self._admission.forwarder.is_needed else None

    def entropy(self) -> bytes:
        return os.urandom(32)

    def head(self) -> RootBlock:
        self._router.root.check_head_known()
        return self._router.root.head()

    async def next_plan(self) -> EpochPlan:
        return await next_plan(self._router, self.head())

    async def pending_block(self) -> RootBlock | None:
        return await pending_block(self._router)

    async def until_head_changed(self) -> None:
        """Wait for a new head, or a change in the routing."""
        await self._router.head_changed.wait()

    async def until_cluster_changed(self, limit_s: float) -> None:
        changed = self._router.root.cluster_changed
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(limit_s):
                await changed.wait()
        changed.clear()

    def age_ms(self, epoch: Epoch) -> int | None:
        received_ms = self._router.root.received_ms.get(epoch)
        return None if received_ms is None else now_ms() - received_ms

    def receipt_ms(self, transaction_hash: Hash32, epoch: Epoch) -> int | None:
        received_ms = self._router.root.received_ms.get(epoch)
        admitted_ms = self._admission.admitted_ms(transaction_hash)
        if received_ms is None or admitted_ms is None:
            return None
        return max(0, received_ms - admitted_ms)  # the block can overtake the acknowledgement

    def cluster_view(self) -> ClusterView:
        root, slaves = self._router.root, self._router.slaves
        head, trouble = root.head(), root.trouble
        unreachable = {
            process.name: process.unreachable for process in root.cluster_health.processes
        }
        shards, leaders = [], set(slaves.topology.holders)
        for summary in head.summaries:
            group = slaves.group(summary.shard_id)
            slave = group.leader
            reason = trouble.shards.get(summary.shard_id, "")
            if not slaves.is_connected(slave):
                reason = f"{slave} can't be reached"
            elif others := leaders.intersection(unreachable.get(slave, ())):
                reason = reason or f"{slave} can't reach {min(others)}, which leads other shards"
            number, swept = summary.shard_header().number, swept_percent(summary.sweep)
            replicas = tuple(
                SlaveStatus(name, slaves.is_connected(name)) for name in group.replicas
            )
            shards.append(
                ShardStatus(summary.shard_id, slave, number, reason, swept, group.term, replicas)
            )
        statuses = (SlaveStatus(name, slaves.is_connected(name)) for name in sorted(slaves.names))
        return ClusterView(
            tuple(shards),
            tuple(statuses),
            root.master,
            root.cluster_health,
            self._present_config().replicas,
            trouble.chain,
            root.network,
            self.network.follower_count,
            self._genesis.hash,
            self._genesis.shard_count,
            trouble.clock,
            len(self._present_config().hosts),
            slaves.topology.hosts(),
        )

    async def render_view[Made](self, items: int, view: Callable[[], Made]) -> Made:
        return (
            view()
            if items <= LARGE_VIEW_ITEMS
            else await self._worker_thread.run(view, is_large=True)
        )

    async def shared[Made](
        self,
        name: Hashable,
        make: Callable[[], Awaitable[Made]],
        *,
        of_block: RootBlock | None = None,
        keeps: Callable[[Made], bool] = lambda _: True,
    ) -> Made:
        if of_block is not None:
            return await self._shared.get((name, of_block.hash), make, keeps)
        if self.is_development:  # its user changes the next block at any time
            return await make()
        return await self._shared.get((name, self.head().hash, clock_s(self._router)), make, keeps)

    # --- queries to shards

    async def request[Result](self, query: Query[Any, Result]) -> Result:
        (result,) = await self._decode_answers([query], [await self._router.request(query)])
        return result

    async def request_all[Result](self, queries: Sequence[Query[Any, Result]]) -> Sequence[Result]:
        answers = await asyncio.gather(*(self._router.request(query) for query in queries))
        return await self._decode_answers(queries, answers)

    async def pending_nonce(self, recipient: Recipient, key: ShardKey | None = None) -> int:
        upstream = self.upstream
        waiting = await upstream.pending_nonce(recipient, key) if upstream else 0
        head = self.head().number
        if key is None:
            return max(await self._state.pending_nonce(recipient), waiting)
        return max(await self.request(ReadPendingNonce(recipient, key=key, head=head)), waiting)

    async def address(self, recipient: Recipient) -> Address:
        return Address(recipient, await self._router.key_of(recipient))

    # --- root blocks

    async def root_blocks(self, epochs: Sequence[Epoch]) -> Sequence[RootBlock]:
        cached: list[Any] = list(map(self._router.root.cached, epochs))
        return cached if all(cached) else await asyncio.gather(*map(self._root_block, epochs))

    async def last_kept_block(self, epoch: Epoch) -> RootBlock:
        return await self._root_block(epoch, or_earlier=True)

    # --- transactions and logs

    async def find_transaction(
        self, transaction_hash: Hash32
    ) -> MinedTransaction | BodyEntry | None:
        found = await self._search.find(transaction_hash)
        if found is None or not found.epoch:
            self._router.root.check_head_known()  # slaves that are cut off with this gateway lack later blocks
        if found is None:
            return await self.upstream.waiting(transaction_hash) if self.upstream else None
        if not found.epoch or not is_committed(self, found.epoch):
            return entry_of(found)
        return await self._decode_mined(found)

    def is_on_its_way(self, transaction_hash: Hash32) -> bool:
        return self._admission.first_epoch(transaction_hash) > self.last_seen_head().number

    async def committed(
        self, transaction_hash: Hash32, client: str, limit_ms: int
    ) -> MinedTransaction | None:
        found = await self._waits.committed(transaction_hash, client, limit_ms)
        return None if found is None else await self._decode_mined(found)

    async def transaction_status(self, transaction_hash: Hash32) -> TransactionStatus | None:
        found = await self._search.find_status(transaction_hash)
        if found is None or found.stage is not Stage.COMMITTED:
            self._router.root.check_head_known()
        if found is None:
            return await self.upstream.status(transaction_hash) if self.upstream else None
        if found.stage is Stage.REFUSED:  # otherwise it would be resubmitted after a split
            self._admission.withdraw(transaction_hash)
        is_seen = is_committed(self, found.epoch)
        return TransactionStatus(
            found.stage if is_seen else min(found.stage, Stage.SEALED),
            ShardId(found.shard_id),
            found.epoch,
            found.fingerprint,
            found.index,
            found.is_queued,
            found.reason,
        )

    async def arrivals(self, after: Mapping[str, int]) -> NewArrivals:
        if self.upstream is not None:
            return await self.upstream.arrivals(after)
        slaves, head = self._router.slaves.names, self.last_seen_head().number
        # A client that is already polling gets all arrivals of a slave that has joined since its last poll.
        answers = await asyncio.gather(
            *(self._arrivals_at(slave, after.get(slave, 0 if after else None)) for slave in slaves)
        )
        return await with_lost_arrivals(self, head, after, dict(zip(slaves, answers, strict=True)))

    async def search[Made](
        self, searches: Sequence[queries.SearchQuery], kind: type[Made]
    ) -> Sequence[Made]:
        return await asyncio.gather(*(self._router.search(query, kind) for query in searches))

    def clock_ms(self) -> int:
        return now_ms()

    # --- operators

    async def reshard(self, shard_count: int) -> Epoch:
        return Epoch((await self._order(Reshard(shard_count), Resharded)).epoch)

    async def change_rules(self, change: RuleChange, *, is_dry_run: bool) -> RulesChanged:
        return await self._order(ChangeRules(change.encode(), is_dry_run), RulesChanged)

    async def ask_clock(self, order: ClockOrder) -> ClockStatus:
        return await self._order(order, ClockStatus)

    async def operate(self, operation: Operation) -> Moves:
        return await self._order(operation, Moves)

    async def clear_pools(self, sender: Recipient | None) -> int:
        slaves, order = self._router.slaves, ClearPools(sender)
        if self.upstream is not None:
            raise Rejected("this cluster follows another one; clear the producer's txpool")
        if unreachable := [name for name in slaves.names if not slaves.is_connected(name)]:
            raise Rejected(
                f"{unreachable[0]} can't be reached, and would bring its transactions back; start it or remove it"
            )
        count = (await self._order(order, Cleared)).count
        # In the second pass, journals drop the copies that leaders have withdrawn in the first.
        for name in 2 * slaves.names:
            count += (await slaves.request(name, order, Cleared)).count
        # Gateways still remember what they have admitted in between.
        return count + (await self._order(order, Cleared)).count

    async def loads(self) -> Sequence[ShardLoad]:
        head = self.head()
        transactions = await recent_transactions(self, head)
        sizes = await asyncio.gather(
            *(self._size(ShardId(shard)) for shard in range(head.shard_count))
        )
        return [ShardLoad(*figures) for figures in zip(transactions, sizes, strict=True)]

    # --- the user of a development chain

    async def order(self, order: Order) -> int:
        return (await self._order(order, CarriedOut)).value

    async def settings(self) -> Settings:
        return await self._order(ReadSettings(), Settings)

    async def failure(self, transaction_hash: Hash32) -> Rejected | None:
        answer = await self._router.root.request(ReadFailure(transaction_hash))
        return (
            error_of(answer, None, development=True)
            if isinstance(answer, queries.CallResponse)
            else None
        )

    async def dump_state(self) -> bytes:
        return (await self._order(DumpState(), queries.Encoded)).value

    async def drop(self, transaction_hash: Hash32) -> bool:
        found = await self.transaction_status(transaction_hash)
        if found is None or found.stage is not Stage.ADMITTED:
            return False
        self._admission.withdraw(transaction_hash)
        slave = self._router.slaves.holder(found.shard_id)
        await self._router.slaves.request(
            slave, Drop(found.shard_id, transaction_hash), queries.Nothing
        )
        return True

    # --- internals

    async def _order[Result](self, order: Message, kind: type[Result]) -> Result:
        """Send `order` to the master, and return its answer, which must be a `kind`."""
        return answer_of("the master", await self._router.root.order(order), kind)

    async def _size(self, shard_id: ShardId) -> int:
        """Return the size of a shard's database in bytes, or 0 if the shard is unreachable."""
        try:
            return await self.request(ReadSize(shard_id))
        except Unavailable:
            return 0

    async def _arrivals_at(self, slave: str, after: int | None) -> queries.ArrivalsResponse | None:
        """Return the transactions that `slave` has accepted since the cursor `after`, or None if it is
        unreachable.
        """
        try:
            return await self._router.slaves.request(
                slave, queries.ReadArrivals(after), queries.ArrivalsResponse
            )
        except Unavailable:
            return None

    async def _decode_answers[Result](
        self, queries: Sequence[Query[Any, Result]], answers: Sequence[bytes]
    ) -> Sequence[Result]:
        """Decode the shards' `answers` to `queries`, large ones in the worker thread, and overlay the history
        contract.
        """
        results = await self._worker_thread.run(
            lambda: [read_response(*pair) for pair in zip(queries, answers, strict=True)],
            is_large=sum(map(len, answers)) > LARGE_PIECE_BYTES,
        )
        head, pairs = self.last_seen_head(), zip(queries, results, strict=True)
        rules = rules_after(head, self.first_rules)
        return [
            await with_history(*pair, head, rules, self._router.root.hash_of) for pair in pairs
        ]

    async def _root_block(self, epoch: Epoch, *, or_earlier: bool = False) -> RootBlock:
        block = await self._router.root.by_number(epoch, or_earlier=or_earlier)
        if block is None:
            raise Unavailable(f"root block {epoch} isn't available at this gateway yet; try again")
        return block

    async def _decode_mined(self, found: queries.FoundTransaction) -> MinedTransaction:
        """Decode a committed transaction, in the worker thread if its receipt is large."""
        if len(found.receipt) <= LARGE_PIECE_BYTES:
            return MinedTransaction.of(found)
        return await self._worker_thread.run(lambda: MinedTransaction.of(found), is_large=True)

"""Answers what gateways send to the master and the slaves, from one development chain.

Everything happens in the event loop's thread, and is complete when the answer is returned. Subscribers have been
notified of new blocks by then.
"""

import asyncio
import logging
import time
from collections import defaultdict, deque
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from cluster.bus.identity import Identity
from cluster.development.disks import FolderDisks, MemoryDisks
from cluster.limits import DISK_CHECK_MS
from cluster.master.root_reads import read_root
from cluster.metrics.master_meter import MasterMeter
from cluster.metrics.slave_meter import SlaveMeter
from cluster.runtime.driver import now_ms
from cluster.slave.crash_file import CrashFile
from cluster.slave.journal_file import JournalFile
from quarkparsec.broker.broker import TicketCounts
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.rules import RuleChange
from quarkparsec.codec import rlp
from quarkparsec.development.chain import DevChain
from quarkparsec.development.console import line_of
from quarkparsec.development.databases import DevDatabases
from quarkparsec.development.reading import Reading, ShardMessage
from quarkparsec.development.reorg import reorganize
from quarkparsec.development.sequencer import Sealed
from quarkparsec.errors import (
    DiskFault,
    PrunedHistory,
    QuarkparsecError,
    Rejected,
    Unavailable,
    answer_of,
)
from quarkparsec.jsonrpc.gateway.filter_store import FilterStore
from quarkparsec.limits import INDEX_POLL_MS
from quarkparsec.primitives.cache import Cache
from quarkparsec.primitives.store import Store
from quarkparsec.replication.txpools.crash_guard import (
    RETURNING_SUSPECT_MS,
    CrashGuard,
    calls_among,
)
from quarkparsec.root.genesis import open_root_chain
from quarkparsec.root.store import RootStore
from quarkparsec.root.topology import Move, SlavePlace
from quarkparsec.shard.blocks.building import Callees
from quarkparsec.shard.events import BlockCommitted, RunsUndone
from quarkparsec.shard.index.indexer import Indexer
from quarkparsec.shard.index.steps import finish
from quarkparsec.shard.index.tracing import callees_in, query_for, untraced_blocks
from quarkparsec.shard.txpool.arrivals import Arrivals
from quarkparsec.shard.txpool.stranded import in_nonce_order
from quarkparsec.types import Epoch, Hash32, ShardId, Stage
from quarkparsec.versions import RELEASE
from quarkparsec.wire import development as wire
from quarkparsec.wire import queries
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.health import (
    ClusterHealth,
    Measurements,
    ProcessView,
    ReadMeasurements,
    ReplicaStage,
    ReplicaView,
)
from quarkparsec.wire.moves import MoveStage
from quarkparsec.wire.network import NetworkOrder, NetworkQuery, ShowSuccession
from quarkparsec.wire.operations import (
    AddSlave,
    ChangeRules,
    Cleared,
    ClearPools,
    ClockOrder,
    DrainView,
    Moves,
    MoveShard,
    MoveView,
    Operation,
    PoolsCleared,
    RemoveSlave,
    Reshard,
    Resharded,
    RulesChanged,
)
from quarkparsec.wire.root_queries import (
    RemovedLogs,
    RootCommitted,
    TopologyChanged,
    TroubleChanged,
    WentBack,
)
from quarkparsec.wire.traces import Traces, TraceTransactions

FAILURES_KEPT: Final = 4_096
"""The failed transactions whose reasons are remembered. A sender asks for one at once."""

log = logging.getLogger("master")

Subscriber = Callable[[Message], None]
_Change = queries.Admit | wire.Order | wire.Drop | Reshard | ChangeRules | Operation

INDEX_PAUSE_S: Final = 0.02
"""The pause between two batches of indexing while there is more to do. Requests are answered meanwhile."""

MOVES_SHOWN: Final = 16
"""How many of the latest shard moves are reported to operators."""


class ChainService:
    """Serves one development chain as a master and its slaves would, and notifies gateways of its blocks."""

    def __init__(
        self, identity: Identity, disks: FolderDisks | MemoryDisks, console: Callable[[str], None]
    ) -> None:
        """`console` gets the lines that contracts print. Raises Corrupt, Incompatible."""
        open_root_chain(disks.root, identity.genesis, identity.config.places())
        self.failed: Final[asyncio.Future[None]] = asyncio.get_running_loop().create_future()
        """Set to the error after which the chain must be reopened."""
        self.subscribers: Final[list[Subscriber]] = []
        self._disks: Final = disks
        self._console: Final = console
        stored = RootStore(disks.root).head_number()
        self._chain: Final = DevChain(
            identity.genesis, disks, self, identity.config.limits_in_force
        )
        if (kept := self._chain.head.number) < stored:
            log.warning(
                "a shard has lost writes, so the chain is rewound from block %d to %d",
                stored,
                kept,
            )
        databases = self._chain.databases
        for place in identity.config.places():
            if databases.topology.slave(place.name) not in (None, place):
                databases.rearrange(databases.topology.readdressed(place))
        self._status: Final = Status(identity, self._chain)
        self._reading: Final = Reading(self._chain, _start_timer, self._print)
        self._placement: Final = _ShardPlacement(self._chain.databases)
        self._arrivals: Final = defaultdict[str, Arrivals](lambda: Arrivals(0))
        self._filters: Final = FilterStore()
        self._failures = Cache[bytes, queries.CallResponse](FAILURES_KEPT)
        self.topology = self._chain.databases.topology
        """The topology that subscribers know."""
        self._pause_s: Final = identity.genesis.min_epoch_ms / 1000
        self._mined_s = -self._pause_s
        self._interval_ms = 0
        self._timer: asyncio.TimerHandle | None = None
        self._chain.finish_garbage_collection()
        self._chain.mine_to_start_block(_clock_ms())
        self._crash_file: CrashFile | None = None
        self._journal: Final = (
            self._open_journal(identity) if isinstance(disks, FolderDisks) else None
        )
        self._indexing: Final = DevIndexing(
            databases,
            lambda query: self.answer("", query),
            is_enabled=not identity.config.limits_in_force.is_index_disabled,
        )
        self._update_interval_mining()

    def close(self) -> None:
        """Stop mining, and make everything durable unless the chain has failed."""
        self._indexing.close()
        if self._timer is not None:
            self._timer.cancel()
        if self._journal is not None:
            self._journal.close()
        if self._crash_file is not None:
            self._crash_file.close()
        if not self._has_failed:
            self._chain.databases.sync()

    @property
    def head(self) -> RootBlock:
        return self._chain.head

    @property
    def is_untouched(self) -> bool:
        """Whether the accounts, the blocks and the pools are those of a new chain."""
        chain = self._chain
        has_blocks = chain.head.number != chain.genesis.empty_until
        return not (has_blocks or any(chain.amended_rows) or chain.pools)

    def subscribe(self, subscriber: Subscriber) -> None:
        """Send `subscriber` the current topology, head and health, and from now on every change."""
        self.subscribers.append(subscriber)
        subscriber(TopologyChanged(self.topology.encode()))
        subscriber(RootCommitted(self._chain.head.encode(), 0))
        subscriber(self._disk_status())
        subscriber(self._status.health())

    async def watch_disk(self) -> None:
        """Notify the subscribers whenever the disk becomes unusable or recovers, until the task is cancelled."""
        reported = self._disk_status()
        while True:
            await asyncio.sleep(DISK_CHECK_MS / 1000)
            if reported != (reported := self._disk_status()):
                self._notify(reported)

    async def ask(self, name: str, message: Message) -> Message:
        """Answer `message` like `answer`. If it makes a block, first wait until `min_epoch_ms` have passed since the
        last one."""
        while (  # noqa: ASYNC110 - another request may have mined meanwhile
            self._pause_s
            and self._makes_block(message)
            and (left_s := self._mined_s + self._pause_s - time.monotonic()) > 0
        ):
            await asyncio.sleep(left_s)
        return self.answer(name, message)

    def answer(self, name: str, message: Message) -> Message:
        """Answer `message` as the master or the slave called `name` would. Raises the same errors."""
        if self.failed.done():
            raise Unavailable("the chain has stopped")
        if isinstance(message, ShardMessage):
            return self._reading.answer(_clock_ms(), message)
        if isinstance(message, queries.FindTransaction | queries.FindStatus):
            return self._reading.find(message)
        if isinstance(message, wire.Inquiry):
            return self._inquire(message)
        if isinstance(message, _Change):
            return self._change(name, message)
        return self._answer_rare(name, message)

    # --- what the chain calls

    def committed(self, sealed: Sealed) -> None:
        for transaction_hash, done in sealed.failures.items():
            failure = queries.CallResponse(done.output, done.gas_used, done.error or "")
            self._failures.put(transaction_hash, failure)
        for call in sealed.printed:
            self._print(call)
        self._mined_s = time.monotonic()
        self._status.count(sealed)
        self._notify_topology()
        self._notify(RootCommitted(sealed.root.encode(), 0))

    def on_rollback(self, head: RootBlock, removed: list[RemovedLogs]) -> None:
        self._failures = Cache(FAILURES_KEPT)
        self._disks.on_rollback()
        self._save_journal()
        self._notify(WentBack(head.encode(), tuple(removed)))

    # --- internals

    def _disk_status(self) -> TroubleChanged:
        """Return the notice that reports the disk's fault, or that there is none."""
        try:
            self._disks.check_free_space()
        except DiskFault as fault:
            return TroubleChanged(str(fault), {})
        return TroubleChanged("", {})

    @property
    def _has_failed(self) -> bool:
        return self.failed.done() and not self.failed.cancelled()

    def _open_journal(self, identity: Identity) -> JournalFile:
        """Open the txpool journal, and restore its transactions.

        A chain that has failed saves nothing, because the transaction that stopped it would do so again.
        """
        journal = JournalFile(
            identity.folder,
            identity.genesis,
            lambda: () if self._has_failed else self._chain.pools,
        )
        guard, saved = CrashGuard(), in_nonce_order(journal.load())
        self._crash_file = CrashFile(identity.folder, guard, is_pooled=lambda _: False)
        allowed = [stranded.candidate for stranded in saved if not guard.is_banned(stranded.hash)]
        guard.suspect(now_ms(), calls_among(allowed), RETURNING_SUSPECT_MS)
        self._crash_file.start()
        self._chain.take_over(allowed)
        journal.start()
        return journal

    def _save_journal(self) -> None:
        """Save the journal now, so that a kill doesn't undo the user's changes to the pools."""
        if self._journal is not None:
            self._journal.save_now()

    def _makes_block(self, message: Message) -> bool:
        """Return whether `message` makes a block."""
        is_mined = isinstance(message, queries.Admit) and self._chain.settings.at_once
        return is_mined or isinstance(message, wire.Mine | wire.Drain)

    def _inquire(self, inquiry: wire.Inquiry) -> Message:
        chain = self._chain
        match inquiry:
            case wire.ReadSettings():
                return chain.settings
            case wire.ReadFailure():
                return self._failures.get(inquiry.hash) or queries.Nothing()
            case wire.DumpState():
                return queries.Encoded(self._reading.dump())
        if chain.pools and (block := chain.pending(_clock_ms()).root).header.gas_used:
            return queries.Encoded(block.encode())
        return queries.Nothing()

    def _answer_rare(self, name: str, message: Message) -> Message:
        match message:
            case queries.ReadArrivals():
                return self._arrivals[name].after(_clock_ms(), message.after)
            case queries.ReadFilter():
                return queries.FilterResponse(self._filters.read(now_ms(), message.name))
            case queries.WriteFilter():
                return queries.Written(self._filters.write(now_ms(), message))
            case ReadMeasurements():
                return self._status.measure(name)
            case ClearPools():
                count = self._chain.clear_pools(message.sender)
                self._save_journal()
                self._notify(PoolsCleared(message.sender))
                return Cleared(count)
        if isinstance(message, ClockOrder):
            raise Rejected(
                "a development chain has no clock check; evm_setNextBlockTimestamp sets its time"
            )
        if isinstance(message, NetworkQuery | NetworkOrder | ShowSuccession):
            raise Rejected("a development chain can be reverted, so it can't be followed")
        databases = self._chain.databases
        return read_root(databases.root, databases.chain, databases.directory, message)

    def _change(self, name: str, message: _Change) -> Message:
        """Apply a message that changes the chain.

        Rejected means that nothing has changed. Any other error stops the chain, because memory and disk may
        disagree.
        """
        self._disks.check_free_space()
        try:
            return (
                self._admit(name, message)
                if isinstance(message, queries.Admit)
                else self._apply(message)
            )
        except Rejected:
            raise
        except Exception as error:
            self.failed.set_exception(error)
            raise

    def _admit(self, slave: str, message: queries.Admit) -> queries.Admitted:
        chain = self._chain
        if message.shard_count != chain.head.shard_count:
            return queries.Admitted([None] * len(message.submissions), [])
        verdicts: list[str | None] = []
        acks = []
        for submission in message.submissions:
            clock_ms, epoch = _clock_ms(), Epoch(chain.head.number + 1)
            try:
                hashes = (chain.admit(clock_ms, submission),)
            except Rejected as refusal:
                verdicts.append(str(refusal))
            else:
                verdicts.append("")
                acks.append(
                    queries.TransactionAck(
                        hashes, epoch, clock_ms // 1_000, submission.shard_id, Stage.ADMITTED
                    )
                )
                self._arrivals[slave].note(clock_ms, [submission])
        return queries.Admitted(verdicts, acks)

    def _apply(self, order: wire.Order | wire.Drop | Reshard | ChangeRules | Operation) -> Message:
        chain = self._chain
        if isinstance(order, wire.Reorg):
            reorganize(chain, _clock_ms(), order)
            return wire.CarriedOut()
        if isinstance(order, wire.Order):
            value = chain.apply(_clock_ms(), order)
            self._update_interval_mining()
            return wire.CarriedOut(value)
        match order:
            case wire.Drop():
                chain.drop(Hash32(order.hash))
                self._save_journal()
                return queries.Nothing()
            case Reshard():
                return Resharded(chain.split(order.shard_count), order.shard_count)
            case ChangeRules():
                wanted = RuleChange.from_item(rlp.decode(order.change))
                block, before, after, *_ = chain.change_rules(wanted, is_dry_run=order.is_dry_run)
                return RulesChanged(block, before.encode(), after.encode())
        moves = self._placement.apply(order)
        self._notify_topology()
        return moves

    def _update_interval_mining(self) -> None:
        """Start, stop or reschedule interval mining, if its setting has changed."""
        if self._interval_ms != self._chain.settings.interval_ms:
            self._interval_ms = self._chain.settings.interval_ms
            self._wait_for_next_block()

    def _wait_for_next_block(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        if self._interval_ms:
            self._timer = asyncio.get_running_loop().call_later(
                max(self._interval_ms / 1000, self._pause_s), self._mine_on_interval
            )

    def _mine_on_interval(self) -> None:
        self._wait_for_next_block()
        try:
            self.answer("", wire.Mine(1, 1))
        except (Rejected, Unavailable) as refusal:
            log.warning("no block was mined: %s", refusal)

    def _notify_topology(self) -> None:
        if self.topology != self._chain.databases.topology:
            self.topology = self._chain.databases.topology
            self._notify(TopologyChanged(self.topology.encode()))
            self._notify(self._status.health())

    def _notify(self, message: Message) -> None:
        for subscriber in self.subscribers:
            subscriber(message)

    def _print(self, call: bytes) -> None:
        if (line := line_of(call)) is not None:
            self._console(line)


def _clock_ms() -> int:
    return time.time_ns() // 1_000_000


def _start_timer(time_ms: int) -> Callable[[], bool]:
    """Return a function that tells whether `time_ms` of CPU time are used up. Only this thread counts, because the
    others may be a test's."""
    end_s = time.thread_time() + time_ms / 1000
    return lambda: time.thread_time() > end_s


class DevIndexing:
    """Keeps the history index of all shards up to date, one batch between two requests. It starts when created."""

    def __init__(
        self,
        databases: DevDatabases,
        trace: Callable[[TraceTransactions], Message],
        *,
        is_enabled: bool,
    ) -> None:
        self._databases: Final = databases
        self._trace: Final = trace
        self._is_enabled: Final = is_enabled
        self._indexers: dict[Store, Indexer] = {}
        self._timer = asyncio.get_running_loop().call_later(INDEX_POLL_MS / 1000, self._tick)

    def close(self) -> None:
        self._timer.cancel()

    def _tick(self) -> None:
        self._indexers = {
            store: self._indexers.get(store) or Indexer(is_enabled=self._is_enabled)
            for store in self._databases.stores
        }
        has_worked = False
        with suppress(QuarkparsecError):  # the next block reports a full or damaged disk
            has_worked = any(self._index_batch(*entry) for entry in self._indexers.items())
        pause_s = INDEX_PAUSE_S if has_worked else INDEX_POLL_MS / 1000
        self._timer = asyncio.get_running_loop().call_later(pause_s, self._tick)

    def _index_batch(self, store: Store, indexer: Indexer) -> bool:
        """Index one batch of `store`, and return whether there was any work."""
        if batch := finish(indexer.next_batch(store)):
            store.write(batch, sync=False)
            return True
        tried: dict[int, Callees | None] = dict.fromkeys(untraced_blocks(store))
        for epoch in tried:
            with suppress(PrunedHistory, Rejected):
                shard_count = self._databases.chain.require(Epoch(epoch - 1)).shard_count
                answer = self._trace(query_for(store, epoch, shard_count))
                tried[epoch] = callees_in(answer_of("the chain", answer, Traces))
        if tried:
            store.write(finish(indexer.add_callees(store, tried)), sync=False)
        return bool(tried)


class _ShardPlacement:
    """Moves shards, and adds and removes slaves, on a development chain. Each operation completes at once."""

    def __init__(self, databases: DevDatabases) -> None:
        self._databases: Final = databases
        self._moves: Final = deque[MoveView](maxlen=MOVES_SHOWN)
        self._drain: DrainView | None = None

    def apply(self, operation: Operation) -> Moves:
        """Carry out an operation. Raises Rejected."""
        databases = self._databases
        match operation:
            case MoveShard():
                self._move(operation.shard_id, operation.slave)
            case AddSlave():
                place = SlavePlace(operation.name, operation.host, operation.port)
                databases.rearrange(databases.topology.joined(place))
            case RemoveSlave():
                self._remove(operation.name)
        return Moves(list(self._moves), self._drain)

    def _move(self, shard_id: ShardId, target: str) -> None:
        before = self._databases.topology
        self._databases.rearrange(before.moved(Move(shard_id, target)))
        size, now = self._databases.stores[shard_id].size_bytes(), now_ms()
        source = before.holder(shard_id)
        self._moves.append(
            MoveView(shard_id, source, target, MoveStage.DONE, "", 0, size, size, now, now)
        )

    def _remove(self, name: str) -> None:
        databases = self._databases
        others = [slave.name for slave in databases.topology.slaves if slave.name != name]
        if not others:
            raise Rejected(f"{name} is the only slave")
        for shard_id in databases.topology.held_by(name):
            self._move(
                shard_id, min(others, key=lambda slave: len(databases.topology.held_by(slave)))
            )
        databases.rearrange(databases.topology.left(name))
        self._drain = DrainView(name, True, "")


class Status:
    """The health and the metrics of a development chain. All processes are reported as up, because one answers for
    all."""

    def __init__(self, identity: Identity, chain: DevChain) -> None:
        self._identity: Final = identity
        self._chain: Final = chain
        self._meters: Final[dict[str, SlaveMeter]] = {}

    def health(self) -> ClusterHealth:
        config, topology = self._identity.config, self._chain.databases.topology
        processes = [
            *(
                ProcessView("master", master.name, True, 0, None, RELEASE)
                for master in config.masters
            ),
            *(
                ProcessView("gateway", gateway.name, False, 0, None, RELEASE)
                for gateway in config.gateways
            ),
            *(
                ProcessView("slave", slave.name, False, 0, None, RELEASE)
                for slave in topology.slaves
            ),
        ]
        replicas = [
            [ReplicaView(holder, ReplicaStage.LEADING, 0, None, "")] for holder in topology.holders
        ]
        return ClusterHealth(processes, replicas)

    def count(self, sealed: Sealed) -> None:
        """Count a committed block."""
        for shard_id, built in sealed.shards.items():
            meter = self._meter(self._chain.databases.topology.holder(shard_id))
            meter.count(shard_id, BlockCommitted(built.block, (), (), TicketCounts()), 0)
            meter.count_faults(shard_id, RunsUndone(built.faults))

    def measure(self, name: str) -> Measurements:
        """Return the metrics of the shards of the slave `name`. For any other name, return those of the process."""
        databases = self._chain.databases
        if databases.topology.slave(name) is None:
            master = self._identity.folder / self._identity.config.masters[0].name
            return Measurements(list(MasterMeter(master).measure()))
        held = databases.topology.held_by(name)
        sizes_bytes = {shard_id: databases.stores[shard_id].size_bytes() for shard_id in held}
        pools = {shard_id: self._chain.pools.of_shard[shard_id] for shard_id in held}
        return Measurements(list(self._meter(name).measure_shards(sizes_bytes, pools)))

    def _meter(self, slave: str) -> SlaveMeter:
        if slave not in self._meters:
            self._meters[slave] = SlaveMeter(self._identity.folder / slave)
        return self._meters[slave]

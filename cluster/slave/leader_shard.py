"""A shard that a slave leads: its state machine, its thread, and its pool.

If the shard has other replicas, `replication.leader` copies to them what the machine writes.

When the shard is split, its thread makes the database of the new half, so nothing is written meanwhile. Transactions
in the pool whose accounts belong to the new half are passed on to it.
"""

import asyncio
import contextlib
from collections.abc import Callable, Sequence
from functools import cached_property
from typing import Any, Final, Protocol

from cluster.disk.leveldb import LevelDBStore
from cluster.metrics.slave_meter import SlaveMeter
from cluster.runtime.driver import Driver, clock_ahead_ms, now_ms
from cluster.slave.open_shard import OpenShard
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.live_spreading import Spreading
from quarkparsec.errors import Corrupt, Unavailable
from quarkparsec.operator_limits import DEFAULT_LIMITS, Limits
from quarkparsec.primitives.effects import Tick
from quarkparsec.replication.leader import lead
from quarkparsec.replication.stream import ToReplica
from quarkparsec.root.topology import ShardGroup
from quarkparsec.shard.blocks.expiry import unfinalized_bytes
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.blocks.recent import RecentTransactions
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.events import (
    BlockCommitted,
    DatabaseSplit,
    RoundFailed,
    RunsUndone,
    SplitDatabase,
    SplitPool,
)
from quarkparsec.shard.head_log import HeadLog
from quarkparsec.shard.machine import ShardMachine
from quarkparsec.shard.queries.shard import Shard
from quarkparsec.shard.states import (
    Absent,
    Crossing,
    Idle,
    InRound,
    Joining,
    Replaying,
)
from quarkparsec.shard.txpool.starvation import StarvationDetector
from quarkparsec.state.storage_size import estimate_slot_count
from quarkparsec.types import Epoch, ShardId
from quarkparsec.wire.autopilot import StorageSize
from quarkparsec.wire.epoch import FromShard
from quarkparsec.wire.health import ReplicaReport, ReplicaStage
from quarkparsec.wire.lanes import LaneMessages
from quarkparsec.wire.queries import QueryRequest, Response


class ShardHost(Protocol):
    """The callbacks and shared state that a leading shard needs from its slave."""

    @property
    def head_log(self) -> HeadLog:
        """The root blocks that dormant shards haven't applied yet."""

    def awaiting(self, shard: LeaderShard) -> contextlib.AbstractContextManager[None]:
        """Call `shard.serve_waiting` whenever `head_log` grows, while the context lasts."""

    def is_elsewhere(self, shard_id: ShardId) -> bool:
        """Return whether the topology has `shard_id`, and gives this slave no replica of it."""

    def note_joined(self) -> None:
        """Handle that a shard's `has_joined` has become true. This is called during a step of its machine."""

    def note_activity(self, shard_id: ShardId) -> None:
        """Record that `shard_id` has admitted or committed transactions."""

    def half_created(self, shard_id: ShardId) -> None:
        """Open the new shard whose database a split has just completed, unless it is open or waits for
        `split_pool`."""

    def split_pool(self, effect: SplitPool) -> None:
        """Give the new shard of a split its pending transactions, and open it."""

    def notify_replica(self, order: ToReplica) -> None:
        """Send a message to another replica of a shard."""


class LeaderShard(OpenShard):
    """A leading replica: the shard's machine with its driver, database and thread."""

    def __init__(
        self,
        genesis: Genesis,
        shard_id: ShardId,
        store: LevelDBStore,
        group: ShardGroup,
        send: Callable[[FromShard | LaneMessages], None],
        host: ShardHost,
        meter: SlaveMeter,
        limits: Limits = DEFAULT_LIMITS,
    ) -> None:
        super().__init__(genesis, shard_id, store)
        self._siblings: Final = host
        self._meter: Final = meter
        self._counted_ms = 0.0
        """The part of the driver's CPU time that has been reported to the meter."""
        self.state: Final = open_shard(self.store, genesis, shard_id)
        self.machine: Final = ShardMachine(
            genesis, shard_id, self.store, self.state, now_ms() + clock_ahead_ms(), limits
        )
        self.starvation: Final = StarvationDetector(self.machine.pool)
        self.pool: Final = self.machine.pool
        self.recent: Final = RecentTransactions(shard_id)
        self.term: Final = group.term
        self.has_joined = False
        """Whether the shard has applied every block that an earlier leader has committed."""
        self._overdue_epoch = 0
        """The last block for which `try_to_reach` has waited in vain."""
        self._estimate: tuple[Epoch, StorageSize | None] = Epoch(0), None
        """The last result of `_spreading_size`, and the block for which it holds."""
        is_alone = len(group.replicas) == 1
        self.leader: Final = None if is_alone else lead(self.machine, store, group)
        """Copies the machine's writes; None if this is the only replica."""
        self.driver = Driver(
            f"shard {shard_id}",
            self.leader or self.machine,
            self.store,
            self._thread,
            send=send,
            announce=self._announced,
            stepped=self.serve_waiting,
            is_quick=store.is_quick,
        )

    @property
    def epoch(self) -> int:
        return self.machine.root_head.epoch

    @property
    def shard_count(self) -> int:
        return self.state.shard_count

    def shard(self, shard_count: int) -> Shard:
        return Shard(self._genesis, self.shard_id, self.machine.pool, self.store, shard_count)

    def report(self) -> ReplicaReport:
        """Return the shard's status for the master. This runs once a second, and also expires old transactions."""
        # Only a commit brings new rules to the pool, and lets old blocks be pruned.
        if (
            self.machine.pool
            or self._siblings.head_log.first_kept > self.machine.root_head.first_kept
        ):
            self.catch_up()
        if self.machine.pool.first_expired(now_ms()) is not None:
            self.driver.step(Tick())  # an idle chain may have no commits
        self.recent.expire(now_ms() // 1000)
        head = self.machine.root_head
        next_block_ms = 0 if head.since_ms is None else head.since_ms + self._genesis.min_epoch_ms
        starving = self.starvation.poll(now_ms(), head.base_fee, next_block_ms)
        epoch = max(self.complete_until, self.machine.coming_head.epoch)
        held_bytes, size_bytes, spreading_size = 0, 0, None
        with contextlib.suppress(Corrupt, Unavailable):  # the shard's machine reports a bad disk
            size_bytes = self.store.size_bytes()
            if head.rules is not None and head.rules.members:
                held_bytes = unfinalized_bytes(self.store.snapshot(), self.store.size_bytes)
            spreading_size = self._spreading_size()
        attached = () if self.leader is None else self.leader.attached(now_ms())
        load = size_bytes, self.machine.pool.runnable_by_half(head.base_fee, self.shard_count)
        return ReplicaReport(
            self.shard_id,
            ReplicaStage.LEADING,
            epoch,
            "",
            starving,
            held_bytes,
            *load,
            attached,
            spreading_size=spreading_size,
        )

    @cached_property
    def _spreading_step(self) -> Spreading | None:
        """The spreading step in the shard's last block. It is read once, and then each commit replaces it."""
        block = self.blocks().block(self.state.head)
        return block.legs.spreading if block else None

    def _spreading_size(self) -> StorageSize | None:
        """Estimate the size of the contract that is being spread; None if this shard has none. Raises Corrupt,
        PrunedHistory."""
        if (step := self._spreading_step) is None:
            return None
        if self._estimate[0] != self.state.head:
            slots = estimate_slot_count(self.store.snapshot(), step.contract)
            size = None if slots is None else StorageSize(step.contract, slots)
            self._estimate = self.state.head, size
        return self._estimate[1]

    def close(self) -> None:
        if isinstance(state := self.machine.state, Crossing):
            self.driver.stop()
            with contextlib.suppress(RuntimeError):  # it was closed before
                self._thread.submit(state.run.end_turn).result()
        super().close()

    def admit(self, candidates: Sequence[Candidate]) -> list[str]:
        """Add `candidates` to the txpool. Returns for each the reason for its refusal, or "". Raises Unavailable."""
        refusals: list[str] = []

        def step() -> list[Any]:
            refusals[:], effects = self.machine.admit(now_ms(), candidates)
            return effects

        self.catch_up()
        self._siblings.note_activity(self.shard_id)
        self.driver.run(step)
        return refusals

    def is_about_to_reach(self, epoch: int) -> bool:
        """Return whether the committed block `epoch` isn't applied yet, and `try_to_reach` would wait for it."""
        return epoch > max(self.epoch, self._overdue_epoch)

    async def try_to_reach(self, epoch: int) -> None:
        """Wait until the committed block `epoch` is applied, so that admission sees its balances and nonces.

        After a timeout, admission goes on without that block, and doesn't wait for it again. A gateway runs only a
        few admissions at once, so a shard that is cut off from the master would otherwise delay all other shards.
        """
        if self.is_about_to_reach(epoch):
            try:
                await self.reached(epoch)
            except Unavailable:
                self._overdue_epoch = max(self._overdue_epoch, epoch)

    async def caught_up(self) -> None:
        """Wait until every acknowledged transaction is visible here. Raises Unavailable.

        After a crash, the master first has to decide about the block that was sealed last.
        """
        await self._until(lambda: self.is_caught_up)

    @property
    def is_caught_up(self) -> bool:
        """Whether every acknowledged transaction is visible here."""
        return not isinstance(self.machine.state, (Absent, Joining, Replaying))

    async def joined(self) -> None:
        """Wait until the database says which root block names its last block. Raises Unavailable.

        A new half knows that from the beginning. It may have to be copied before it can join.
        """
        await self._until(lambda: bool(self.blocks().last_root() or self.blocks().born))

    # --- while it is dormant

    @property
    def complete_until(self) -> Epoch:
        """The last root block up to which all blocks of the shard are here. It may not have been applied yet."""
        if self.leader is not None:
            return self.machine.root_head.epoch
        return self._siblings.head_log.epoch_of(self.machine)

    def catch_up(self) -> None:
        """Start to apply the root blocks that the slave has received while this shard was dormant."""
        if self.complete_until > self.epoch:
            self.driver.step(self._siblings.head_log.commit_for(self.machine))

    def answer_at_once(self, asked: QueryRequest) -> Response | None:
        is_behind = self.complete_until > self.epoch
        return None if is_behind else super().answer_at_once(asked)

    async def reached(self, epoch: int) -> None:
        epoch = max(epoch, self.complete_until)
        if self.epoch < epoch:
            self.catch_up()
            with self._siblings.awaiting(self):
                await super().reached(epoch)

    def serve_waiting(self) -> None:
        """Resume the requests whose condition holds now. If others still wait, apply the root blocks that they
        need."""
        if not self.has_joined and isinstance(self.machine.state, Idle | InRound):
            self.has_joined = True
            self._siblings.note_joined()
        self._wake()
        if self._waiting:
            self.catch_up()

    # --- a split

    def _announced(self, effect: Any) -> None:
        """Carry out the machine's announcements. Blocks are only counted here, because the master notifies the
        gateways.
        """
        if isinstance(effect, BlockCommitted):
            before_ms, self._counted_ms = self._counted_ms, self.driver.worked_ms
            self._spreading_step = effect.block.legs.spreading
            if not self._genesis.development:  # whose blocks can be undone
                self.recent.add(effect.block, effect.receipts)
            if effect.block.entries:
                self._siblings.note_activity(self.shard_id)
            self._meter.count(self.shard_id, effect, self._counted_ms - before_ms)
        elif isinstance(effect, RunsUndone | RoundFailed):
            self._meter.count_faults(self.shard_id, effect)
        elif isinstance(effect, SplitDatabase):
            self._split(effect)
        elif isinstance(effect, SplitPool):
            self._siblings.split_pool(effect)
        elif isinstance(effect, ToReplica):
            self._siblings.notify_replica(effect)

    def _split(self, effect: SplitDatabase) -> None:
        if self._siblings.is_elsewhere(effect.shard_id):
            # the new half was already made, and has moved since
            asyncio.get_running_loop().call_soon(self.driver.step, DatabaseSplit(effect.shard_id))
            return
        self._make_half(effect, self._siblings.half_created)

"""The master's side of the epoch protocol, a two-phase commit: step(now, event) → effects.

The states and events are in `states`, the messages in `wire.epoch`, and the driver's duties in `effects`. TRANSITIONS
at the end lists the events that each state handles. Rules, which `invariants` checks:

1. The master sends nothing before its term is durable, and `Commit` only after the root block is durable.
2. An epoch goes on to its next lane only when *every* participant has answered. If one is silent for too long, gives
   a wrong answer or has to join again, the attempt is aborted for all, and the next one is made without it. While any
   participant reports that it is working, none counts as silent. A participant that has finished its own part of lane
   2 or 3 may still work for others, so it is asked until theirs is finished, too. `epoch_plan` chooses the next lane.
3. A `Join` is answered with a `Welcome` only once the fate of the sealed block that it reports is known: its epoch is
   committed, or its round is over. If that round is still open, the report counts as `Sealed`.
4. A message without an answer is repeated. The shards' answers are idempotent, and so is counting them.
5. Answers count only from joined shards and for the current round.
6. A shard never applies a block that isn't on the root chain. So if one has more than the root chain, the root chain
   has lost its end, and the master stops. Otherwise, it would begin a second history.
7. A shard gets another leader only while no round can commit a block of the former one.

A request of an operator (more shards, other slaves, a shard on another slave) is refused with Rejected before
anything changes, or is under way when the call returns: see `rearrangement`, and `rule_changes` for new rules.

A follower's epochs execute the blocks of another cluster: see `importing`. If a shard stops on such a block,
the others still end their lane, because one of them may refute it.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.rules import RuleChange
from quarkparsec.chain.signed import SignedBlock
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.limits import RESEND_MS
from quarkparsec.primitives.effects import Effects, Persisted, Tick
from quarkparsec.primitives.store import Store
from quarkparsec.root import invariants
from quarkparsec.root import store as rows
from quarkparsec.root.blocks import read_summary
from quarkparsec.root.clock import ChainClock
from quarkparsec.root.epoch_plan import missing_participants, next_lane
from quarkparsec.root.failover.shard_failover import has_block
from quarkparsec.root.importing.importer import (
    Importer,
    find_lane_error,
    find_reported_violation,
    find_result_error,
)
from quarkparsec.root.live_spreading import Spreader
from quarkparsec.root.orders import Orders, seal_order
from quarkparsec.root.rearrangement import Rearrangement
from quarkparsec.root.retention import Retention, Window
from quarkparsec.root.rule_changes import Outlook, RuleChanges
from quarkparsec.root.schedule import Schedule, TicketSupply
from quarkparsec.root.shard_tracker import ShardTracker, TrackedShard
from quarkparsec.root.signers.role import ALONE, NetworkSettings, Role
from quarkparsec.root.states import (
    AllUpgraded,
    Announcement,
    AwaitingLane,
    AwaitingSeals,
    Between,
    ClockRead,
    DiskSpaceRead,
    Effect,
    EpochCommitted,
    Event,
    InRound,
    LinkDown,
    LinkUp,
    Starting,
    State,
    Transition,
    WritingRootBlock,
    always,
    awaiting_seals,
    is_undecided,
    latecomers,
    once_started,
    takes_part,
    without_participant,
)
from quarkparsec.root.store import RootStore
from quarkparsec.root.topology import Move, SlavePlace, Topology
from quarkparsec.types import Lane, ShardId
from quarkparsec.wire import epoch as wire
from quarkparsec.wire.autopilot import AutopilotSettings
from quarkparsec.wire.epoch import Committed, Down, HasWork, Join, LaneEnded, Sealed, Working
from quarkparsec.wire.replication import ReplicaState
from quarkparsec.wire.root_queries import Hurry


class RootMachine:
    """Runs the epochs, and holds the head of the root chain."""

    def __init__(
        self,
        genesis: Genesis,
        store: Store,
        retention: Retention | None = None,
        network: NetworkSettings = ALONE,
    ) -> None:
        self._genesis: Final = genesis
        self.window: Final = Window(genesis, store, retention)
        self._effects: Final = Effects[Announcement]()
        self._tick_ms = 0
        """When to check next whether messages must be repeated."""
        self._state: State = Starting(0)
        self._now_ms = 0
        self._wake_ms = 0
        chain = RootStore(store)
        self.term: Final = chain.term() + 1
        """How often a master has been started on this root chain."""
        self._tickets: Final = TicketSupply(self.term, chain.tickets_bound(), self._effects)
        self.importer: Final = Importer(genesis, self._effects)
        self.role: Final = Role(genesis, store, network, self.importer, self._effects)
        self.clock: Final = ChainClock(genesis, store, self.importer, self._effects)
        self._rule_changes: Final = RuleChanges(genesis, store, self.role, self._effects)
        self._head = chain.head()
        self._shards: Final = ShardTracker(self._head.shard_count, self.term, self._effects)
        self._orders: Final = Orders(chain, self.term, self._shards, self._effects)
        self._rearrangement: Final = Rearrangement(chain.topology(), self._shards, self._effects)
        self.spreader: Final = Spreader(genesis, store, self._effects)
        requested_changes = self._rearrangement, self._rule_changes, self.spreader
        self._schedule: Final = Schedule(
            genesis, self.term, self._tickets, self._shards, *requested_changes
        )
        self.pace: Final = self._schedule.pace
        self.minute: Final = self._schedule.minute

    # --- what can be read

    @property
    def head(self) -> RootBlock:
        """The last committed root block."""
        return self._head

    @property
    def last_block(self) -> RootBlock:
        """The root block that is being written, or else the head."""
        return self._state.block if isinstance(self._state, WritingRootBlock) else self._head

    @property
    def topology(self) -> Topology:
        """The last durable topology."""
        return self._rearrangement.topology

    @property
    def splits(self) -> bool:
        """Whether the next root block will split the shards."""
        return self._rearrangement.splits

    @property
    def is_rearranging(self) -> bool:
        """Whether a split or a move of a shard is under way. Other splits and moves are refused meanwhile."""
        return bool(self._rearrangement.under_way)

    @property
    def is_upgraded(self) -> bool:
        """Whether the next epoch has the latest rules."""
        return self._rule_changes.is_upgraded

    @property
    def revision_max(self) -> int:
        """The highest revision of the rules that this cluster can import."""
        return self._rule_changes.revision_max(self._head)

    @property
    def state(self) -> State:
        """The current state."""
        return self._state

    @property
    def shards(self) -> ShardTracker:
        """What the master knows about each shard, in shard order."""
        return self._shards

    def start(self, now_ms: int) -> list[Effect]:
        """Begin a new term, and return the effects that persist it. Call this once, before any event."""
        self._now_ms = now_ms
        self.window.begin(now_ms)
        self._tickets.reserve(len(self._shards))
        self.role.certifier.retry_missed()
        is_new = self.term == 1 and not self._head.number
        token = self._rule_changes.begin_term(rows.term_batch(self.term), is_new_chain=is_new)
        self._state = Starting(token)
        return self._end_step()

    def step(self, now_ms: int, event: Event) -> list[Effect]:
        """Handle one event, then open an epoch if one is due."""
        self._now_ms = now_ms
        if isinstance(event, Persisted):
            self._tickets.written(event.token)
            self._rule_changes.written(event.token)
            self.role.written(event.token)
            self.spreader.written(event.token)
            self._rearrangement.written(now_ms, event.token)
        transition = TRANSITIONS[type(event)].get(type(self._state))
        before, head = self._state, self._head
        if transition is not None:
            self._state = transition(self, before, event)
        if self._head is not head:
            invariants.check_new_head(before, event)
        effects = self._end_step()
        invariants.check_messages(event, self._state, self._head, effects)
        invariants.check_answers(self._state)
        return effects

    # --- operators' requests

    def request(self, now_ms: int, act: Callable[..., None], *arguments: Any) -> list[Effect]:
        """Call `act(*arguments)`, a method of a component such as `role`, as one step of the machine, and return the
        step's effects. Raises Rejected."""
        self._now_ms = now_ms
        act(*arguments)
        return self._end_step()

    def queue_blocks(
        self, now_ms: int, blocks: Sequence[SignedBlock], highest: int
    ) -> list[Effect]:
        """Queue `blocks`, whose signature has been verified, for import. `highest` is the last block that their
        source claims to have."""
        return self.request(now_ms, self.importer.add, self.head, blocks, highest)

    def learn(self, now_ms: int, succession: SignedBlock) -> list[Effect]:
        """Accept the signer change `succession` if it proves a later producer (a higher tenure), and then abort any
        epoch or import that conflicts with it."""
        return self.update_target(now_ms, self.role.learn, succession)

    def update_target(
        self, now_ms: int, act: Callable[..., bool], *arguments: Any
    ) -> list[Effect]:
        """Call `act(*arguments)`, which returns whether there is a new target: a block that this chain must reach.

        For a new target, abort the open round, and drop the import queue and pending requests, unless this cluster
        was already importing blocks that lead there.
        """
        self._now_ms, has_produced = now_ms, not self.role.follows
        if act(*arguments) and (has_produced or not self.is_valid_continuation(())):
            self._rule_changes.wanted = self.spreader.wanted = None
            self.importer.clear()
            if isinstance(self._state, InRound):
                self._state = self._abort(self._state)
        return self._end_step()

    def is_valid_continuation(self, blocks: Sequence[SignedBlock]) -> bool:
        """Return whether the queued blocks, followed by `blocks`, are consistent with the highest tenure and all
        certified blocks."""
        return self.role.is_valid_continuation(self.last_block, [*self.importer.waiting, *blocks])

    def reshard(self, now_ms: int, shard_count: int) -> list[Effect]:
        """Split every shard in two with the next root block. Raises Rejected."""
        self.role.check_produces()
        return self.request(now_ms, self._rearrangement.reshard, self._head, shard_count)

    def withdraw_split(self, now_ms: int) -> list[Effect]:
        """Take `reshard` back, unless it is too late. Afterwards, `splits` tells which."""
        return self.request(now_ms, self._rearrangement.withdraw_split)

    def check_change(self, change: RuleChange) -> Outlook:
        """Validate the rule `change` without recording it, and return a forecast of its effect. Raises Rejected."""
        now, time_ms = self._state, self.clock.time_ms(self._now_ms)
        is_old = isinstance(now, InRound) and not now.plan.is_true
        return self._rule_changes.check(self.last_block, change, time_ms, is_old=is_old)

    def change_rules(self, now_ms: int, change: RuleChange) -> list[Effect]:
        """Record a change of rules in the next root block that is built. Raises Rejected."""
        self.check_change(change)
        return self.request(now_ms, self._rule_changes.want, self.last_block, change)

    def add_slave(self, now_ms: int, slave: SlavePlace) -> list[Effect]:
        """Add a slave to the cluster. Raises Rejected."""
        return self.request(now_ms, self._rearrangement.add_slave, slave)

    def readdress(self, now_ms: int, slave: SlavePlace) -> list[Effect]:
        """Record the new address of a slave. Raises Rejected."""
        return self.request(now_ms, self._rearrangement.readdress, slave)

    def remove_slave(self, now_ms: int, name: str) -> list[Effect]:
        """Remove a slave that holds no shards. Raises Rejected."""
        return self.request(now_ms, self._rearrangement.remove_slave, name)

    def set_autopilot(self, now_ms: int, settings: AutopilotSettings) -> list[Effect]:
        """Record the autopilot's settings in the topology."""
        return self.request(now_ms, self._rearrangement.set_autopilot, settings)

    def hold(self, now_ms: int, shard_id: ShardId) -> list[Effect]:
        """Pause a shard for a move or a leader transfer: keep it out of new epochs. `Held` is announced once the
        shard has left them. Raises Rejected."""
        self._rearrangement.hold(shard_id)
        return self.request(now_ms, self._orders.wake, now_ms, shard_id)

    def release(self, now_ms: int, shard_id: ShardId) -> list[Effect]:
        """End the pause that `hold` began, and leave the shard on its slave. Raises Rejected if it has moved
        already."""
        return self.request(now_ms, self._rearrangement.release, now_ms, shard_id)

    def move(self, now_ms: int, move: Move) -> list[Effect]:
        """Assign a held shard to another slave; `Rearranged` reports when it is done. Raises Rejected."""
        return self.request(now_ms, self._rearrangement.move, move)

    def lead(
        self,
        now_ms: int,
        shard_id: ShardId,
        slave: str,
        replica: ReplicaState,
        deposes: bool = False,
    ) -> list[Effect]:
        """Promote the replica on `slave`, whose state is `replica`, to leader of `shard_id`.

        The shard must be absent or held, unless `deposes` is set, which excludes the current leader and aborts its
        round. Raises Rejected, also if the replica lacks the shard's last block.
        """
        # The block that is being written may change which shard block the new leader must have.
        if isinstance(self._state, WritingRootBlock):
            raise Rejected("a root block is being written")
        if not has_block(replica, self._head.summaries[shard_id].block_hash):
            raise Rejected(f"{slave} lacks the last block of shard {shard_id}")
        shard = self._shards[shard_id]
        # A shard that has sealed its block and then restarted isn't joined, but its round could still commit.
        if deposes if shard.joined else takes_part(self._state, shard_id):
            self._now_ms = now_ms
            self._state = self._exclude(self._state, shard, f"{slave} takes over")
        effects = self.request(now_ms, self._rearrangement.lead, shard_id, slave)
        invariants.check_promotion(self._state, shard_id)
        return effects

    def prefer(self, now_ms: int, shard_id: ShardId, slave: str) -> list[Effect]:
        """Record `slave` as the preferred leader of `shard_id`. A leader transfer follows later. Raises Rejected."""
        return self.request(now_ms, self._rearrangement.prefer, shard_id, slave)

    def remove_secondaries(self, now_ms: int, shard_id: ShardId) -> list[Effect]:
        """Remove all replicas of a shard except the leader's. Raises Rejected."""
        return self.request(now_ms, self._rearrangement.remove_secondaries, shard_id)

    # --- the machine's environment

    def _on_room_read(self, now: State, event: DiskSpaceRead) -> State:
        self._schedule.has_room = event.has_room
        return now

    def _on_clock_read(self, now: State, event: ClockRead) -> State:
        self.clock.read(self._now_ms, event, self._head, follows=self.role.follows)
        self.role.note_time(self._now_ms + event.ahead_ms)
        return now

    def _upgrade(self, now: State, _: AllUpgraded) -> State:
        self._rule_changes.upgrade()
        return now

    def _hurry(self, now: State, _: Hurry) -> State:
        self.pace.hurry(self._now_ms)
        return now

    # --- shards come and go

    def _begin(self, starting: Starting, event: Persisted) -> State:
        """Invite all shards to join, once the write of the new term is durable."""
        if event.token != starting.token:
            return starting
        self._shards.invite_all(self._now_ms)
        self._tick_ms = self._now_ms + RESEND_MS
        return Between()

    def _link_up(self, now: State, event: LinkUp) -> State:
        self._shards.invite(self._now_ms, self._shards[event.shard_id])
        self._orders.wake(self._now_ms, event.shard_id)  # its slave may have missed blocks
        return now

    def _link_down(self, now: State, event: LinkDown) -> State:
        return self._exclude(now, self._shards[event.shard_id], "its connection broke")

    def _shard_down(self, now: State, event: Down) -> State:
        """Exclude a shard that has stopped, and abort its round. In a follower, the other shards finish the lane
        first."""
        is_needed = takes_part(now, event.shard_id)
        if is_needed:
            self.importer.fail(event)
        if isinstance(now, AwaitingLane) and now.plan.given and is_needed:
            # An invalid copy of a borrowed account may have stopped the shard. Only the account's own shard can
            # detect that, so the others continue.
            self._shards.exclude(self._shards[event.shard_id], event.reason)
            return self._go_on(without_participant(now, event.shard_id))
        return self._exclude(now, self._shards[event.shard_id], event.reason)

    def _join(self, now: State, event: Join) -> State:
        """Handle a shard's Join: exclude it if its genesis differs, and ignore it if it is stale or the shard is
        held. Otherwise send a Welcome, but not while the block that the shard has sealed may still be committed (rule
        3)."""
        shard, sealed = self._shards[event.shard_id], event.sealed
        if event.genesis_hash != self._genesis.hash:
            return self._exclude(now, shard, "it has a different genesis file")
        is_past = event.join_attempt < shard.join_attempt or (
            sealed and sealed.round.term > self.term
        )
        if is_past or shard.is_held:
            return now
        invariants.check_complete(self._head, event)
        if event.join_attempt > shard.join_attempt:
            self._shards.wake(shard.shard_id)
            shard.begin_join_attempt(event.join_attempt)
            now = self._on_restart(now, shard, sealed)
        if sealed is None or not is_undecided(now, sealed):
            self._shards.include(shard, self.last_block.number)
            self._orders.welcome(self._now_ms, shard, event)
        return now

    def _on_restart(self, now: State, shard: TrackedShard, sealed: Sealed | None) -> State:
        """Handle a restart of `shard`, which has lost its work in the open round, if it had any: abort that round,
        unless `sealed` shows that the shard made its block durable before."""
        if not takes_part(now, shard.shard_id):
            return now
        if isinstance(now, AwaitingSeals) and sealed and sealed.round == now.plan.round:
            return self._count_sealed(now, shard, sealed)
        return self._abort(now)

    def _exclude(self, now: State, shard: TrackedShard, reason: str) -> State:
        """Leave `shard` out of the epochs until it joins again, and abort the open round if the shard is in it (rule
        2)."""
        self._shards.exclude(shard, reason)
        return self._abort(now) if takes_part(now, shard.shard_id) else now

    def _on_has_work(self, now: State, event: HasWork) -> State:
        if (shard := self._shards.joined_sender(self._now_ms, event)) is not None:
            shard.work = max(shard.work, event.work)
            self._orders.wake(self._now_ms, shard.shard_id)
        return now

    def _on_committed(self, now: State, event: Committed) -> State:
        """Record which root block a shard has applied. If that isn't the head, send the head's Commit, which the
        shard may have missed while it applied an earlier one. A dormant shard without work isn't woken."""
        shard = self._shards.on_committed(self._now_ms, event)
        if shard is not None and (shard.work or not self._shards.is_dormant(shard.shard_id)):
            self._orders.catch_up(self._now_ms, shard)
        return now

    def _on_working(self, now: State, event: Working) -> State:
        """Extend the timeouts of all participants, which may be waiting for the sender (rule 2)."""
        together = now.plan.participants if takes_part(now, event.shard_id) else ()
        self._shards.on_working(self._now_ms, event, together)
        return now

    # --- an epoch

    def _open_if_due(self, between: Between) -> State:
        """Open the next epoch if it is due: by the schedule in a producer, or for the next queued block in a
        follower. A follower writes empty blocks directly, without an epoch."""
        head, shards = self._head, self._shards
        self.importer.latest_s = self.clock.latest_s(self._now_ms)
        if not self.role.follows:
            plan = self._schedule.next_plan(self._now_ms, head, self.clock.time_ms(self._now_ms))
        elif not (self._schedule.has_room and shards.are_caught_up(head.number)):
            return between
        elif empty := [signed.root for signed in self.importer.empty_blocks(head)]:
            skipped = tuple([root.hash for root in empty[:-1]])
            return WritingRootBlock(empty[-1], self._write(empty[-1], splits=False), skipped)
        else:
            round_ = self._schedule.next_round(head)
            plan = self.importer.next_plan(head, shards, round_)
            self._rearrangement.splits = plan is not None and plan.splits(head)
            if self.role.is_paused and self.importer.is_stalled:
                self.importer.clear()
        if plan is None:
            return between
        return self._go_on(self._open(AwaitingLane(plan, Lane.IN_SHARD, {}), plan.participants))

    def _open(self, now: AwaitingLane, shards: Iterable[ShardId]) -> AwaitingLane:
        self._orders.open(self._now_ms, now, shards)
        return now

    def _enlist(self, now: AwaitingLane, event: wire.Enlist) -> State:
        """Add the shards that `event` requests to the running lane. Abort the round if one of them is no longer
        joined."""
        if (event.round, event.lane) != (now.plan.round, now.lane):
            return now
        missing = now.plan.outsiders(event.shards)
        if not self._shards.have_joined(missing):
            return self._abort(now)
        return self._open(now.enlist(missing), missing)

    def _relay_ahead(self, now: State, event: wire.ExcerptsMade) -> State:
        self.importer.take_excerpts(event)
        return now

    def _count_lane(self, now: AwaitingLane, event: LaneEnded) -> State:
        """Record a participant's report that it has ended the current lane, and advance if it was the last."""
        shard = self._shards.joined_sender(self._now_ms, event)
        if shard is None or event.round != now.plan.round or event.lane != now.lane:
            return now
        now.ended[shard.shard_id] = event
        shard.asked_ms, shard.applied = None, self._head.number
        return self._go_on(now)

    def _go_on(self, now: AwaitingLane) -> State:
        """Advance the epoch once all participants have ended the lane: add the shards that are still needed, open the
        next lane, or seal. Abort if a needed shard is absent, or if a shard has found an imported block invalid."""
        if len(now.ended) < len(now.plan.participants):
            return now
        if (fault := find_reported_violation(now)) or now.plan.lacks_participants:
            return self._refute(now, fault) if fault else self._abort(now)
        ended = tuple(now.ended.values())
        missing = missing_participants(now.plan, ended) if now.lane == Lane.IN_SHARD else ()
        if not self._shards.have_joined(missing):
            return self._abort(now)
        lane = next_lane(now.lane, ended)
        if first := latecomers(now, lane, missing, self._shards.ready):
            return self._open(now.enlist(first), first)
        if lane is None:
            return self._seal(now)
        following = now.followed_by(lane, missing)
        if not self._shards.have_joined(following.late):
            return self._abort(now)
        return self._open(following, following.plan.participants)

    def _seal(self, now: AwaitingLane) -> State:
        """Order all participants to seal their blocks. A follower first checks the credited fees, and rejects the
        imported block if they are wrong."""
        self._schedule.lanes_ended(self._now_ms, now.ended.values())
        awaiting = awaiting_seals(self._head, now)
        if now.plan.given and (fault := find_lane_error(now, awaiting)):
            return self._refute(now, fault)
        for shard_id in now.plan.participants:
            self._shards.request(self._now_ms, seal_order(awaiting, shard_id))
        return self._store_if_sealed(awaiting)

    def _on_sealed(self, now: AwaitingSeals, event: Sealed) -> State:
        shard = self._shards.joined_sender(self._now_ms, event)
        if shard is None or event.round != now.plan.round:
            return now
        return self._count_sealed(now, shard, event)

    def _count_sealed(self, now: AwaitingSeals, shard: TrackedShard, event: Sealed) -> State:
        """Record the sealed block that `shard` reports in `event`, and write the root block if it was the last.
        Exclude the shard if its report is invalid."""
        tips, outline = now.tips[shard.shard_id], now.outlines.get(shard.shard_id, b"")
        try:
            summary = read_summary(event, now.plan, self._head, tips, outline)
            now.summaries[shard.shard_id] = summary
            now.list_parts[shard.shard_id] = event.list_parts
            return self._store_if_sealed(now)
        except InvalidInput as fault:
            return self._exclude(now, shard, str(fault))

    def _store_if_sealed(self, now: AwaitingSeals) -> State:
        """Once all participants have sealed, build or verify the root block, and start writing it."""
        if len(now.summaries) < len(now.plan.participants):
            return now
        splits, roots = self._rearrangement.splits, now.roots()
        if (block := now.plan.given) is None:
            upcoming = self._rule_changes.record(self._head, now.plan)
            block = now.block(self._head, roots, upcoming, splits=splits)
        elif fault := find_result_error(block, self._head, now.summaries, now.credited, roots):
            return self._refute(now, fault)
        return WritingRootBlock(block, self._write(block, splits=splits))

    def _write(self, block: RootBlock, *, splits: bool) -> int:
        """Persist `block` with all rows that belong to it. Return the write's token."""
        batch = self.importer.batch(block) if self.role.follows else rows.block_batch(block)
        is_whole, last = not self._shards.away, self.role.certifier.certificates.last_prunable
        batch |= self.window.batch(self._now_ms, block, is_whole=is_whole, rows=batch, last=last)
        batch |= self.role.certifier.batch()
        batch = self._rule_changes.keep_mark(batch | self.role.batch(self._head, block))
        if splits:
            return self._rearrangement.divide(batch)
        return self._effects.persist(batch, sync=True)

    def _commit(self, writing: WritingRootBlock, event: Persisted) -> State:
        """Make the durable root block the head, and notify the shards; rule 1."""
        if event.token != writing.token:
            return writing
        self._head = writing.block
        self._schedule.committed(self._now_ms, self._head)
        self.importer.committed(self._head)
        self.role.certifier.committed(self._head)
        kept = self.role.certifier.first_kept_state
        self._orders.commit(self._now_ms, self._head, writing.skipped, self.topology, kept)
        self._shards.grow(self._head.shard_count)
        self._effects.announce(EpochCommitted(self._head))
        return Between()

    def _refute(self, now: InRound, fault: str) -> State:
        """Reject the block that is being imported as invalid because of `fault`, and abort its round."""
        self.importer.refute(fault)
        return self._abort(now)

    def _abort(self, now: InRound) -> State:
        self._schedule.aborted()
        self._orders.abort(self._now_ms, now)
        return Between()

    # --- repeating messages

    def _tick(self, now: State, _: Tick) -> State:
        """Repeat messages without an answer, and exclude shards that took too long."""
        for shard in list(self._shards.awake):
            if not self._orders.repeat(self._now_ms, now, shard):
                now = self._exclude(now, shard, "it didn't answer in time")
        self._tick_ms = self._now_ms + RESEND_MS
        return now

    # --- the end of a step

    def _end_step(self) -> list[Effect]:
        """Between two epochs, take out the shards to be held, and open the next epoch if it is due."""
        if isinstance(self._state, Between):
            self._rearrangement.take_holds(self._head)
            self._state = self._open_if_due(self._state)
        self._wake()
        return self._effects.take()

    def _wake(self) -> None:
        """Request the next Tick for when a message may have to be resent, or for when the next epoch is due, if that
        is sooner."""
        at_ms = self._tick_ms
        if isinstance(self._state, Between) and not self.role.follows:
            due_ms = self._schedule.due_ms(self._head)
            at_ms = at_ms if due_ms is None else min(at_ms, due_ms)
        if at_ms != self._wake_ms:
            self._wake_ms = at_ms
            self._effects.wake_at(at_ms)


TRANSITIONS: Final[Mapping[type, Mapping[type, Transition]]] = {
    Join: once_started(RootMachine._join),
    HasWork: once_started(RootMachine._on_has_work),
    Committed: once_started(RootMachine._on_committed),
    Working: once_started(RootMachine._on_working),
    LaneEnded: {AwaitingLane: RootMachine._count_lane},
    wire.Enlist: {AwaitingLane: RootMachine._enlist},
    wire.ExcerptsMade: once_started(RootMachine._relay_ahead),
    Hurry: always(RootMachine._hurry),
    Sealed: {AwaitingSeals: RootMachine._on_sealed},
    LinkUp: once_started(RootMachine._link_up),
    LinkDown: once_started(RootMachine._link_down),
    Down: once_started(RootMachine._shard_down),
    DiskSpaceRead: always(RootMachine._on_room_read),
    AllUpgraded: always(RootMachine._upgrade),
    ClockRead: always(RootMachine._on_clock_read),
    Persisted: {
        Starting: RootMachine._begin,
        WritingRootBlock: RootMachine._commit,
    },
    Tick: once_started(RootMachine._tick),
}

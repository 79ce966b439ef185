"""One shard in the epoch protocol: step(now, event) → effects.

`states` draws the states, `wire.epoch` defines the messages, and `events` says what the driver must do. The table
TRANSITIONS at the end of this file lists which states react to which event. All other states ignore the event: it is
late, repeated, or its answer is already on the way.

Rules that hold everywhere, and that `invariants` checks:

1. Messages from another term are ignored, except Invite and Welcome, which begin a term. `Open`, `OpenLane`, `Seal`,
   `Abort` and all messages between shards belong to one round. A later `Open` replaces an earlier one.
2. A message never promises data that isn't durable: `Sealed` is sent after the sealed record is synced, `Join` after
   the incarnation is.
3. Only the master decides whether a sealed block is committed or dropped: with a `Commit`, or with the `Welcome` that
   answers the shard's latest join attempt and names its last committed block. If that block is neither our last one
   nor the sealed one, this disk has lost acknowledged data: Corrupt.
4. Transactions leave the pool when a block commits, not earlier. Then those leave, too, that the next block's rules
   don't admit, and after a split those of the other half. Expired transactions leave only between rounds.
5. A shard that has been split takes part in nothing until its other half exists and is durable. From then on, each
   half ignores the other's entries.
6. If the master repeats a message while a job or a write is under way, or while tickets make progress, the answer is
   `Working`.
7. A round in which a job fails is never sealed. The shard drops it and joins again, so the master aborts it. The next
   rounds look for a transaction that is to blame, here and in the shards that have sent it work (`lanes.quarantine`).
   A follower can't leave any out, so its shard stops, like one whose rounds fail without transactions.

Between steps, the driver may read the pool and the state's head. Jobs read only their own input.
"""

from collections import deque
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import Any, Final, get_args

from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.transaction import Transaction
from quarkparsec.errors import Corrupt, Rejected
from quarkparsec.operator_limits import DEFAULT_LIMITS, Limits
from quarkparsec.primitives.effects import STOPPED, Effects, Job, JobDone, Persisted, Tick
from quarkparsec.primitives.store import Store
from quarkparsec.runners.validity import check_target
from quarkparsec.shard import invariants
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.building import BuiltBlock, may_have_run, seal_block, with_list_parts
from quarkparsec.shard.blocks.sealed_record import SealedRecord
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.checks.import_jobs import ImportJobs
from quarkparsec.shard.checks.importing import Divided, report_of
from quarkparsec.shard.events import (
    BlockCommitted,
    DatabaseSplit,
    Effect,
    Event,
    RoundFailed,
    RunsUndone,
    SplitDatabase,
    SplitPool,
    Told,
)
from quarkparsec.shard.join_attempts import JoinAttempts
from quarkparsec.shard.lanes.open_round import (
    EARLY_MESSAGES_MAX,
    SHORT_JOB_PAYMENTS_MAX,
    OpenRound,
)
from quarkparsec.shard.lanes.quarantine import Quarantine
from quarkparsec.shard.lanes.run import (
    FaultyResult,
    LaneRun,
    accusations,
    guarded,
    lane_ended,
    run_first,
)
from quarkparsec.shard.shard_chain import RootHead, ShardChain
from quarkparsec.shard.states import (
    Absent,
    AtBarrier,
    Building,
    Committing,
    Crossing,
    Executing,
    Idle,
    InDoubt,
    InRound,
    Joining,
    Replaying,
    Settling,
    Splitting,
    State,
    Storing,
    Waiting,
)
from quarkparsec.shard.txpool.pool import Pool
from quarkparsec.shard.txpool.rules import check_admissible, check_roles, rules_of
from quarkparsec.shard.work_report import WorkReport
from quarkparsec.state.shard_state import ShardState
from quarkparsec.types import Epoch, Hash32, Lane, ShardId
from quarkparsec.wire import epoch as wire
from quarkparsec.wire.lanes import LaneMessages

_NO_ROUND: Final = wire.Round(Epoch(0), 0, 0)
"""A placeholder that sorts before every real round."""


class ShardMachine:
    """A shard: its pool, the head of its state, and its place in the epoch protocol."""

    def __init__(
        self,
        genesis: Genesis,
        shard_id: ShardId,
        store: Store,
        shard_state: ShardState,
        clock_ms: int = 0,
        limits: Limits = DEFAULT_LIMITS,
    ) -> None:
        """`clock_ms` is the wall clock. It keeps the incarnation number growing even if the database
        has been lost.
        """
        self.shard_id: Final = shard_id
        self._genesis: Final = genesis
        self._chain: Final = ShardChain(genesis, store, shard_state)
        self.pool: Final = Pool(rules_of(genesis, self.root_head.rules), limits)
        self.shard_state: Final = self._chain.state
        self.caches: Final = self._chain.caches
        self.blocks: Final = self._chain.blocks
        self._term = 0
        """The highest term accepted from an Invite or a Welcome. Only grows. Invariant: an open round has this
        term (rule 1)."""
        self._round = _NO_ROUND
        """The highest round that was opened or aborted. Only grows: an Open begins a round only if that is higher."""
        self._next_open: wire.Open | None = None
        """An Open that waits until the shard has caught up."""
        self._early: Final = deque[LaneMessages](maxlen=EARLY_MESSAGES_MAX)
        """Messages from other shards about rounds that aren't open here yet."""
        self._state: State = Absent(0)
        self._now_ms = 0
        self._effects: Final = Effects[Told]()
        self.incarnation: Final = max(self.blocks.incarnation() + 1, clock_ms)
        """The number of this start of the shard. It is greater than that of any earlier start, even if the database
        was lost since, because it is at least the wall clock."""
        self._join_attempts: Final = JoinAttempts(
            shard_id, genesis.hash, self._chain, self._effects, self.incarnation
        )
        self._report: Final = WorkReport(self._chain, self.pool, self._effects)
        self._quarantine: Final = Quarantine()
        self._imports: Final = ImportJobs(genesis, self.shard_state, self._effects)

    # --- interface

    @property
    def state(self) -> State:
        """The shard's place in the epoch protocol."""
        return self._state

    @property
    def root_head(self) -> RootHead:
        """The last root block that has been applied here."""
        return self._chain.root_head

    @property
    def coming_head(self) -> RootHead:
        """The last applied root block. While the shard is committing root blocks in which it has no block, the last
        of those.
        """
        if isinstance(now := self._state, Committing) and now.built is None:
            return now.head._replace(since_ms=self._now_ms)
        return self.root_head

    @property
    def block_hash(self) -> Hash32:
        """The hash of the shard's last committed block."""
        return self._chain.block_hash

    @property
    def term(self) -> int:
        """The latest term of a master that the shard has seen."""
        return self._term

    def start(self, now_ms: int) -> list[Effect]:
        """Start the shard. This is the first step, before any event."""
        self._now_ms = now_ms
        token = self._effects.persist(rows.incarnation_batch(self.incarnation), sync=True)
        self._state = Absent(token)
        return self._effects.take()

    def step(self, now_ms: int, event: Event) -> list[Effect]:
        """Apply `event`, check the invariants, and return the effects for the driver to carry out."""
        self._now_ms = now_ms
        transition = TRANSITIONS[type(event)].get(type(self._state))
        before, waiting = self._state, len(self.pool) + self.pool.expired_count
        if isinstance(event, JobDone) and isinstance(event.result, FaultyResult):
            self._state = self._handle_job_faults(before, event.job_id, event.result, transition)
        elif isinstance(event, LaneMessages) and event.is_accusation:
            self._quarantine.receive(event.source, event.round)
        elif transition is not None:
            self._state = transition(self, before, event)
        if isinstance(before, Crossing) and not isinstance(self._state, Crossing | Building):
            before.run.drop()
        self._imports.read_ahead(event, is_waiting=isinstance(self._state, Waiting))
        effects = self._effects.take()
        invariants.check_place(self._state, self._chain, self._term)
        invariants.check_promises(before, event, self._state, effects)
        invariants.check_commit(before, event, self._state)
        invariants.check_pool(before, removed=waiting - len(self.pool) - self.pool.expired_count)
        return effects

    def admit(
        self, now_ms: int, candidates: Iterable[Candidate]
    ) -> tuple[list[str], list[Effect]]:
        """Add `candidates` to the pool, and report any new work to the master.

        Return for each candidate why it was refused, in geth's words, or "" if it was admitted; and the effects.
        """
        self._now_ms = now_ms
        pool, state, epoch = self.pool, self.shard_state, self.coming_head.next_epoch
        if isinstance(self._state, Idle):  # during a round, its block may include them
            pool.expire(now_ms)
        refusals, senders, base_fee = [], [], self.root_head.base_fee
        for candidate in candidates:
            transaction = candidate.transaction
            try:
                if transaction.to_key is not None or not state.place.owns(transaction.origin_key):
                    self._check_keys(transaction)
                check_roles(transaction, pool.rules, state)
                pool.add(candidate, state.account(transaction.sender), now_ms, epoch, base_fee)
            except Rejected as refusal:
                refusals.append(str(refusal))
            else:
                refusals.append("")
                senders.append(transaction.sender)
        if isinstance(self._state, Idle):
            self._report.admitted(now_ms, self._term, senders)
        return refusals, self._effects.take()

    def _check_keys(self, transaction: Transaction) -> None:
        """Raise Rejected if the sender of `transaction` is in another shard, or if its target can't have the shard
        key that the transaction names.
        """
        if not self.shard_state.place.owns(transaction.origin_key):
            raise Rejected(f"the account 0x{transaction.sender.hex()} is in another shard")
        check_admissible(transaction, self.pool.rules)  # a wrong chain id is the better reason
        check_target(self._chain.working_state(), transaction, self.pool.rules.fork)

    # --- joining

    def _on_incarnation_stored(self, absent: Absent, event: Persisted) -> State:
        """Send the first Join, now that the incarnation is durable (rule 2). It reports any sealed block that may
        have been committed.
        """
        if event.token != absent.token:
            return absent
        record = self.blocks.sealed_record()
        if record is not None and record.round.epoch <= self.shard_state.head:
            record = None
        return self._join_attempts.begin(self._now_ms, record, None)

    def _on_invite(self, now: State, event: wire.Invite) -> State:
        """Adopt the term of the master's Invite and join again, dropping any round that isn't sealed.

        Ignore an Invite of an older term, or one that this term's master sent before it saw the latest join attempt.
        """
        known = event.term == self._term and event.after < self._join_attempts.last
        if event.term < self._term or known:
            return now
        self._term = event.term
        if isinstance(now, InDoubt):
            # Another replica may have sealed the same block since, beside other blocks of the other shards.
            return self._join_attempts.begin(self._now_ms, now.record, now.built._replace(runs=()))
        return self._join_attempts.begin(self._now_ms, None, None)

    def _on_invite_while_joining(self, joining: Joining, event: wire.Invite) -> State:
        self._term = max(self._term, event.term)
        return self._join_attempts.request(self._now_ms, joining)

    def _repeat_join(self, joining: Joining, _: Tick) -> State:
        return self._join_attempts.request(self._now_ms, joining)

    def _on_welcome(self, joining: Joining, event: wire.Welcome) -> State:
        """Find out whether the sealed block was committed (rule 3), and catch up with the root chain."""
        if event.join_attempt != joining.join_attempt or event.term < self._term:
            return joining
        self._term = event.term
        if (lacking := self._chain.first_lacking(event)) is not None:
            return self._join_attempts.ask_for_hashes(self._now_ms, joining, lacking)
        head, hashes = self._chain.head_of(event), tuple(map(Hash32, event.root_hashes))
        record = self._join_attempts.committed(joining, event)
        if record is None or joining.built is not None:
            return self._commit(head, hashes, joining.built if record else None)
        block = record.block
        job_id = self._effects.run(lambda _: self._chain.replay(block))
        return Replaying(head, hashes, job_id)

    def _finish_replay(self, replaying: Replaying, event: JobDone) -> State:
        """Commit the sealed block, now that the replay job has rebuilt its state."""
        if event.job_id != replaying.job_id:
            return replaying
        built: BuiltBlock = event.result
        if built.faults:
            self._effects.announce(RunsUndone(built.faults))
        return self._commit(replaying.head, replaying.root_hashes, built)

    # --- a round

    def _open(self, now: Idle | InRound, event: wire.Open) -> State:
        """Apply the Commit that `event` may carry, then begin its round. If that round is already open, repeat the
        last answer.
        """
        if event.round.term != self._term:
            return now
        if event.commit is not None and event.commit.epoch > self.root_head.epoch:
            after = self._on_commit(now, event.commit)
            return self._defer_open(after, event) if isinstance(after, Committing) else after
        if not self._chain.is_next(event.round):
            return now
        if not isinstance(now, Idle) and event.round == now.open_round.round:
            if event.late is not None and isinstance(now, Crossing):
                return self._open_lane(now, event.late)
            return self._repeat_answer(now)
        order = self._imports.with_block(event) if event.round > self._round else None
        return now if order is None else self._begin_round(order)

    def _defer_open(self, committing: Committing, event: wire.Open) -> State:
        """Keep the latest Open until the commit in progress is written."""
        if self._next_open is None or event.round > self._next_open.round:
            self._next_open = event
            return committing
        return self._send_working(committing)

    def _begin_round(self, event: wire.Open) -> State:
        """Open the round of `event`, and start its first job: lane 1, or a follower's import of the producer's block.

        A shard that the master adds in the middle of the round starts directly with lane 2 or 3.
        """
        self._round = event.round
        self.pool.expire(self._now_ms)
        open_round = self._chain.begin(event, self.pool, self._quarantine)
        open_round.early.extend(
            [message for message in self._early if message.round == event.round]
        )
        self._early.clear()
        if (given := event.given) is not None:
            work = self._imports.first_job(open_round, given)
            return Executing(open_round, self._run(open_round, work))
        if event.late is not None:
            # Run inline instead of as a job: a shard that is added late has no candidates.
            run_first(self.shard_state, open_round, STOPPED)
            run = LaneRun(self._now_ms, open_round, event.late, self._effects)
            return Crossing(open_round, run, None)
        job = partial(run_first, self.shard_state, open_round)
        return Executing(open_round, self._run(open_round, job))

    def _run(self, open_round: OpenRound, job: Job) -> int:
        """Start `job` for `open_round`, with unexpected errors caught (`guarded`), and return the job's id."""
        is_short = open_round.is_small and not self.shard_state.sweep
        return self._effects.run(guarded(open_round, job), is_short=is_short)

    def _handle_job_faults(
        self, now: State, job_id: int, faulty: FaultyResult, transition: _Transition | None
    ) -> State:
        """Announce the internal errors of the job `job_id`, even if its round is over.

        If the job has a result nevertheless, pass that to `transition`. If an error has ended the open round's job,
        suspect the round's transactions, drop the round and join again (rule 7). Raise the error if leaving
        transactions out can't help.
        """
        if faulty.undone:
            self._effects.announce(RunsUndone(faulty.undone))
        if faulty.error is None:
            event = JobDone(job_id, faulty.result)
            return now if transition is None else transition(self, now, event)
        if not (isinstance(now, Executing | Crossing | Building) and now.job_id == job_id):
            self._effects.announce(RoundFailed(faulty.error, frozenset()))
            return now
        probation, outgoing = now.open_round.work.probation, accusations(now.open_round)
        self._quarantine.suspect(probation, self.shard_id if outgoing else None)
        if now.open_round.is_given or self._quarantine.is_hopeless:
            raise faulty.error
        self._effects.announce(RoundFailed(faulty.error, frozenset(probation.tried)))
        for accusation in outgoing:
            self._effects.send(accusation)
        return self._join_attempts.begin(self._now_ms, None, None)

    def _repeat_answer(self, now: InRound) -> State:
        """Answer a repeated order of the master: resend LaneEnded or Sealed, or send Working during a
        job or a write.
        """
        match now:
            case AtBarrier():
                self._effects.send(now.ended)
            case InDoubt():
                self._effects.send(now.record.to_message(self.shard_id))
            case Executing() | Building() | Storing():
                self._send_working(now)
        return now

    def _send_working(self, now: State, _: object = None) -> State:
        """Tell the master that the shard is still working (rule 6)."""
        self._effects.send(wire.Working(self.shard_id, self._term))
        return now

    def _end_first_lane(self, executing: Executing, event: JobDone) -> State:
        """Report the end of lane 1, or of a follower's import job, to the master, and wait at the barrier."""
        if event.job_id != executing.job_id:
            return executing
        open_round, result = executing.open_round, event.result
        if is_given := open_round.is_given:
            ended = report_of(open_round, result, executing.lane)
        else:
            ended = lane_ended(open_round, Lane.IN_SHARD)
        self._effects.send(ended)
        return AtBarrier(open_round, ended, result if is_given and not ended.fault else None)

    def _seal(self, now: AtBarrier | Crossing, event: wire.Seal) -> State:
        """Start the job that builds the block, if this shard's lanes have ended."""
        open_round = now.open_round
        if event.round != open_round.round or now.ended is None:
            return now
        if isinstance(now, AtBarrier) and isinstance(imported := now.imported, BuiltBlock):
            is_short = (
                len(imported.receipts) <= SHORT_JOB_PAYMENTS_MAX and not imported.summary.log_count
            )
            job_id = self._effects.run(
                lambda _: with_list_parts(imported, event.outlines), is_short=is_short
            )
            return Building(open_round, job_id)
        work, opening = open_round.work, open_round.opening
        job_id = self._run(
            open_round, lambda _: seal_block(self.shard_state, work, opening, event)
        )
        return Building(open_round, job_id)

    # --- lanes 2 and 3

    def _open_lane(self, now: Executing | AtBarrier | Crossing, event: wire.OpenLane) -> State:
        """Start the lane that `event` opens, or answer a repeated OpenLane."""
        if event.round != now.open_round.round:
            return now
        if isinstance(now, Executing):
            return self._send_working(now) if event.lane == now.lane else now
        if isinstance(now, AtBarrier) and isinstance(now.imported, Divided):
            job = self._imports.second_job(now.open_round, now.imported, event)
            return Executing(now.open_round, self._run(now.open_round, job), event.lane)
        if now.ended is not None and event.lane > now.ended.lane:
            run = LaneRun(self._now_ms, now.open_round, event, self._effects)
            return Crossing(now.open_round, run, None)
        if isinstance(now, Crossing) and now.run.is_working():
            return self._send_working(now)
        if now.ended is not None:
            self._effects.send(now.ended)
        return now

    def _on_lane_messages(self, now: AtBarrier | Crossing, event: LaneMessages) -> State:
        """Pass another shard's messages to the running lane, or buffer them if their lane or round isn't open here
        yet.
        """
        open_round = now.open_round
        lane = now.run.number if isinstance(now, Crossing) else Lane.IN_SHARD
        if event.round != open_round.round or event.lane < lane:
            return self._buffer_early_messages(now, event)
        if event.lane > lane:
            open_round.keep_for_later(event)
        elif isinstance(now, Crossing):
            now.run.receive(self._now_ms, event)
        return now

    def _buffer_early_messages(self, now: State, event: LaneMessages) -> State:
        """Buffer messages about a later round. They can overtake the master's Open that adds this shard
        to the round.
        """
        if event.round > self._round:
            self._early.append(event)
        return now

    def _on_lane_job_done(self, now: Crossing, event: JobDone) -> State:
        return now._replace(ended=now.run.follow(self._now_ms, event))

    def _wake_lane(self, now: Crossing, _: Tick) -> State:
        now.run.wake(self._now_ms)
        return now

    # --- the block

    def _repeat_seal(self, now: Building | Storing | InDoubt, event: wire.Seal) -> State:
        return self._repeat_answer(now) if event.round == now.open_round.round else now

    def _make_durable(self, building: Building, event: JobDone) -> State:
        """Write the sealed record of the block that the job has built, with a sync."""
        if event.job_id != building.job_id:
            return building
        built: BuiltBlock = event.result
        record = SealedRecord(
            building.open_round.round, built.block, built.summary, built.list_parts
        )
        token = self._effects.persist(rows.sealed_batch(record), sync=True)
        return Storing(building.open_round, record, built, token)

    def _on_record_stored(self, storing: Storing, event: Persisted) -> State:
        """Report the block as sealed, now that its record is durable (rule 2)."""
        if event.token != storing.token:
            return storing
        self._effects.send(storing.record.to_message(self.shard_id))
        return InDoubt(storing.open_round, storing.record, storing.built)

    def _abort(self, now: Idle | InRound | Committing, event: wire.Abort) -> State:
        """Drop the open round, unless it is later than the aborted one. Its transactions are still in the pool."""
        self._round = max(self._round, event.round)
        if isinstance(now, Idle | Committing) or event.round < now.open_round.round:
            return now
        self._report.repeat(self._now_ms, self._term)
        return Idle()

    # --- committing

    def _on_commit(self, now: Idle | InRound, event: wire.Commit) -> State:
        """Apply a durable root block: commit this shard's block, or drop it if the root block doesn't contain it
        (rule 3).
        """
        if event.term != self._term or event.epoch - len(event.skipped) > self.root_head.epoch + 1:
            return now
        if event.epoch <= self.root_head.epoch:
            if isinstance(now, Idle):
                self._report.committed(self._now_ms, self._term)
            return now
        head = self._chain.head_of(event)
        if isinstance(now, InDoubt) and event.block_hash == now.built.hash:
            self._quarantine.clear(now.open_round.work.probation.tried - now.built.stuck)
            return self._commit(head, (head.root_hash,), now.built)
        if event.block_hash != self._chain.block_hash:
            raise Corrupt("a committed block is missing from this shard's database")
        hashes = (*map(Hash32, event.skipped), head.root_hash)
        return self._commit(head, hashes[self.root_head.epoch - head.epoch :], None)

    def _commit(
        self, head: RootHead, hashes: tuple[Hash32, ...], built: BuiltBlock | None
    ) -> State:
        """Start writing the root blocks up to `head`, and this shard's block `built`, if any. Return the state
        Committing.
        """
        batch = self._chain.batch(head, hashes, built)
        return Committing(head, built, self._effects.persist(batch, sync=False))

    def _on_commit_written(self, committing: Committing, event: Persisted) -> State:
        """Make the block visible, and remove stale transactions from the pool (rule 4)."""
        if event.token != committing.token:
            return committing
        built = committing.built
        self._chain.follow(committing.head._replace(since_ms=self._now_ms), built)
        if built is not None:
            self.pool.follow(
                built.state.accounts,
                built.invalid,
                built.learned,
                built.stuck,
                may_have_run(built.block),
            )
            self.pool.refusals.note_invalid(built.block.number, built.invalid)
            self._effects.announce(
                BlockCommitted(built.block, built.receipts, built.invalid, built.tickets)
            )
        return self._split() if self._chain.must_split else self._be_at_the_head()

    def _be_at_the_head(self) -> State:
        """Finish a commit: apply the next block's rules to the pool, begin the round of any deferred Open, and report
        the commit to the master.
        """
        head = self.root_head
        self.pool.change_rules(rules_of(self._genesis, head.rules, head.base_fee))
        self.pool.expire(self._now_ms)
        order, self._next_open = self._next_open, None
        after = Idle() if order is None else self._open(Idle(), order)
        # If the Open carried the Commit, the shard's answer to the Open acknowledges both.
        if isinstance(after, Idle) or order is None or order.commit is None:
            self._report.committed(self._now_ms, self._term)
        return after

    # --- a split

    def _split(self) -> State:
        """Ask the driver to create the database of the new half. Nothing is written here until that
        exists (rule 5).
        """
        child = self._chain.child_id
        self._effects.announce(SplitDatabase(child, self.root_head.epoch))
        return Splitting(child)

    def _on_database_split(self, splitting: Splitting, event: DatabaseSplit) -> State:
        """Record durably that this shard is only one half, now that the other half's database exists."""
        if event.shard_id != splitting.child:
            return splitting
        token = self._effects.persist(self._chain.split_batch(), sync=True)
        return Settling(splitting.child, token)

    def _on_split_stored(self, settling: Settling, event: Persisted) -> State:
        """Finish the split: hand the other half its pooled transactions."""
        if event.token != settling.token:
            return settling
        self._chain.divide()
        waiting = self.pool.take_other_half(self.shard_id, self.shard_state.shard_count)
        self._effects.announce(SplitPool(settling.child, waiting))
        return self._be_at_the_head()

    def _repeat_work_report(self, idle: Idle, _: Tick) -> State:
        self.pool.expire(self._now_ms)
        self._report.repeat(self._now_ms, self._term)
        return idle


_Transition = Callable[[ShardMachine, Any, Any], State]


def _when_idle_or_in_round(transition: _Transition) -> dict[type, _Transition]:
    return dict.fromkeys((Idle, *get_args(InRound)), transition)


def _between_lanes(transition: _Transition) -> dict[type, _Transition]:
    return {AtBarrier: transition, Crossing: transition}


TRANSITIONS: Final[Mapping[type, Mapping[type, _Transition]]] = {
    wire.Invite: _when_idle_or_in_round(ShardMachine._on_invite)
    | {Joining: ShardMachine._on_invite_while_joining},
    wire.Welcome: {Joining: ShardMachine._on_welcome},
    wire.Open: _when_idle_or_in_round(ShardMachine._open) | {Committing: ShardMachine._defer_open},
    wire.OpenLane: dict.fromkeys((Executing, AtBarrier, Crossing), ShardMachine._open_lane),
    LaneMessages: {
        **_when_idle_or_in_round(ShardMachine._buffer_early_messages),
        Committing: ShardMachine._buffer_early_messages,
        **_between_lanes(ShardMachine._on_lane_messages),
    },
    wire.Seal: {
        **_between_lanes(ShardMachine._seal),
        **dict.fromkeys((Building, Storing, InDoubt), ShardMachine._repeat_seal),
    },
    wire.Commit: {
        **_when_idle_or_in_round(ShardMachine._on_commit),
        **dict.fromkeys((Replaying, Committing), ShardMachine._send_working),
    },
    wire.Abort: _when_idle_or_in_round(ShardMachine._abort) | {Committing: ShardMachine._abort},
    wire.Preview: {},
    wire.ExcerptsRelayed: {},
    JobDone: {
        Replaying: ShardMachine._finish_replay,
        Executing: ShardMachine._end_first_lane,
        Crossing: ShardMachine._on_lane_job_done,
        Building: ShardMachine._make_durable,
    },
    Persisted: {
        Absent: ShardMachine._on_incarnation_stored,
        Storing: ShardMachine._on_record_stored,
        Committing: ShardMachine._on_commit_written,
        Settling: ShardMachine._on_split_stored,
    },
    DatabaseSplit: {Splitting: ShardMachine._on_database_split},
    Tick: {
        Joining: ShardMachine._repeat_join,
        Idle: ShardMachine._repeat_work_report,
        Crossing: ShardMachine._wake_lane,
    },
}

"""Executes the transactions of a batch, and decides for each whether it commits. This shard is the ticket's last
participant.

Nothing is locked for a transaction in this shard. It runs first, and is judged afterwards by the entries that it
accessed:

- If no other ticket holds them, the transaction is committed at once. A younger ticket that isn't prepared loses its
  locks, and doesn't count.
- If a younger ticket that is prepared holds one, the run is undone. The batch waits until a holder changes.
- If an older ticket holds one, the run is undone, and the transaction is left to a later batch.

So a popular contract of this shard is never locked for a round trip. The transaction doesn't run again before the
entries are free. A run that lacks something of other shards is undone, too, and a later batch borrows that. After
too many such *misses*, the transaction needs a lock `escalation`.

Transactions that follow each other share an *execution leg* in the block, whose borrowed accounts stay in the journal
until it ends. It ends before anything else happens in this shard, such as a message that arrives while the batch
pauses. It also ends after each run that is undone, and after a transaction that creates or deletes an account.

In the lane's serial order, a transaction comes after everything that any of its participants has committed before.
"""

from collections.abc import Callable, Iterable
from enum import Enum, auto
from itertools import chain
from typing import Final

from quarkparsec.broker.causes import Rerun
from quarkparsec.broker.lock_table import Verdict
from quarkparsec.chain.legs import ExecutionLeg
from quarkparsec.errors import ExecutionFault
from quarkparsec.runners.named_targets import is_between_own_accounts
from quarkparsec.runners.outcome import Done, Failed, NeedKeys, Outcome
from quarkparsec.shard.candidate import MISSES_MAX, Kind, misses_of
from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.shard.lanes.caches import LaneCaches
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.legs import can_share_leg, end_leg, include_in_leg, run_in_leg
from quarkparsec.shard.lanes.predictor import function_of
from quarkparsec.shard.lanes.quarantine import ALWAYS_FAILS, Ruling
from quarkparsec.shard.lanes.tickets.factories import Factory
from quarkparsec.shard.lanes.tickets.loan import Loan
from quarkparsec.shard.lanes.tickets.participant import Participant
from quarkparsec.shard.lanes.tickets.task import Task
from quarkparsec.shard.lanes.worklist import Worklist
from quarkparsec.state.missing import KeysNeeded
from quarkparsec.state.word_table import WordTable
from quarkparsec.types import LockType, ShardKey, home_key
from quarkparsec.wire.borrowing import WHOLE_SHARD_KEY, Need
from quarkparsec.wire.lanes import Needs, Obstacle, Outgoing

_NOT_A_CALL: Final = (
    "no account under key %#010x: the sender has another key in that shard, "
    "or the delegation that it has called there is gone"
)


class Decision(Enum):
    """What has become of a transaction in a batch."""

    EXECUTED = auto()
    REFUSED = auto()
    MISSED = auto()
    """The run has lacked something of other shards, and a later batch or an escalation borrows that."""
    GAVE_WAY = auto()
    """Blocked by an older ticket; the transaction is left to a later batch."""
    WAITS = auto()
    """Blocked by a prepared, younger ticket; the whole batch waits."""


class Decider:
    """Executes the transactions whose destination is this shard."""

    def __init__(
        self,
        work: Worklist,
        participant: Participant,
        lane_router: LaneRouter,
        time: BlockTime,
        caches: LaneCaches,
        take_number: Callable[[], int | None],
    ) -> None:
        """`take_number` returns a new ticket number for each execution leg, which identifies the leg in blocks."""
        self._work: Final = work
        self._draft: Final = work.draft
        self._participant: Final = participant
        self._locks: Final = participant.locks
        self._lane_router: Final = lane_router
        self._time: Final = time
        self._take_number: Final = take_number
        self._caches: Final = caches
        self._leg: ExecutionLeg | None = None
        """The position and the ticket of the leg that the next transaction joins."""

    @property
    def can_read(self) -> bool:
        """Whether the draft can be read. While an escalation fetches, it is in the middle of a transaction."""
        return LockType.WRITE not in self._locks.holders(WHOLE_SHARD_KEY).values()

    def obstacle_to(self, task: Task) -> Obstacle | None:
        """Return why the block can no longer take `task`, for lack of time or gas; None if it can. That saves locking
        for it.
        """
        time = self._time
        if time.excludes(task.kind):
            return Obstacle.NO_ROOM
        is_out = time.has_run_out(task.kind) or (
            task.is_likely_unpaid and not time.has_unpaid_time
        )
        if is_out or task.submitted.gas_limit > self._draft.gas_left:
            return Obstacle.OUT_OF_TIME
        return None

    def screen(self, tasks: Iterable[Task]) -> None:
        """Before anything is locked, refuse the `tasks` whose contracts have other shard keys, and those that the
        quarantine holds back.
        """
        can_read = self.can_read
        for task in tasks:
            if not (can_read and self._reroute(task)):
                self._quarantine(task)

    def decide(
        self, task: Task, ticket: int, loan: Loan, wounds: list[Outgoing], *, is_first: bool = True
    ) -> Decision:
        """Try to execute `task` on `loan`, under the `ticket` of its batch or escalation, and return what became of
        it.

        Messages to younger tickets that lose their locks are appended to `wounds`. `is_first`: whether no other
        transaction of the batch has run before this one.
        """
        # Check the locks first: while an escalation waits for copies, the journal is in the middle of a transaction.
        if (verdict := self._locks.foresee(ticket, task.accessed)) is not Verdict.PROCEED:
            return _HELD_BACK[verdict]
        if self._reroute(task):
            return Decision.REFUSED
        if self._is_out_of_time(task):
            task.refuse(Obstacle.OUT_OF_TIME)
            return Decision.REFUSED
        can_share = can_share_leg(self._draft, task.transaction)
        if not can_share:
            self.end_leg(loan)
        decision = self._try(task, ticket, loan, wounds, is_first=is_first)
        task.took_ms = self._time.run_ms
        task.runs_ms += task.took_ms
        # The home of a new or deleted account must learn of that before any other transaction runs.
        is_last = not can_share or self._draft.journal.has_created_or_deleted
        if decision is not Decision.EXECUTED or is_last:
            self.end_leg(loan)
        return decision

    def _reroute(self, task: Task) -> bool:
        """Refuse `task` if its contract has another shard key than the task was sent under. Return whether it was
        refused.
        """
        if task.submitted.usual_key is not None:  # its key is final (`Candidate.is_pinned`)
            return False
        key = self._work.keys.corrected_key(task.transaction, task.submitted.frame_key)
        if key != task.submitted.frame_key:
            task.refuse(Obstacle.ELSEWHERE, key=key)
        return key != task.submitted.frame_key

    def _quarantine(self, task: Task) -> bool:
        """Refuse `task` if it is suspected of failing rounds, and this round may not try it. Return whether it was
        refused.
        """
        ruling = self._work.rule(task.transaction)
        if ruling is Ruling.REFUSE:
            task.refuse(Obstacle.INVALID, ALWAYS_FAILS)
        elif ruling is Ruling.WAIT:
            task.refuse(Obstacle.NO_ROOM)
        return ruling is not Ruling.TRY

    def _is_out_of_time(self, task: Task) -> bool:
        """Return whether the block has no time left for `task`. If it has, start timing the task."""
        # The escalation decides how often its transactions run.
        if task.kind is Kind.IN_TURN and task.has_missed:
            self._time.switch_to(task.kind)
            return False
        is_unpaid = task.is_likely_unpaid and not self._time.has_unpaid_time
        return is_unpaid or self._time.must_wait(task.kind)

    def end_leg(self, loan: Loan) -> None:
        """Close the open execution leg, if any: record it in the draft with the copies that it has used, and write
        its changes back into `loan`.
        """
        if self._leg is None:
            return
        position, ticket, *_ = self._leg
        end_leg(
            self._draft,
            ExecutionLeg(position, ticket, loan.borrowed(), self._locks.position + 1 - position),
        )
        loan.settle(position, ticket, self._draft.state.borrowed.returned())
        self._leg = None

    def _try(
        self, task: Task, ticket: int, loan: Loan, wounds: list[Outgoing], *, is_first: bool
    ) -> Decision:
        """Run `task` on `loan`, and pass a complete run to `_judge`. Otherwise undo the run, and record what it has
        lacked or why the task is refused.
        """
        if self._quarantine(task):
            return Decision.REFUSED
        try:
            outcome = self._run(task, loan)
        except ExecutionFault as fault:
            task.count_misses(1)
            task.refuse(Obstacle.NEEDS_TURN, str(fault))
            return Decision.REFUSED
        if isinstance(outcome, Failed):
            task.refuse(
                Obstacle.INVALID if outcome.is_final else Obstacle.OUT_OF_TIME, outcome.reason
            )
            return Decision.REFUSED
        task.last_gas = outcome.gas_used
        task.runs_gas += outcome.gas_used
        if isinstance(outcome, Done):
            required_key, lacking = self._check_run(task, outcome, loan)
            if required_key is None and not lacking:
                return self._judge(task, ticket, loan, outcome, wounds)
        else:
            required_key, lacking = None, outcome.needs
        self._draft.journal.rollback(0)
        self._work.tickets.reruns[Rerun.MISS] += 1
        if task.is_likely_unpaid:
            self._time.charge_unpaid()
        if required_key is not None:
            task.refuse(Obstacle.ELSEWHERE, key=required_key)
            return Decision.REFUSED
        # Callers of a popular contract change what the next caller needs. That is no reason to escalate, because each
        # gets to be first. So a repeated miss counts only for the first of a batch.
        misses = misses_of(outcome.gas_used, lacking, task.misses)
        if is_first or not task.has_missed:
            task.count_misses(misses)
        # A key that was only locked for reading would cause another miss.
        written = outcome.written if isinstance(outcome, NeedKeys) else ()
        task.miss(loan.used(self._draft.accessed_by(task.transaction), written), lacking)
        self._note_creation(task)
        if task.kind is not Kind.IN_TURN:
            self._after_miss(task, is_costly=misses > 1)
        return Decision.MISSED if task.refusal is None else Decision.REFUSED

    def _run(self, task: Task, loan: Loan) -> Outcome:
        """Execute `task` once in the open leg, taking other shards' accounts from `loan`. The run isn't
        included yet.
        """
        transaction, state = task.transaction, self._draft.state
        if transaction.to_key is not None and is_between_own_accounts(
            state, transaction, self._draft.context
        ):
            return Failed(_NOT_A_CALL % transaction.to_key, True)
        if task.misses and task.kind is not Kind.IN_TURN:
            # The stale copies now have what its last run lacked, so a study can follow the whole call.
            table = WordTable(state.shard, self._caches.stale, {})
            self._caches.predictor.learn_before_run(transaction, table, self._draft)
        loan.begin(task.places)
        # Borrow a remote sender before the run: its account must hide any entry that this shard has for the same
        # address.
        origin_key = transaction.origin_key
        sender = (
            None if state.shard.owns(origin_key) else loan.account(transaction.sender, origin_key)
        )
        return run_in_leg(
            self._draft,
            () if sender is None else (sender,),
            transaction,
            task.submitted.frame_key,
            lender=loan,
        )

    def _check_run(self, task: Task, done: Done, loan: Loan) -> tuple[ShardKey | None, Needs]:
        """Check whether the finished run `done` of `task` may stand.

        Return the shard key under which it must run instead, or None; and the keys that it still lacks, if any.
        """
        try:
            key = self._work.keys.required_key(task.transaction, task.submitted.usual_key, loan)
        except KeysNeeded as needed:
            return None, needed.needs
        return key, self._lacking(task, done, loan)

    def _lacking(self, task: Task, done: Done, loan: Loan) -> Needs:
        """Return the keys that keep the run `done` from committing, although it found everything that it read; () if
        there are none.

        Those are keys in absent shards that must take part in the epoch, or keys that it has changed with only a read
        lock.
        """
        if loan.away and not self._lane_router.can_reach(homes := self._homes(task, loan)):
            return homes
        if done.row_credits:
            credited = tuple([credit.need for credit in done.row_credits])
            if not self._lane_router.can_reach(credited):
                return credited
        journal, borrowed = self._draft.journal, self._draft.state.borrowed
        written = loan.read_only(chain(journal.touched, journal.originals))
        return (
            loan.unlocked(borrowed.returned()) if any(map(borrowed.has_changed, written)) else ()
        )

    def _homes(self, task: Task, loan: Loan) -> Needs:
        """Return the home entries of the accounts without code that the run of `task` has borrowed away from their
        homes.

        Those homes must take part in the epoch: only they can verify that the accounts are contracts, and not users.
        """
        away = loan.away - {task.transaction.sender} if self._draft.context.checks_places else ()
        return tuple([Need(recipient, home_key(recipient)) for recipient in sorted(away)])

    def _note_creation(self, task: Task) -> None:
        """Count the miss of `task` for its factory. If the run has created a contract, its function is one."""
        newborn, function = self._draft.journal.newborn, function_of(task.transaction)
        task.child = newborn[0].recipient if newborn else None
        factory = self._caches.factories.get(function)
        if factory is None and newborn:
            self._caches.factories.put(function, factory := Factory())
        if factory is not None:
            factory.count(has_created=bool(newborn))

    def _after_miss(self, task: Task, *, is_costly: bool) -> None:
        """Refuse `task` after a miss if the next batch shouldn't retry it: a shard that it needs is unreachable, it
        has missed too often, or the run `is_costly`.
        """
        if not self._lane_router.can_reach(task.lacking):
            task.refuse(Obstacle.SHARD_AWAY)
        elif task.misses >= MISSES_MAX:
            task.refuse(Obstacle.NEEDS_TURN)
        elif is_costly:
            # Other calls may be due first, and only the sender's txpool knows them.
            task.refuse(Obstacle.NO_ROOM)

    def _judge(
        self, task: Task, ticket: int, loan: Loan, done: Done, wounds: list[Outgoing]
    ) -> Decision:
        """Include the finished run `done` of `task` in the block, unless another ticket holds a key here that it has
        accessed.

        By wound-wait, younger tickets that aren't prepared lose their locks, and the messages to them go into
        `wounds`. Any other conflict undoes the run.
        """
        transaction, locks = task.transaction, self._locks
        if not locks.is_empty:
            accessed = self._draft.accessed_by(transaction)
            verdict, replies = locks.judge(ticket, accessed)
            wounds += self._participant.answers(replies)
            if verdict is not Verdict.PROCEED:
                self._draft.journal.rollback(0)
                self._work.tickets.reruns[Rerun.LOCK] += 1
                task.accessed = accessed
                return _HELD_BACK[verdict]
        if self._leg is None:
            number = self._take_number()
            if number is None:
                self._draft.journal.rollback(0)
                task.refuse(Obstacle.NO_ROOM)
                return Decision.REFUSED
            self._leg = ExecutionLeg(locks.position + 1, number, ())
        locks.use_position()
        if loan.away:
            self._work.witnesses.update([need.shard_key for need in self._homes(task, loan)])
        include_in_leg(self._draft, transaction, done)
        if task.kind is not Kind.PAYMENT:
            self._work.tallies.note(transaction, self._time.run_ms, was_hindered=task.has_missed)
        if done.status and task.predicted and not (task.misses or loan.has_lent(task.predicted)):
            self._caches.predictor.forget(transaction)
        loan.keep()
        task.is_executed = True
        return Decision.EXECUTED


_HELD_BACK: Final = {Verdict.RETRY: Decision.GAVE_WAY, Verdict.WAIT: Decision.WAITS}

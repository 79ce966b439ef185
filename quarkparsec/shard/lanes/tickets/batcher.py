"""Forms batches of the transactions that are submitted to this shard, and runs each batch under one ticket.

A batch locks all that its transactions are predicted to need of other shards, their senders' accounts included.
Then they run one after the other on that loan, and one commit returns what they have changed. So a batch takes the
same few messages for each lender, however many transactions it has, as in Calvin and Aria.

Before a batch locks, the `scout` finds the addresses at which its calls of factories will create contracts. That
counts against the block's time, and pauses like a batch.

A transaction that lacks something, or meets an older ticket, is left to the next batch with the later ones of its
sender. If a batch has executed nothing, the next one keeps its ticket, and so its place in the lenders' queues.

If each transaction changes what the next one needs, as when they append to a list in another shard, only the first of
a batch can succeed. So a batch ends early when too many miss for a second time, and the next one is smaller. If that
continues, they are left to a lock `escalation`, where each takes a round trip instead of a batch.

A batch pauses every few milliseconds. Otherwise the batches of other shards would wait for their locks here until it
is over, and the shards would run one after the other.

Each submitting shard gets the lane's time budget, counted from the arrival of its first submission. That of this
shard itself counts from the lane's beginning, so that calls which move here late don't make the lane longer.
"""

from collections import Counter, deque
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import chain
from typing import Final, NamedTuple

from quarkparsec.broker.agent import Agent, AgentStage
from quarkparsec.broker.broker import Broker
from quarkparsec.broker.causes import Rerun
from quarkparsec.broker.lock_table import LockTable, Verdict
from quarkparsec.chain.rules import ONLY_GAS_DECIDES
from quarkparsec.shard.candidate import Kind
from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.shard.lanes.caches import LaneCaches
from quarkparsec.shard.lanes.frame_keys import likely_lookups
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.tickets.decider import Decider, Decision
from quarkparsec.shard.lanes.tickets.factories import Factory
from quarkparsec.shard.lanes.tickets.loan import Loan, Wanted
from quarkparsec.shard.lanes.tickets.scout import Scout, worth_scouting
from quarkparsec.shard.lanes.tickets.task import Task
from quarkparsec.shard.lanes.worklist import Worklist
from quarkparsec.state.place import Place
from quarkparsec.state.word_table import WordTable
from quarkparsec.types import Recipient, ShardId
from quarkparsec.wire.lanes import Needs, Obstacle, Outgoing, Submit, SubmitResponse

BATCH_MAX: Final = 256
"""Transactions of one batch: enough to make its messages cheap, few enough to run in a fraction of the lane."""

SLICE_MS: Final = 4
"""A batch pauses after this time, so that its shard answers the tickets of others."""

LONE_SLICE_MS_MAX: Final = 32
"""A pause costs as much as a call. So slices double up to this time, while no other shard has asked for a lock."""

CHANGED_PATHS_MAX: Final = 2
"""Once this many calls of a contract have missed because other calls changed which slots they read, all its calls
that have missed are left to a lock escalation."""

Sender = tuple[ShardId, Recipient]


@dataclass(slots=True, eq=False)
class Submission:
    """A Submit that this shard has received."""

    source: ShardId
    number: int
    tasks: list[Task]
    deadline_ms: int
    commits: list[Agent] = field(default_factory=list)
    """Agents whose commits must finish before this submission is answered."""


class WaitingCall(NamedTuple):
    """A submitted transaction that waits for a batch."""

    task: Task
    submission: Submission
    sender: Sender


@dataclass(slots=True)
class Batch:
    """A batch that hasn't been committed yet."""

    calls: deque[WaitingCall]
    """The transactions that are still to run."""
    left_ms: Sequence[float] = ()
    """By kind, the time that the block had left when the batch began to scout, or to lock."""
    scout: Scout | None = None
    unscouted: deque[tuple[Task, Factory]] = field(default_factory=deque)
    """The calls that are still to be scouted. The batch asks for its locks once there are none."""
    scouted: dict[Task, Needs] = field(default_factory=dict)
    """What the scout has found for each call so far."""
    loan: Loan | None = None
    held_back: set[Sender] = field(default_factory=set)
    """The senders whose next transaction wasn't executed."""
    executed: int = 0
    missed_again: int = 0
    """How many calls have missed although an earlier run, or the scout, had looked for their needs."""
    has_newcomer: bool = False
    """Whether a shard's first submission has arrived since the batch was formed."""


class Batcher:
    """Runs the transactions that are submitted to this shard in one round, one batch at a time."""

    def __init__(
        self,
        work: Worklist,
        lane_router: LaneRouter,
        broker: Broker,
        locks: LockTable,
        decider: Decider,
        time: BlockTime,
        caches: LaneCaches,
        lane_ms: int,
    ) -> None:
        self._lane_ms: Final = lane_ms
        self._deadlines_ms: Final[dict[ShardId, int]] = {}
        """When each submitting shard's time in this lane ends."""
        self._work: Final = work
        self._draft: Final = work.draft
        self._lane_router: Final = lane_router
        self._broker: Final = broker
        self._locks: Final = locks
        self._decider: Final = decider
        self._time: Final = time
        self._caches: Final = caches
        self.is_paused = False
        """Whether a batch has stopped only so that incoming messages are handled. Its execution leg is still open."""
        self.has_borrowers = False
        """Whether another shard has asked for a lock here in this round."""
        self._lone_slice_ms = SLICE_MS
        self._open: list[Submission] = []
        self._answers: Final[dict[tuple[ShardId, int], SubmitResponse | None]] = {}
        """The answer to each submission that was received, in case it gets lost; None until there is one."""
        self._waiting: list[WaitingCall] = []
        self._agent: Agent | None = None
        """The agent of the current ticket, under which nothing has been committed yet."""
        self._batch: Batch | None = None
        self._size = BATCH_MAX
        self._has_guessed = False
        """Whether the batch's predictions depend on guessed words, such as another shard's counter."""
        self._changed_paths: Final = Counter[Recipient | None]()
        """By contract, how many of its calls have missed because their slots changed, minus those that were executed
        later."""

    def start(self, now_ms: int) -> None:
        """Begin this shard's own time in the lane, unless it has begun."""
        self._deadlines_ms.setdefault(self._lane_router.shard_id, now_ms + self._lane_ms)

    def wake_ms(self, now_ms: int) -> int | None:
        """Return the earliest deadline of the transactions that other tickets block; None if there are none, or a
        batch is open.
        """
        if self._batch is not None or not self._waiting:
            return None
        return max(now_ms + 1, min(call.submission.deadline_ms for call in self._waiting))

    def receive(self, now_ms: int, source: ShardId, item: Submit) -> list[Outgoing]:
        """Queue the transactions of a submission, or repeat the answer to a submission that is already known."""
        if (source, item.number) in self._answers:
            answer = self._answers[source, item.number]
            return [] if answer is None else [(source, answer)]
        if self._batch is not None and all(known != source for known, _ in self._answers):
            self._batch.has_newcomer = True
        self._answers[source, item.number] = None
        tasks = [
            Task(*numbered, self._draft.context.chain_id)
            for numbered in enumerate(item.transactions)
        ]
        self._decider.screen(tasks)
        deadline_ms = self._deadlines_ms.setdefault(source, now_ms + self._lane_ms)
        submission = Submission(source, item.number, tasks, deadline_ms)
        self._open.append(submission)
        self._waiting += [
            WaitingCall(task, submission, (source, task.submitted.sender)) for task in tasks
        ]
        # The shards alternate, and those come first that the last blocks had no time for.
        self._waiting.sort(key=lambda call: (call.task.index, -call.task.submitted.delays))
        return []

    def advance(self, now_ms: int) -> list[Outgoing]:
        """Run, commit and begin batches until one must wait or pause. Return the messages to send."""
        outgoing, wounds = list[Outgoing](), list[Outgoing]()
        while True:
            agent, batch = self._agent, self._batch
            if agent is not None and batch is not None and batch.scout and batch.unscouted:
                if not self._scout(batch, batch.scout):
                    break
                outgoing += self._lock(now_ms, batch, agent)
                continue
            if agent is not None and batch is not None and agent.stage is AgentStage.EXECUTING:
                if not self._run(batch, agent, wounds):
                    break
                outgoing += self._commit(now_ms, batch, agent)
            elif agent is not None and agent.stage is not AgentStage.FINISHED:
                break
            outgoing += self._begin(now_ms)
            if self._batch is None:
                break
        return outgoing + wounds + self._answer()

    def end_leg(self) -> None:
        """Close the execution leg of a paused batch, if there is one. Call this before handling anything else in this
        shard.
        """
        if self.is_paused and self._batch is not None and self._batch.loan is not None:
            self._decider.end_leg(self._batch.loan)

    # --- a batch

    def _begin(self, now_ms: int) -> list[Outgoing]:
        """Form the next batch, and return the lock requests for it, unless it must scout first. If no transaction can
        run, release the ticket instead.
        """
        self._batch = None
        self._refuse_expired(now_ms)
        if self._agent is None and self._waiting:
            ticket = self._broker.oldest_number()
            self._agent = None if ticket is None else Agent(ticket)
        agent = self._agent
        if agent is None:
            self._refuse_expired(now_ms, Obstacle.NO_ROOM)  # all tickets are used
            return []
        calls = self._select_calls(agent.ticket)
        if not calls:
            return agent.release(now_ms)
        self._batch = batch = Batch(calls)
        caches, router = self._caches, self._lane_router
        chosen = worth_scouting([call.task for call in calls], caches.factories)
        if not chosen:
            return self._lock(now_ms, batch, agent)
        place = Place(router.shard_id, router.shard_count)
        batch.scout = Scout(self._draft, place, caches)
        batch.unscouted.extend(chosen.items())
        batch.left_ms = [*map(self._time.left_ms, Kind)]
        return []

    def _select_calls(self, ticket: int) -> deque[WaitingCall]:
        """Choose the next batch's transactions."""
        calls, wanted = deque[WaitingCall](), Wanted(self._lane_router)
        held_back: set[Sender] = set()
        # The submission that arrives first mustn't fill the block, so each gets half of what is left.
        shares = dict.fromkeys(self._open, self._draft.gas_left // 2)
        for call in self._waiting:
            task = call.task
            if len(calls) == self._size or wanted.is_full:
                break
            if call.sender in held_back or shares[call.submission] < 0:
                continue
            is_blocked = self._locks.foresee(ticket, task.accessed) is Verdict.RETRY
            if is_blocked or not wanted.add(task.needs, task.places):
                held_back.add(call.sender)
            else:
                calls.append(call)
                shares[call.submission] -= task.submitted.gas_limit
        return calls

    def _scout(self, batch: Batch, scout: Scout) -> bool:
        """Let `scout` find the needs of the calls of `batch` that are due. Return False if it has paused.

        The real runs take longer, and what is scouted for a call that doesn't run is lost. So once a quarter of the
        remaining time is used, the batch ends before the next call.
        """
        self.is_paused, count, time = False, len(batch.unscouted), self._time
        while batch.unscouted and self._decider.can_read:
            task, factory = batch.unscouted[0]
            if batch.scouted and 4 * time.left_ms(task.kind) < 3 * batch.left_ms[task.kind]:
                while batch.calls.pop().task is not task:
                    pass
                break
            # Scout at least one call between two pauses, so that the batch always advances.
            if len(batch.unscouted) < count and self._pauses():
                return False
            time.switch_to(task.kind)
            if (needs := scout.needs(task, factory)) is not None:
                batch.scouted[task] = needs
            task.scouted_ms += time.run_ms
            batch.unscouted.popleft()
        batch.unscouted.clear()
        self._work.tickets.reruns[Rerun.SCOUT] += scout.runs
        return True

    def _lock(self, now_ms: int, batch: Batch, agent: Agent) -> list[Outgoing]:
        """Return the requests for the locks that `batch` is known or predicted to need."""
        shard, context = self._draft.state.shard, self._draft.context
        wanted, table = Wanted(self._lane_router), WordTable(shard, self._caches.stale, {})
        for task, _, _ in batch.calls:
            wanted.add(task.needs, task.places)
        for task, _, _ in batch.calls:
            task.predicted = self._caches.predictor.needs(transaction := task.transaction, table)
            wanted.suggest([*task.predicted, *batch.scouted.get(task, ())])
            if transaction.to is None or transaction.to in context.everywhere:
                wanted.suggest(likely_lookups(shard, transaction, context))
        self._has_guessed = bool(table.guessed)
        batch.left_ms = [*map(self._time.left_ms, Kind)]
        deadline_ms = max(call.submission.deadline_ms for call in batch.calls)
        return self._broker.lock(now_ms, agent, wanted.by_shard(), deadline_ms)

    def _run(self, batch: Batch, agent: Agent, wounds: list[Outgoing]) -> bool:
        """Run the remaining transactions of `batch`, whose locks `agent` holds. Messages to wounded tickets go into
        `wounds`.

        Return True if the batch is over, and False if it has paused or must wait for another ticket.
        """
        loan = batch.loan or self._open_loan(batch, agent)
        self.is_paused, count = False, len(batch.calls)
        while batch.calls and not self._ends_early(batch):
            # Try at least one call between two pauses, so that the batch always advances.
            if len(batch.calls) < count and self._pauses():
                return False
            if not self._try(batch, batch.calls[0], agent, loan, wounds):
                self._decider.end_leg(loan)
                return False
            batch.calls.popleft()
        self._decider.end_leg(loan)
        return True

    def _pauses(self) -> bool:
        """Pause the batch if its slice of time is over, and return whether it is."""
        slice_ms = SLICE_MS if self.has_borrowers else self._lone_slice_ms
        if self._time.job_ms >= slice_ms:
            self.is_paused, self._lone_slice_ms = True, min(2 * slice_ms, LONE_SLICE_MS_MAX)
        return self.is_paused

    def _try(
        self, batch: Batch, call: WaitingCall, agent: Agent, loan: Loan, wounds: list[Outgoing]
    ) -> bool:
        """Execute or refuse `call`, or leave it to the next batch with its sender's later transactions.

        Return False if the whole batch must wait for another ticket, and then try this call again.
        """
        task, submission, sender = call
        if sender in batch.held_back or task.refusal is not None:
            batch.held_back.add(sender)
            return True
        has_missed, is_first = task.has_missed, not (batch.executed or batch.held_back)
        decision = self._decider.decide(task, agent.ticket, loan, wounds, is_first=is_first)
        if decision is Decision.WAITS:
            return False
        if decision is Decision.EXECUTED:
            batch.executed += 1
            if task.has_changed_path:
                self._changed_paths[task.transaction.to] -= 1
            if agent not in submission.commits:
                submission.commits.append(agent)
            return True
        batch.held_back.add(sender)
        self._work.tickets.retries += decision is not Decision.REFUSED
        if decision is Decision.MISSED:
            batch.missed_again += has_missed or task in batch.scouted
            self._note_miss(task)
        return True

    def _ends_early(self, batch: Batch) -> bool:
        """Return whether to end `batch` before its last transaction: too many have missed for a second time, or it
        has used half of the remaining time while a shard waits that has had no batch yet.
        """
        if (
            batch.has_newcomer
            and batch.executed
            and 2 * self._time.left_ms(Kind.LIGHT) < batch.left_ms[Kind.LIGHT]
        ):
            return True
        return batch.missed_again > batch.executed + 1

    def _note_miss(self, task: Task) -> None:
        """Count that the run of `task` has lacked state of other shards.

        If calls of its contract keep changing which slots the next call reads, leave all of them that have missed to
        a lock escalation.
        """
        to = task.transaction.to
        self._changed_paths[to] += task.has_changed_path
        has_turns = self._draft.context.revision >= ONLY_GAS_DECIDES
        if has_turns and self._changed_paths[to] >= CHANGED_PATHS_MAX:
            for other, _, _ in self._waiting:
                is_open = other.refusal is None and not other.is_executed
                if is_open and other.has_missed and other.transaction.to == to:
                    other.refuse(Obstacle.NEEDS_TURN)

    def _open_loan(self, batch: Batch, agent: Agent) -> Loan:
        """Create the loan of `batch` from the copies that `agent` has received with its locks, and remember them as
        stale copies.

        Postpone, once, each call whose predicted keys turn out different with the real words.
        """
        self._locks.skip_to(agent.position)
        for copies in agent.copies.values():
            for copy in copies:
                self._caches.stale.remember(copy)
        # If the real words lead to other slots than were locked, a run would only miss.
        table = WordTable(self._draft.state.shard, self._caches.stale, {})
        outdated = batch.scouted if batch.scout and batch.scout.is_outdated() else {}
        for task, _, sender in batch.calls if self._has_guessed or outdated else ():
            needs = self._caches.predictor.needs(task.transaction, table)
            if (needs != task.predicted or task in outdated) and not task.was_postponed:
                task.was_postponed = True
                batch.held_back.add(sender)
        batch.loan = Loan(agent.locks, agent.copies)
        return batch.loan

    def _commit(self, now_ms: int, batch: Batch, agent: Agent) -> list[Outgoing]:
        """Adapt the batch size, and commit `batch` if it has executed anything. Otherwise the next batch reuses
        the ticket.
        """
        # Calls are left only if the batch has ended early.
        size = batch.executed + batch.missed_again if batch.calls else self._size
        self._size = min(BATCH_MAX, 2 * size)
        if batch.loan is None or not batch.executed:
            return []
        self._agent = None
        # Remember the new words, so that the next predictions continue from them. A copy with code is a new contract,
        # and a factory's children would only push the contracts that are in use out of the cache.
        for writes in chain(*batch.loan.writes.values()):
            for copy in [copy for copy in writes.returned if not copy.code]:
                self._caches.stale.remember(copy)
        return agent.commit(now_ms, self._locks.position, batch.loan.writes)

    # --- between batches

    def _refuse_expired(self, now_ms: int, obstacle: Obstacle | None = None) -> None:
        """Remove the decided transactions from the queue, and refuse those that this block can no longer execute,
        with their senders' later ones.

        If `obstacle` is given, refuse all waiting transactions.
        """
        refused: set[Sender] = set()
        waiting = []
        for call in self._waiting:
            task = call.task
            if task.is_executed:
                continue
            if task.refusal is None:
                if call.sender in refused:
                    task.refuse(Obstacle.NO_ROOM)
                elif (found := obstacle or self._decider.obstacle_to(task)) is not None:
                    task.refuse(found)
                elif now_ms >= call.submission.deadline_ms:
                    task.refuse(Obstacle.OUT_OF_TIME)
            if task.refusal is None:
                waiting.append(call)
            else:
                refused.add(call.sender)
        self._waiting = waiting

    def _answer(self) -> list[Outgoing]:
        """Return the responses to the submissions whose transactions are all decided, and whose commits have
        finished.

        The commits must come first, because a response may end the lane.
        """
        waiting = {call.submission for call in self._waiting}
        outgoing: list[Outgoing] = []
        for submission in [submission for submission in self._open if submission not in waiting]:
            if all(agent.stage is AgentStage.FINISHED for agent in submission.commits):
                refusals = tuple(
                    [task.refusal for task in submission.tasks if task.refusal is not None]
                )
                costs_us = tuple([task.cost_us for task in submission.tasks])
                answer = SubmitResponse(
                    submission.number, self._draft.gas_left, refusals, costs_us=costs_us
                )
                self._answers[submission.source, submission.number] = answer
                self._open.remove(submission)
                outgoing.append((submission.source, answer))
        return outgoing

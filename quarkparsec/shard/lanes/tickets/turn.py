"""A turn: lock escalation, for transactions that batches can't finish.

A batch must know beforehand what a transaction needs. If others keep changing that, or if the lane's time is always
up too soon, it never succeeds. Such a transaction asks for a *turn*, and the master gives at most one in an epoch
(`root.schedule`). In that epoch, all blocks keep its gas free, because other transactions come before it.

The ticket of a turn locks all shards as a whole. It has no deadline for that, so wound-wait lets it win in the end.
From then on nothing changes, and one run is enough: it stops at each key that it lacks, and goes on when the copy has
arrived. The run is a greenlet, a coroutine with a stack of its own, because it stops deep inside the EVM or Lua.

All shards wait for a turn, so it is short, and its first transaction gets only a fixed number of fetches beyond that
time. If those aren't enough, its next turn begins with all that this one has found. So a long chain of reads ends
after several turns. Only a transaction that needs something new in every turn never does, and `submitter` drops it.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

from greenlet import getcurrent, greenlet

from quarkparsec.broker.agent import Agent, AgentStage
from quarkparsec.broker.broker import Broker
from quarkparsec.broker.lock_table import LockTable
from quarkparsec.errors import invariant
from quarkparsec.limits import BLOCK_TIME_MS
from quarkparsec.shard.candidate import Kind
from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.tickets.decider import Decider
from quarkparsec.shard.lanes.tickets.fetching_loan import Copies, FetchingLoan
from quarkparsec.shard.lanes.tickets.loan import Wanted
from quarkparsec.shard.lanes.tickets.task import Task
from quarkparsec.types import LockType, Recipient, ShardId, ShardKey
from quarkparsec.wire.borrowing import WHOLE_SHARD_KEY, Need
from quarkparsec.wire.lanes import Needs, Obstacle, Outgoing, Submit, SubmitResponse

FETCHES: Final = 128
"""The fetches that a turn's first transaction gets even if the time is up."""

TURN_MS_MAX: Final = 20_000
"""No turn fetches for longer, however slow the network is. The master trusts a working shard three times as long."""

TOO_MUCH_CODE: Final = "dropped unpaid: it needs more code of other shards than a block can carry"

_EVERYTHING: Final = (Need(WHOLE_SHARD_KEY, ShardKey(0), LockType.WRITE),)


class Turn:
    """The turn of an epoch, in the shard that executes its transactions."""

    def __init__(
        self,
        draft: BlockDraft,
        lane_router: LaneRouter,
        broker: Broker,
        locks: LockTable,
        decider: Decider,
        time: BlockTime,
        lane_ms: int,
    ) -> None:
        self._draft: Final = draft
        self._lane_router: Final = lane_router
        self._broker: Final = broker
        self._locks: Final = locks
        self._decider: Final = decider
        self._time: Final = time
        self._turn_ms: Final = max(BLOCK_TIME_MS, lane_ms)
        self._loan: Final = FetchingLoan(lane_router, _stop_for)
        self._asked: tuple[ShardId, int] | None = None
        """The shard that has submitted, and the number of its submission."""
        self._tasks: list[Task] = []
        self._agent: Agent | None = None
        self._run: greenlet | None = None
        """The coroutine that executes the tasks. Its stack never refers to this object, so when a round is aborted,
        dropping the turn ends the run."""
        self._wounds: Final[list[Outgoing]] = []
        """Messages to the tickets that the run has wounded since it last stopped."""
        self._began_ms = 0
        self._fetches = 0
        self._answer: SubmitResponse | None = None

    def hear(self, now_ms: int, source: ShardId, item: Submit) -> list[Outgoing]:
        """Lock all shards for a submission, or repeat the answer."""
        if self._asked is not None:
            return [] if self._answer is None else [(source, self._answer)]
        self._asked, chain_id = (source, item.number), self._draft.context.chain_id
        self._tasks = [
            Task(*each, chain_id, is_in_turn=True) for each in enumerate(item.transactions)
        ]
        if self._tasks[0].submitted.gas_limit > self._draft.gas_left + self._draft.kept_gas:
            return []  # it wasn't waiting yet when its shard asked for this turn
        ticket = self._broker.oldest_number()
        if ticket is None:
            return []
        self._agent = Agent(ticket)
        self._draft.note_turn()
        locks = dict.fromkeys(sorted(self._lane_router.present), _EVERYTHING)
        return self._broker.lock(now_ms, self._agent, locks, None)

    def advance(self, now_ms: int) -> list[Outgoing]:
        """Run until a key is missing or all transactions are decided. In the end, answer the submission."""
        agent = self._agent
        if self._asked is None or self._answer is not None:
            return []
        if agent is not None and agent.stage is not AgentStage.FINISHED:
            if agent.stage is not AgentStage.EXECUTING:
                return []
            said = self._go_on(now_ms, agent) + self._wounds
            self._wounds.clear()
            return said
        for task in self._tasks:
            if not task.is_executed and task.refusal is None:
                task.refuse(Obstacle.NO_ROOM)
        refusals = tuple([task.refusal for task in self._tasks if task.refusal is not None])
        source, number = self._asked
        self._answer = SubmitResponse(number, self._draft.gas_left, refusals)
        return [(source, self._answer)]

    def _go_on(self, now_ms: int, agent: Agent) -> list[Outgoing]:
        """Begin the run, or resume it with the copies that have arrived."""
        self._time.switch_to(Kind.IN_TURN)
        if self._run is None:
            self._draft.release_kept_gas()
            self._began_ms, self._run = now_ms, greenlet(_run_all)
            self._locks.skip_to(agent.position)
            needs = self._run.switch(
                self._tasks,
                agent.ticket,
                self._decider,
                self._loan,
                self._lane_router,
                self._wounds,
            )
        else:
            needs = self._run.switch(agent.copies)
        if needs is not None and not self._may_fetch(now_ms):
            needs = self._run.switch(None)
            invariant(needs is None, "a loan asks for nothing after a refusal")
        self._time.switch_to(Kind.PAYMENT)
        if needs is not None:
            self._fetches += 1
            return agent.fetch(now_ms, needs)
        if any(task.is_executed for task in self._tasks):
            return agent.commit(now_ms, self._locks.position, self._loan.writes)
        return agent.release(now_ms)

    def _may_fetch(self, now_ms: int) -> bool:
        first, took_ms = self._tasks[0], now_ms - self._began_ms
        if first.is_executed or first.refusal is not None:
            return took_ms < self._turn_ms
        # One fetch brings what was known. Without a second one, the turn would find out nothing.
        return took_ms < self._turn_ms or self._fetches <= (
            FETCHES if took_ms < TURN_MS_MAX else 1
        )


def _stop_for(needs: Mapping[ShardId, Needs]) -> Copies | None:
    """Stop the run until `Turn` resumes it with copies of these keys, or with None."""
    lane: Any = getcurrent().parent
    copies: Copies | None = lane.switch(needs)
    return copies


def _run_all(
    tasks: Sequence[Task],
    ticket: int,
    decider: Decider,
    loan: FetchingLoan,
    router: LaneRouter,
    wounds: list[Outgoing],
) -> None:
    """Execute a turn's transactions in their order, for as long as it can fetch."""
    wanted = Wanted(router)
    for task in tasks:
        if not wanted.is_full:
            wanted.add(task.needs, task.places)
    if known := wanted.by_shard():
        loan.fetch(known)
    held_back: set[Recipient] = set()
    for task in tasks:
        sender = task.submitted.sender
        if loan.used_in_time is not None:
            return
        if sender not in held_back and decider.obstacle_to(task) is None:
            _run_one(task, ticket, decider, loan, wounds)
        if not task.is_executed:
            held_back.add(sender)


def _run_one(
    task: Task, ticket: int, decider: Decider, loan: FetchingLoan, wounds: list[Outgoing]
) -> None:
    known = task.forget_needs()  # guesses that this run doesn't confirm would pile up
    decider.decide(task, ticket, loan, wounds)
    decider.end_call(loan)
    if task.has_missed and loan.has_too_much_code:
        task.refuse(Obstacle.INVALID, TOO_MUCH_CODE)
    elif task.refusal is not None:
        task.report_progress(len(known & (loan.used_in_time or set())))

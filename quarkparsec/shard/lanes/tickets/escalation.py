"""Lock escalation: one ticket locks all shards, for transactions that batches can't finish.

Messages between processes, and the names that follow them, call an escalation a *turn*.

A batch must know beforehand what a transaction needs. If others keep changing that, or if block after block has
no room for it, it never succeeds. Such a transaction asks for an escalation, and the master gives at most one in an
epoch (`root.schedule`). In that epoch, all blocks keep its gas free, because other transactions come before it.

The ticket of an escalation locks all shards as a whole. It has no deadline for that, so wound-wait lets it win in the
end. From then on nothing changes, and its transactions fetch what they lack (`escalated_run`). They run in a
greenlet, a coroutine with a stack of its own, because they stop deep inside the EVM or Lua until the copies have
arrived.

If an escalation is too short for a transaction, its next one begins with what this one has found. So a long chain of
reads ends after several escalations. Only a transaction that needs something new in every escalation never does, and
`submitter` drops it.
"""

from collections import Counter
from collections.abc import Mapping
from typing import Any, Final

from greenlet import getcurrent, greenlet

from quarkparsec.broker.agent import Agent, AgentStage
from quarkparsec.broker.broker import Broker
from quarkparsec.broker.lock_table import LockTable
from quarkparsec.limits import BLOCK_TIME_MS
from quarkparsec.shard.candidate import Kind
from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.tickets.decider import Decider
from quarkparsec.shard.lanes.tickets.escalated_run import EscalatedRun
from quarkparsec.shard.lanes.tickets.fetching_loan import Copies
from quarkparsec.shard.lanes.tickets.task import Task
from quarkparsec.shard.lanes.worklist import Worklist
from quarkparsec.types import LockType, ShardId, ShardKey
from quarkparsec.wire.borrowing import WHOLE_SHARD_KEY, Need, Page
from quarkparsec.wire.lanes import Needs, Obstacle, Outgoing, Submit, SubmitResponse

_EVERYTHING: Final = (Need(WHOLE_SHARD_KEY, ShardKey(0), LockType.WRITE),)


class LockEscalation:
    """The escalation of an epoch, in the shard that executes its transactions."""

    def __init__(
        self,
        work: Worklist,
        lane_router: LaneRouter,
        broker: Broker,
        locks: LockTable,
        decider: Decider,
        time: BlockTime,
        lane_ms: int,
    ) -> None:
        self._work: Final = work
        self._draft: Final = work.draft
        self._lane_router: Final = lane_router
        self._broker: Final = broker
        self._locks: Final = locks
        self._decider: Final = decider
        self._time: Final = time
        self._budget_ms: Final = max(BLOCK_TIME_MS, lane_ms)
        """For how long the escalation fetches. `lane_ms` grows with `min_epoch_ms`, and with slow round trips."""
        self._submission_id: tuple[ShardId, int] | None = None
        """The shard that has submitted, and the number of its submission."""
        self._tasks: list[Task] = []
        self._agent: Agent | None = None
        self._running: tuple[EscalatedRun, greenlet] | None = None
        """What executes the tasks, and its coroutine."""
        self._began_ms = 0
        self._answer: SubmitResponse | None = None

    def receive(self, now_ms: int, source: ShardId, item: Submit) -> list[Outgoing]:
        """Start the escalation for the submission `item`, and return the requests that lock all shards. For a
        repeated submission, return the answer again, if there is one.
        """
        if self._submission_id is not None:
            return [] if self._answer is None else [(source, self._answer)]
        self._submission_id, chain_id = (source, item.number), self._draft.context.chain_id
        self._tasks = [
            Task(*numbered, chain_id, is_in_turn=True) for numbered in enumerate(item.transactions)
        ]
        if self._tasks[0].submitted.gas_limit > self._draft.gas_left + self._draft.kept_gas:
            return []  # it wasn't waiting yet when its shard asked for this escalation
        ticket = self._broker.oldest_number()
        if ticket is None:
            return []
        self._agent = Agent(ticket)
        self._work.has_run_turn = True
        locks = dict.fromkeys(sorted(self._lane_router.present), _EVERYTHING)
        return self._broker.lock(now_ms, self._agent, locks, None)

    def advance(self, now_ms: int) -> list[Outgoing]:
        """Continue the escalation if its locks or copies have arrived, and return the messages to send.

        Once its ticket has finished, refuse the transactions that weren't decided, and answer the submission.
        """
        agent = self._agent
        if self._submission_id is None or self._answer is not None:
            return []
        if agent is not None and agent.stage is not AgentStage.FINISHED:
            return (
                self._start_or_resume(now_ms, agent) if agent.stage is AgentStage.EXECUTING else []
            )
        for task in self._tasks:
            if not task.is_executed and task.refusal is None:
                task.refuse(Obstacle.NO_ROOM)
        refusals = tuple([task.refusal for task in self._tasks if task.refusal is not None])
        source, number = self._submission_id
        # All shards have waited for the escalation, so all of its time is unpaid.
        steps = self._running[0].steps if self._running else Counter[Task]()
        step_us = 1_000 * (now_ms - self._began_ms) // max(1, steps.total())
        costs_us = tuple([step_us * steps[task] for task in self._tasks])
        self._answer = SubmitResponse(number, self._draft.gas_left, refusals, costs_us=costs_us)
        return [(source, self._answer)]

    def end_run(self) -> None:
        """Abort the coroutine of a run that waits for copies, because its round is dropped. Call this in the thread
        that started the run.
        """
        if self._running is not None:
            self._running[1].throw()

    def _start_or_resume(self, now_ms: int, agent: Agent) -> list[Outgoing]:
        """Start the coroutine that runs the transactions, or resume it with the copies that `agent` has received.

        Return the messages for its next fetch. If it has finished, return those that commit the ticket, or release it
        if nothing was executed.
        """
        self._time.switch_to(Kind.IN_TURN)
        if self._running is None:
            self._draft.release_kept_gas()
            self._locks.skip_to(agent.position)
            missing = self._draft.state.borrowed.missing
            spread_slots = self._draft.journal.contracts.spread_slots
            run = EscalatedRun(
                self._decider,
                self._lane_router,
                missing,
                spread_slots,
                _suspend_for_copies,
                self._budget_ms,
            )
            self._began_ms, self._running = now_ms, (run, greenlet(run.run))
            asked = self._running[1].switch(self._tasks, agent.ticket)
        else:
            run, coroutine = self._running
            run.took_ms = now_ms - self._began_ms
            asked = coroutine.switch(agent.copies)
        self._time.switch_to(Kind.PAYMENT)
        wounds = run.wounds.copy()
        run.wounds.clear()
        if asked is not None:
            return agent.fetch(now_ms, *asked) + wounds
        if any(task.is_executed for task in self._tasks):
            return agent.commit(now_ms, self._locks.position, run.loan.writes) + wounds
        return agent.release(now_ms) + wounds


def _suspend_for_copies(needs: Mapping[ShardId, Needs], pages: Mapping[ShardId, Page]) -> Copies:
    """Suspend the run's coroutine until `LockEscalation` has fetched `needs` and `pages`, and return the copies."""
    lane: Any = getcurrent().parent
    copies: Copies = lane.switch((needs, pages))
    return copies

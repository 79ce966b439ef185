"""A turn: lock escalation, for transactions that batches can't finish.

A batch must know beforehand what a transaction needs. If others keep changing that, or if block after block has
no room for it, it never succeeds. Such a transaction asks for a *turn*, and the master gives at most one in an epoch
(`root.schedule`). In that epoch, all blocks keep its gas free, because other transactions come before it.

The ticket of a turn locks all shards as a whole. It has no deadline for that, so wound-wait lets it win in the end.
From then on nothing changes, and its transactions fetch what they lack (`turn_run`). They run in a greenlet, a
coroutine with a stack of its own, because they stop deep inside the EVM or Lua until the copies have arrived.

If a turn is too short for a transaction, its next one begins with what this one has found. So a long chain of reads
ends after several turns. Only a transaction that needs something new in every turn never does, and `submitter` drops
it.
"""

from __future__ import annotations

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
from quarkparsec.shard.lanes.tickets.fetching_loan import Copies
from quarkparsec.shard.lanes.tickets.task import Task
from quarkparsec.shard.lanes.tickets.turn_run import TurnRun
from quarkparsec.shard.lanes.worklist import Worklist
from quarkparsec.types import LockType, ShardId, ShardKey
from quarkparsec.wire.borrowing import WHOLE_SHARD_KEY, Need
from quarkparsec.wire.lanes import Needs, Obstacle, Outgoing, Submit, SubmitResponse

_EVERYTHING: Final = (Need(WHOLE_SHARD_KEY, ShardKey(0), LockType.WRITE),)


class Turn:
    """The turn of an epoch, in the shard that executes its transactions."""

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
        self._turn_ms: Final = max(BLOCK_TIME_MS, lane_ms)
        self._asked: tuple[ShardId, int] | None = None
        """The shard that has submitted, and the number of its submission."""
        self._tasks: list[Task] = []
        self._agent: Agent | None = None
        self._running: tuple[TurnRun, greenlet] | None = None
        """What executes the tasks, and its coroutine."""
        self._began_ms = 0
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
        self._work.has_run_turn = True
        locks = dict.fromkeys(sorted(self._lane_router.present), _EVERYTHING)
        return self._broker.lock(now_ms, self._agent, locks, None)

    def advance(self, now_ms: int) -> list[Outgoing]:
        """Run until a key is missing or all transactions are decided. In the end, answer the submission."""
        agent = self._agent
        if self._asked is None or self._answer is not None:
            return []
        if agent is not None and agent.stage is not AgentStage.FINISHED:
            return self._go_on(now_ms, agent) if agent.stage is AgentStage.EXECUTING else []
        for task in self._tasks:
            if not task.is_executed and task.refusal is None:
                task.refuse(Obstacle.NO_ROOM)
        refusals = tuple([task.refusal for task in self._tasks if task.refusal is not None])
        source, number = self._asked
        self._answer = SubmitResponse(number, self._draft.gas_left, refusals)
        return [(source, self._answer)]

    def end_run(self) -> None:
        """End a run that waits for copies, because its round is dropped. Only the thread of the run can do that."""
        if self._running is not None:
            self._running[1].throw()

    def _go_on(self, now_ms: int, agent: Agent) -> list[Outgoing]:
        """Begin the run, or resume it with the copies that have arrived."""
        self._time.switch_to(Kind.IN_TURN)
        if self._running is None:
            self._draft.release_kept_gas()
            self._locks.skip_to(agent.position)
            missing = self._draft.state.borrowed.missing
            run = TurnRun(self._decider, self._lane_router, missing, _stop_for, self._turn_ms)
            self._began_ms, self._running = now_ms, (run, greenlet(run.run))
            needs = self._running[1].switch(self._tasks, agent.ticket)
        else:
            run, coroutine = self._running
            run.took_ms = now_ms - self._began_ms
            needs = coroutine.switch(agent.copies)
        self._time.switch_to(Kind.PAYMENT)
        wounds = run.wounds.copy()
        run.wounds.clear()
        if needs is not None:
            return agent.fetch(now_ms, needs) + wounds
        if any(task.is_executed for task in self._tasks):
            return agent.commit(now_ms, self._locks.position, run.loan.writes) + wounds
        return agent.release(now_ms) + wounds


def _stop_for(needs: Mapping[ShardId, Needs]) -> Copies:
    """Stop the run until `Turn` resumes it with copies of these keys."""
    lane: Any = getcurrent().parent
    copies: Copies = lane.switch(needs)
    return copies

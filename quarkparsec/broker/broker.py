"""The broker: makes many shards look like one store to the transactions of one shard's senders.

It begins tickets with the numbers that the ticket machine granted for the round, and leads each through its agent. It
repeats messages without an answer, and ends undecided tickets when time is up. The operations of PArSEC's broker
(try_lock, prepare, commit, rollback) are the agents' messages, batched by shard on the way out. A ticket is finished
once every shard has answered its commit or its rollback.

On a busy machine or a slow network, the lane's time may be too short for the round trips of a ticket, in every epoch.
So a transaction that has run out of time is *overdue*, and in each round the first overdue one gets more time.

Nothing has to be recovered, because a broker lives only as long as its round. If its shard, the master or any
participant fails, the round is aborted, and all shards forget its tickets, locks and legs. Once the root block is
durable, everything is committed. So PArSEC's table of recovery has only two rows here.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any, Final

from quarkparsec.broker.agent import Agent, AgentStage, TicketedTransaction, TicketEnding
from quarkparsec.broker.ticket_machine import numbers
from quarkparsec.limits import RESEND_MS
from quarkparsec.types import ShardId, ShardKey
from quarkparsec.wire.borrowing import Need
from quarkparsec.wire.epoch import Tickets
from quarkparsec.wire.lanes import Outgoing

TICKETS_LIVE_MAX: Final = 512
"""Tickets of one shard that run at once: enough to hide the latency to another shard, few enough to finish
quickly."""

OVERDUE_TICKET_MS: Final = 2_000
"""One ticket of each shard may continue this much longer, if the lane's time was too short for its transaction
before. That is enough for a few round trips on a busy machine, and ends before a waiting shard counts as silent."""


@dataclass(slots=True)
class TicketCounts:
    """What has become of one shard's tickets in a round, for operators."""

    endings: dict[TicketEnding, int] = field(default_factory=lambda: defaultdict(int))
    retries: int = 0

    def add(self, agent: Agent) -> None:
        """Count a finished ticket."""
        self.endings[agent.ending or TicketEnding.LATER] += 1
        self.retries += agent.retries


class Broker:
    """The live tickets of one shard's senders."""

    def __init__(
        self, tickets: Tickets, shard_of: Callable[[ShardKey], ShardId], deadline_ms: int
    ) -> None:
        self._numbers: Final = iter(numbers(tickets))
        self._shard_of: Final = shard_of
        self._deadline_ms: Final = deadline_ms
        self._agents: Final[dict[int, Agent]] = {}
        self._overdue: int | None = None
        """The ticket that gets more time."""

    @property
    def is_idle(self) -> bool:
        """Whether no ticket is alive."""
        return not self._agents

    @property
    def is_full(self) -> bool:
        """Whether another ticket has to wait until one is finished."""
        return len(self._agents) >= TICKETS_LIVE_MAX

    def wake_ms(self, now_ms: int) -> int | None:
        """When to wake the broker at the latest; None if no ticket is alive."""
        if not self._agents:
            return None
        agents = self._agents.values()
        if any(agent.stage is AgentStage.RESTING for agent in agents):
            return now_ms + 1
        deadlines = {self._deadline_of(agent) for agent in agents if agent.is_undecided}
        return min([now_ms + RESEND_MS, *(at_ms for at_ms in deadlines if now_ms < at_ms)])

    def begin(
        self, now_ms: int, transaction: TicketedTransaction, needs: Iterable[Need]
    ) -> Agent | None:
        """Begin a ticket. Returns None if there is no number left, or no time."""
        ticket = None if now_ms >= self._deadline_ms else next(self._numbers, None)
        if ticket is None:
            return None
        agent = self._agents[ticket] = Agent(ticket, transaction, self._shard_of, now_ms)
        if transaction.is_overdue and self._overdue is None:
            self._overdue = ticket
            # A ticket that has its locks joins no group, whose leader might run out of time.
            agent.need(transaction.expected)
        agent.need(needs)
        return agent

    def hear(self, now_ms: int, source: ShardId, item: Any) -> tuple[Agent, list[Outgoing]] | None:
        """Handle a shard's answer. Returns its agent, if that is alive, and the agent's next messages."""
        agent = self._agents.get(item.ticket)
        return None if agent is None else (agent, agent.hear(now_ms, source, item))

    def wake(self, now_ms: int) -> Iterator[tuple[Agent, list[Outgoing]]]:
        """Wake the agents that have rested, have waited too long for an answer, or have run out of time."""
        for agent in list(self._agents.values()):
            if agent.is_undecided and now_ms >= self._deadline_of(agent):
                yield agent, agent.give_up(now_ms)
            elif agent.stage is AgentStage.RESTING or now_ms - agent.said_ms >= RESEND_MS:
                yield agent, agent.wake(now_ms)

    def finish(self, agent: Agent) -> None:
        """Forget a ticket; its number is never used again."""
        del self._agents[agent.ticket]

    def _deadline_of(self, agent: Agent) -> int:
        return self._deadline_ms + (OVERDUE_TICKET_MS if agent.ticket == self._overdue else 0)

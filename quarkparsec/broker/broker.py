"""The broker: makes many shards look like one store to the batches that one shard executes.

It has the numbers that the ticket machine granted for the round, and leads each ticket through its agent. It repeats
messages without an answer, and ends undecided tickets when time is up. The operations of PArSEC's broker (try_lock,
prepare, commit, rollback) are the agents' messages. A ticket is finished once every shard has answered its commit or
its rollback.

Nothing has to be recovered, because a broker lives only as long as its round. If its shard, the master or any
participant fails, the round is aborted, and all shards forget its tickets, locks and legs. Once the root block is
durable, everything is committed. So PArSEC's table of recovery has only two rows here.
"""

from collections import Counter, defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Any, Final

from quarkparsec.broker.agent import Agent, AgentStage
from quarkparsec.broker.causes import Rerun, TicketCause
from quarkparsec.broker.round_trips import RoundTrips
from quarkparsec.broker.ticket_machine import numbers
from quarkparsec.limits import RESEND_MS
from quarkparsec.types import ShardId
from quarkparsec.wire.epoch import Tickets
from quarkparsec.wire.lanes import Needs, Outgoing, Prepared, Wounded


class TicketEnding(Enum):
    """What became of a transaction in lane 2 of an epoch."""

    EXECUTED = auto()
    INVALID = auto()
    LATER = auto()
    """The transaction waits for another epoch."""
    NEEDS_DRY_RUN = auto()
    """Counts nothing. The metric keeps the label for those who query it."""
    NEEDS_TURN = auto()
    """The transaction waits for an escalation."""
    DROPPED = auto()
    """The transaction has needed something new in every escalation, or this node can't run it."""


@dataclass(slots=True)
class TicketCounts:
    """What lane 2 has done in one shard in a round, for operators."""

    endings: dict[TicketEnding, int] = field(default_factory=lambda: defaultdict(int))
    """How the transactions of this shard's senders have ended."""
    retries: int = 0
    """Runs that were left to another batch, and wounds."""
    reruns: Counter[Rerun] = field(default_factory=Counter)
    """The runs in this shard that didn't get into the block, also those of lane 1."""
    causes: Counter[TicketCause] = field(default_factory=Counter)
    """Why the transactions of this shard's senders have taken tickets."""
    unpaid_ms: int = 0
    """What those have cost without paying (`shard.txpool.debts`)."""


class Broker:
    """Tracks the agents of one shard's cross-shard batches: routes their answers, resends, and enforces deadlines."""

    def __init__(self, tickets: Tickets, counts: TicketCounts, round_trips: RoundTrips) -> None:
        self.answers = 0
        """Counts the answers that tickets have waited for."""
        self._round_trips: Final = round_trips
        self._numbers = numbers(tickets)
        self._counts: Final = counts
        self._agents: Final[dict[int, Agent]] = {}

    def oldest_number(self) -> int | None:
        """Take the smallest unused ticket number, which wins lock conflicts. Returns None if all are used."""
        taken, self._numbers = self._numbers[:1], self._numbers[1:]
        return taken[0] if taken else None

    def youngest_number(self) -> int | None:
        """Take the largest unused ticket number, for work that needs it only as an id in blocks. None if all are
        used.

        That leaves the smaller numbers, which win lock conflicts, to a busy shard's batches.
        """
        taken, self._numbers = self._numbers[-1:], self._numbers[:-1]
        return taken[0] if taken else None

    @property
    def is_idle(self) -> bool:
        """Whether no ticket holds locks or asks for any."""
        return not self._live_agents()

    def lock(
        self, now_ms: int, agent: Agent, locks: Mapping[ShardId, Needs], deadline_ms: int | None
    ) -> list[Outgoing]:
        """Begin an attempt of `agent` to acquire `locks`, and track the agent until it finishes."""
        self._agents[agent.ticket], agent.deadline_ms = agent, deadline_ms
        return agent.lock(now_ms, locks)

    def receive(self, now_ms: int, source: ShardId, item: Any) -> list[Outgoing]:
        """Pass `item`, an answer of the shard `source`, to the agent of its ticket, and return the messages to send.

        This also counts wounds as retries, and samples the round-trip time to `source`.
        """
        agent = self._agents.get(item.ticket)
        if agent is None:
            return []
        wounds, stage, asked_ms = agent.wounds, agent.stage, agent.asked_ms
        was_awaited = agent.awaits(source)
        outgoing = agent.receive(now_ms, source, item)
        self._counts.retries += agent.wounds - wounds
        if was_awaited and (agent.stage is not stage or not agent.awaits(source)):
            self.answers += 1
            # A Prepare may have left together with the TryLock, and a wound is no answer.
            if not isinstance(item, Prepared | Wounded):
                self._round_trips.note(now_ms, source, now_ms - asked_ms)
        return outgoing

    def wake_ms(self, now_ms: int) -> int | None:
        """Return when `wake` must be called for the next retransmission or deadline; None if there is neither."""
        agents = self._live_agents()
        due = [agent.sent_ms + RESEND_MS for agent in agents if agent.awaits_answers]
        due += [agent.release_ms for agent in agents if agent.release_ms is not None]
        return max(now_ms + 1, min(due)) if due else None

    def wake(self, now_ms: int) -> list[Outgoing]:
        """Roll back the tickets that are past their deadlines, and resend others' unanswered requests."""
        outgoing: list[Outgoing] = []
        for agent in self._live_agents():
            if agent.release_ms is not None and now_ms >= agent.release_ms:
                outgoing += agent.release(now_ms)
            elif now_ms - agent.sent_ms >= RESEND_MS:
                outgoing += agent.repeat(now_ms)
        return outgoing

    def _live_agents(self) -> list[Agent]:
        """Forget the finished agents, and return the others."""
        for agent in [
            agent for agent in self._agents.values() if agent.stage is AgentStage.FINISHED
        ]:
            del self._agents[agent.ticket]
        return [*self._agents.values()]

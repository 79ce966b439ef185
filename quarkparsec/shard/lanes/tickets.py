"""Lane 2: transactions that need several shards run under tickets.

Each shard has one TicketLane in a round. It connects three parts: the *broker* has the tickets of the shard's own
senders, the *participant* locks entries, and the *decider* executes transactions. Each step takes messages from other
shards and returns messages for them. Messages from the shard to itself stay inside the step. There is no concurrency.

Each sender has at most one live ticket, so its nonces stay in order. When the transaction has been executed, the next
one gets a ticket. Transfers to other shards get one only if a call follows them; the others are left to lane
3, which needs no locks. If a transaction can't be executed, it and the later ones of its sender wait for another
epoch.

The lane has ended here when no ticket is left. The shard still answers for other shards' tickets until the next lane
opens.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Sequence
from typing import Any, Final

from msgspec.structs import replace

from quarkparsec.broker.agent import Agent, AgentStage, TicketedTransaction, TicketEnding
from quarkparsec.broker.broker import Broker
from quarkparsec.shard.candidate import Candidate, DryRun
from quarkparsec.shard.lanes.access_prediction import AccessPredictor
from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.shard.lanes.decider import Decider
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.participant import Participant
from quarkparsec.types import Lane, Recipient, ShardId
from quarkparsec.wire.epoch import Tickets
from quarkparsec.wire.lanes import (
    CommitTicket,
    Execute,
    LaneItem,
    Outgoing,
    Prepare,
    Rollback,
    TryLock,
)


class TicketLane:
    """The part of one shard in lane 2 of a round."""

    number: Final = Lane.TICKETS
    ordered: Final = ()
    """Always empty: a transaction gets its place only when it is executed."""

    def __init__(
        self,
        draft: BlockDraft,
        lane_router: LaneRouter,
        tickets: Tickets,
        deadline_ms: int,
        time: BlockTime,
        predictor: AccessPredictor,
    ) -> None:
        self._draft: Final = draft
        self._lane_router: Final = lane_router
        self._broker: Final = Broker(tickets, lane_router.shard_of_key, deadline_ms)
        self._deadline_ms: Final = deadline_ms
        self._participant: Final = Participant(draft)
        self._decider: Final = Decider(draft, self._participant, lane_router, time, predictor)
        self._waiting: Final[dict[int, Candidate]] = {}
        """Transactions that haven't been executed yet, by ticket."""
        self._senders: Final = deque(draft.deferred)
        """Senders whose next transaction can begin."""
        self._now_ms = 0

    # --- interface

    @property
    def has_ended(self) -> bool:
        """Whether this shard's senders have no live ticket and will get no more."""
        return self._broker.is_idle and not self._senders

    @property
    def wake_ms(self) -> int | None:
        """When the next step is due at the latest; None if the lane only waits for messages."""
        wake_ms = self._broker.wake_ms(self._now_ms)
        if not self._decider.has_joined:
            return wake_ms
        end_ms = max(self._deadline_ms, self._now_ms + 1)
        return end_ms if wake_ms is None else min(wake_ms, end_ms)

    def step(self, now_ms: int, items: Iterable[tuple[ShardId, LaneItem]]) -> list[Outgoing]:
        """Process messages from other shards, and return messages for them."""
        self._now_ms = now_ms
        here = self._lane_router.shard_id
        inbox, outbox = deque(items), list[Outgoing]()
        said = self._wake_agents() + self._begin_agents()
        if now_ms >= self._deadline_ms:
            said += self._decider.dismiss()
        while said or inbox:
            inbox.extend((here, item) for destination, item in said if destination == here)
            outbox += [each for each in said if each[0] != here]
            said = self._hear(*inbox.popleft()) if inbox else []
            said += self._begin_agents()
        return outbox

    # --- messages

    def _hear(self, source: ShardId, item: Any) -> list[Outgoing]:
        match item:
            case TryLock() | Prepare() | CommitTicket() | Rollback():
                return self._participant.hear(source, item) + self._decider.look_again()
            case Execute():
                return self._decider.hear(source, item)
        heard = self._broker.hear(self._now_ms, source, item)
        return [] if heard is None else self._follow(*heard)

    # --- agents

    def _begin_agents(self) -> list[Outgoing]:
        said: list[Outgoing] = []
        while self._senders and not self._broker.is_full:
            said += self._begin_next_of(self._senders.popleft())
        return said

    def _begin_next_of(self, sender: Recipient) -> list[Outgoing]:
        """Begin a ticket for the sender's next transaction, if it belongs to this lane."""
        row = self._draft.deferred[sender]
        if not takes_tickets(row, self._lane_router):
            return []
        candidate = row[0]
        needs = self._lane_router.first_needs_of(candidate)
        agent = self._broker.begin(self._now_ms, self._ticketed(candidate), needs)
        if agent is None:
            row.clear()
            return []
        self._waiting[agent.ticket] = row.pop(0)
        return self._follow(agent, agent.wake(self._now_ms))

    def _ticketed(self, candidate: Candidate) -> TicketedTransaction:
        return TicketedTransaction(
            candidate.transaction.raw,
            candidate.transaction.sender,
            candidate.frame_key,
            self._lane_router.destination_of(candidate),
            candidate.abandoned_gas,
            candidate.dry_run is DryRun.DONE,
            candidate.needs,
            candidate.is_overdue,
        )

    def _wake_agents(self) -> list[Outgoing]:
        woken = self._broker.wake(self._now_ms)
        return [each for agent, said in woken for each in self._follow(agent, said)]

    def _follow(self, agent: Agent, said: list[Outgoing]) -> list[Outgoing]:
        """Close the ticket of an agent that has finished. Returns what it has said."""
        if agent.stage is AgentStage.FINISHED:
            self._finish(agent)
        return said

    def _finish(self, agent: Agent) -> None:
        """Close the ticket. If its transaction was executed, the sender's next one can begin."""
        self._broker.finish(agent)
        self._draft.tickets.add(agent)
        candidate = self._waiting.pop(agent.ticket)
        sender = agent.transaction.sender
        if agent.ending is TicketEnding.EXECUTED:
            self._senders.append(sender)
            return
        self._draft.deferred[sender].clear()
        self._put_off(candidate, agent)

    def _put_off(self, candidate: Candidate, agent: Agent) -> None:
        """Handle a transaction that wasn't executed: refuse it if it is invalid, otherwise keep what its runs have
        found."""
        if agent.ending is TicketEnding.INVALID:
            self._draft.refuse(candidate.transaction, agent.reason)
            return
        gas_used = agent.abandoned_gas - candidate.abandoned_gas
        needs = {need.key: need for need in (*candidate.needs, *agent.needs)}
        known = candidate.abandoned(gas_used, tuple(needs.values()))
        if agent.ending is TicketEnding.NEEDS_DRY_RUN:
            known = replace(known, dry_run=DryRun.WANTED)
        if agent.is_out_of_time:
            known = replace(known, is_overdue=True)
        if agent.is_stuck:
            self._draft.stuck.add(candidate.transaction.hash)
        if agent.key_elsewhere is not None:
            known = replace(known, frame_key=agent.key_elsewhere, runs_code=True)
        if known != candidate:
            self._draft.learn(known)


def takes_tickets(row: Sequence[Candidate], lane_router: LaneRouter) -> bool:
    """Whether a sender's next transaction gets a ticket. If it is a transfer to another shard, and only transfers
    follow it, lane 3 has them all.

    Lane 3 also has those that move money between two accounts of the same recipient, because code sees only one.
    """
    if not row:
        return False
    if not lane_router.crosses(row[0]):
        return True
    first = row[0].transaction
    return first.to != first.sender and not all(map(lane_router.may_follow_transfer, row))

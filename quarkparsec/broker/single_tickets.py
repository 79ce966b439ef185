"""Lane 2 beside shards of release 0.2, during a rolling upgrade. This can go when protocol 6 does.

In that release, each transaction has a ticket of its own. The shard of its *sender* locks what it needs, and sends it
with the copies to the shard that executes it. Locks and commits are the same as today, so only submissions have to be
translated:

- *Out*: each submitted transaction gets a ticket, and their endings are the submission's answer.
- *In*: an `Execute` is told to release its locks and wait, and becomes a submission of one transaction.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, ClassVar, Final

from msgspec.structs import replace

from quarkparsec.broker.agent import Agent, AgentStage, Transitions
from quarkparsec.broker.broker import OVERDUE_TICKET_MS, Broker
from quarkparsec.types import RECIPIENT_BYTES, LockType, Recipient, ShardId, ShardKey
from quarkparsec.wire import lanes
from quarkparsec.wire.borrowing import EntryCopy, Need
from quarkparsec.wire.lanes import Needs, NotExecuted, Obstacle, Outgoing

ATTEMPTS_MAX: Final = 64
"""Of one ticket. Then its transaction waits for the next epoch."""

MISSED_RUNS_MAX: Final = 1
"""Before a dry run, as in that release."""


class SingleAgent(Agent):
    """The ticket of one transaction that another shard executes."""

    def __init__(
        self,
        ticket: int,
        submitted: lanes.Submitted,
        destination: ShardId,
        shard_of: Callable[[ShardKey], ShardId],
    ) -> None:
        super().__init__(ticket)
        self.refusal: NotExecuted | None = NotExecuted(
            0, Obstacle.OUT_OF_TIME, submitted.abandoned_gas
        )
        """What to answer if the ticket ends now."""
        self._submitted = submitted
        self._destination: Final = destination
        self._shard_of: Final = shard_of
        self._missed_runs = 0
        self._joined_attempt = 0
        self._needs: Final[dict[bytes, LockType]] = {}
        self._places: Final[dict[Recipient, ShardKey]] = {}

    def locks_with(self, needs: Iterable[Need]) -> dict[ShardId, Needs]:
        """Add to what the transaction needs. Returns what to lock outside the destination."""
        for need in needs:
            self._places[need.recipient] = need.shard_key
            self._needs[need.key] = max(need.lock_type, self._needs.get(need.key, need.lock_type))
            self._needs.setdefault(need.recipient, LockType.READ)
        found: dict[ShardId, Needs] = {}
        for key, lock_type in sorted(self._needs.items()):
            need = Need(key, self._places[Recipient(key[:RECIPIENT_BYTES])], lock_type)
            if (shard := self._shard_of(need.shard_key)) != self._destination:
                found[shard] = (*found.get(shard, ()), need)
        return found

    def _execute(self) -> list[Outgoing]:
        submitted = self._submitted
        borrowed = {copy.recipient: copy for some in self.copies.values() for copy in some}
        order = lanes.Execute(
            self.ticket,
            self.attempt,
            self.position,
            submitted.raw,
            submitted.sender,
            submitted.frame_key,
            tuple([need for needs in self.locks.values() for need in needs]),
            tuple([borrowed[recipient] for recipient in sorted(borrowed)]),
            submitted.abandoned_gas,
        )
        return self._await(AgentStage.EXECUTING, {self._destination: order})

    def _executed(self, _: ShardId, item: lanes.TicketExecuted) -> list[Outgoing]:
        self.refusal, self._wanted = None, None
        if self._joined_attempt == self.attempt:
            return self.release(self._now_ms)
        commits = {shard: self._commit(needs, item) for shard, needs in self.locks.items()}
        return self._await(AgentStage.COMMITTING, commits) if commits else self._finish()

    def _commit(self, locks: Needs, item: lanes.TicketExecuted) -> lanes.CommitTicket:
        lent = {need.recipient for need in locks}

        def there(returned: Iterable[EntryCopy]) -> tuple[EntryCopy, ...]:
            return tuple([copy for copy in returned if copy.recipient in lent])

        members = [replace(each, returned=there(each.returned)) for each in item.by_members]
        return lanes.CommitTicket(
            self.ticket, self.attempt, item.position, there(item.returned), tuple(members)
        )

    def _missed(self, _: ShardId, item: lanes.MissingKeys) -> list[Outgoing]:
        self._missed_runs += item.abandoned_gas > self._submitted.abandoned_gas
        self._submitted = replace(self._submitted, abandoned_gas=item.abandoned_gas)
        self.refusal = NotExecuted(0, Obstacle.OUT_OF_TIME, item.abandoned_gas, item.needs)
        if self._missed_runs > MISSED_RUNS_MAX and not self._submitted.had_dry_run:
            return self._end(Obstacle.NEEDS_DRY_RUN)
        if self.attempt >= ATTEMPTS_MAX:
            return self._end(Obstacle.NO_ROOM)
        return self.lock(self._now_ms, self.locks_with(item.for_others + item.needs))

    def _joined(self, _: ShardId, __: lanes.JoinedGroup) -> list[Outgoing]:
        """Go on waiting for the destination, but without locks. The rollbacks are repeated when it answers."""
        self._joined_attempt = self.attempt
        return [(shard, lanes.Rollback(self.ticket, self.attempt)) for shard in self.locks]

    def _gave_way(self, _: ShardId, __: lanes.Retry) -> list[Outgoing]:
        if self.attempt >= ATTEMPTS_MAX:
            return self._end(Obstacle.NO_ROOM)
        return self._roll_back(self.locks)

    def _refused(self, _: ShardId, item: lanes.TicketRefused) -> list[Outgoing]:
        obstacle = Obstacle.SHARD_AWAY if item.is_stuck else Obstacle.NO_ROOM
        obstacle = Obstacle.INVALID if item.reason else obstacle
        return self._end(obstacle, reason=item.reason, abandoned_gas=item.abandoned_gas)

    def _rerouted(self, _: ShardId, item: lanes.Reroute) -> list[Outgoing]:
        return self._end(Obstacle.ELSEWHERE, shard_key=item.shard_key)

    def _end(self, obstacle: Obstacle, **fields: Any) -> list[Outgoing]:
        self.refusal = self.refusal and replace(self.refusal, obstacle=obstacle, **fields)
        return self.release(self._now_ms)

    transitions: ClassVar[Transitions] = {
        **Agent.transitions,
        (AgentStage.EXECUTING, lanes.TicketExecuted): _executed,
        (AgentStage.EXECUTING, lanes.MissingKeys): _missed,
        (AgentStage.EXECUTING, lanes.JoinedGroup): _joined,
        (AgentStage.EXECUTING, lanes.Retry): _gave_way,
        (AgentStage.EXECUTING, lanes.TicketRefused): _refused,
        (AgentStage.EXECUTING, lanes.Reroute): _rerouted,
    }


@dataclass(slots=True)
class _Outgoing:
    """A submission whose transactions have tickets of their own."""

    destination: ShardId
    rows: Mapping[Recipient, deque[tuple[int, lanes.Submitted]]]
    """By sender, the undecided ones with their indexes. Only the first has a ticket."""
    agents: dict[Recipient, SingleAgent] = field(default_factory=dict)
    refusals: list[NotExecuted] = field(default_factory=list)


class SingleTickets:
    """Translates between one shard's submissions and the tickets of single transactions."""

    def __init__(
        self,
        broker: Broker,
        here: ShardId,
        shard_of: Callable[[ShardKey], ShardId],
        gas_limit: int,
    ) -> None:
        self._broker: Final = broker
        self._here: Final = here
        self._shard_of: Final = shard_of
        self._gas_limit: Final = gas_limit
        self._outgoing: Final[dict[int, _Outgoing]] = {}
        self._attempts: Final[dict[int, int]] = {}
        """Of the tickets that have come in."""
        self._has_overdue = False

    def take(self, item: lanes.Execute) -> tuple[lanes.JoinedGroup, lanes.Submit]:
        """The first answer to an `Execute`, and its submission. Nothing says whether it is overdue or was dry-run."""
        self._attempts[item.ticket] = item.attempt
        needs = item.expected + item.needs
        submitted = lanes.Submitted(
            item.raw, item.sender, 0, item.frame_key, needs, item.abandoned_gas, True, True
        )
        return lanes.JoinedGroup(item.ticket, item.attempt), lanes.Submit(
            item.ticket, (submitted,)
        )

    def translate(self, said: Iterable[Outgoing]) -> Iterator[Outgoing]:
        """Keep back the submissions for other shards, and turn the answers for them into those to a ticket."""
        for shard, item in said:
            if shard != self._here and isinstance(item, lanes.SubmitResponse):
                yield shard, self._answer(item)
            elif shard == self._here or not isinstance(item, lanes.Submit):
                yield shard, item
            elif item.number not in self._outgoing:
                rows: dict[Recipient, deque[tuple[int, lanes.Submitted]]] = {}
                for index, each in enumerate(item.transactions):
                    rows.setdefault(each.sender, deque()).append((index, each))
                self._outgoing[item.number] = _Outgoing(shard, rows)

    def _answer(self, response: lanes.SubmitResponse) -> lanes.LaneItem:
        ticket, attempt = response.number, self._attempts[response.number]
        if not response.refusals:
            return lanes.TicketExecuted(ticket, attempt, 0, ())
        (refusal,) = response.refusals
        if refusal.shard_key is not None:
            return lanes.Reroute(ticket, attempt, refusal.shard_key)
        reason = refusal.reason if refusal.obstacle is Obstacle.INVALID else ""
        is_stuck = refusal.obstacle is Obstacle.SHARD_AWAY
        return lanes.TicketRefused(ticket, attempt, reason, refusal.abandoned_gas, is_stuck)

    def advance(self, now_ms: int) -> tuple[list[Outgoing], list[tuple[ShardId, lanes.LaneItem]]]:
        """Begin the tickets that are due. Returns their messages, and the answers to finished submissions."""
        said, answers = list[Outgoing](), list[tuple[ShardId, lanes.LaneItem]]()
        for number, each in list(self._outgoing.items()):
            for sender in each.rows:
                said += self._advance_row(now_ms, each, sender)
            if not any(each.rows.values()):
                del self._outgoing[number]
                answer = lanes.SubmitResponse(number, self._gas_limit, tuple(each.refusals))
                answers.append((each.destination, answer))
        return said, answers

    def _advance_row(self, now_ms: int, outgoing: _Outgoing, sender: Recipient) -> list[Outgoing]:
        row, agent = outgoing.rows[sender], outgoing.agents.get(sender)
        if not row or (agent is not None and agent.stage is not AgentStage.FINISHED):
            return []
        if agent is not None:
            index, _ = row.popleft()
            outgoing.refusals += [replace(agent.refusal, index=index)] if agent.refusal else []
        deadline_ms = self._broker.deadline_ms
        goes_on = row and now_ms < deadline_ms and (agent is None or agent.refusal is None)
        if not goes_on or (ticket := self._broker.oldest_number()) is None:
            outgoing.refusals += [
                NotExecuted(n, Obstacle.NO_ROOM, s.abandoned_gas) for n, s in row
            ]
            row.clear()
            return []
        _, submitted = row[0]
        if submitted.is_overdue and not self._has_overdue:
            self._has_overdue, deadline_ms = True, deadline_ms + OVERDUE_TICKET_MS
        agent = SingleAgent(ticket, submitted, outgoing.destination, self._shard_of)
        outgoing.agents[sender] = agent
        return self._broker.lock(now_ms, agent, agent.locks_with(submitted.needs), deadline_ms)

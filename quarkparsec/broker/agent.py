"""An agent leads one transaction under a ticket, from begin to finish.

    LOCKING ──> PREPARING ──> EXECUTING ──> COMMITTING ──> FINISHED
       ^ │          │             │                           ^
       │ └ wounded ─┴─────────────┴──> ROLLING_BACK ── for good
       │                                    │
       └─────────────── RESTING <───────────┘

- *Locking*: the agent asks for everything that the transaction is known to need outside the shard of execution. Each
  shard answers with copies once it has granted its locks.
- *Preparing*: from here on, the locks can't be taken away. Every shard reports the position that it has reached.
- *Executing*: the shard of the destination is the last participant, and decides. It may answer that the transaction
  needs more, or that an older ticket is in the way. In both cases, the agent tries again with the same ticket. If the
  transaction has joined others that borrow the same entries (`shard.lanes.groups`), the agent releases its locks and
  goes on waiting. Or the block has no room for the transaction, or the contract lives elsewhere. If something is
  missing again and again, the transaction waits for a dry run (`shard.candidate`).
- *Committing*: the decision is made. The other shards get back what they lent, and release their locks.

A transaction that needs nothing outside the shard of execution is executed at once: one phase. The number of attempts
is limited. If an older ticket was in the way, the agent rests before the next attempt. A shard that hears of a new
attempt gives up the locks of the older one by itself, so only shards that aren't needed any more are told. Answers to
earlier attempts are ignored, and messages without an answer are repeated.

Source: PArSEC's agent and broker. That the last participant decides is our addition.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from enum import Enum, auto
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from quarkparsec.types import Recipient, ShardId, ShardKey
from quarkparsec.wire import lanes
from quarkparsec.wire.borrowing import EntryCopy, Need
from quarkparsec.wire.lanes import Outgoing

TICKET_ATTEMPTS_MAX: Final = 64
"""Attempts of one ticket in an epoch. After that, the transaction waits for the next epoch."""

MISSED_RUNS_MAX: Final = 1
"""Runs under one ticket that may end because something is missing. After the next one, the transaction is dry-run
instead."""

TICKET_REST_MS: Final = 1
"""The delay before the next attempt, multiplied by the number of attempts. An older ticket needs a few messages to
finish."""


class AgentStage(Enum):
    """How far an agent's ticket is."""

    LOCKING = auto()
    PREPARING = auto()
    EXECUTING = auto()
    COMMITTING = auto()
    ROLLING_BACK = auto()
    RESTING = auto()
    FINISHED = auto()


class TicketedTransaction(NamedTuple):
    """A transaction, and the shard in which it runs."""

    raw: bytes
    sender: Recipient
    frame_key: ShardKey
    destination: ShardId
    """The shard of execution."""
    abandoned_gas: int = 0
    """The gas of the transaction's runs in earlier epochs and in lane 1."""
    had_dry_run: bool = False
    expected: lanes.Needs = ()
    """What it will probably need outside the shard of execution, which may borrow that for several at once."""
    is_overdue: bool = False
    """Whether the lane's time has ended an earlier ticket of the transaction."""


class TicketEnding(Enum):
    """What became of the transaction in this epoch."""

    EXECUTED = auto()
    INVALID = auto()
    LATER = auto()
    """It waits for another epoch."""
    NEEDS_DRY_RUN = auto()
    """The same, and a dry run should find out first what it needs."""


class Agent:
    """One ticket, from begin to finish."""

    def __init__(
        self,
        ticket: int,
        transaction: TicketedTransaction,
        shard_of: Callable[[ShardKey], ShardId],
        now_ms: int,
    ) -> None:
        self.ticket: Final = ticket
        self.transaction: Final = transaction
        self.stage = AgentStage.RESTING
        self.ending: TicketEnding | None = None
        self.reason = ""
        """Why the transaction is invalid."""
        self.key_elsewhere: ShardKey | None = None
        """Where the contract really lives, if the destination has corrected it."""
        self.is_stuck = False
        """Whether it needs a shard that is away."""
        self.is_out_of_time = False
        """Whether the lane's time has ended this ticket."""
        self.abandoned_gas = transaction.abandoned_gas
        """The same, with the runs that have been abandoned since."""
        self.said_ms = now_ms
        """When the last message that needs an answer was sent."""
        self._shard_of: Final = shard_of
        self._attempt = 0
        self._missed_runs = 0
        """Runs that ended because something was missing."""
        self._needs: Final[dict[bytes, Need]] = {}
        """By key, what the transaction is known to need outside the shard of execution."""
        self._places: Final[dict[Recipient, ShardKey]] = {}
        """Where accounts live, by the latest word. All keys of an account are locked in one place. If two
        shards lent it, both would take it back."""
        self._for_others: lanes.Needs = ()
        """What the ticket also locks, for the rest of its group (shard.lanes.groups)."""
        self._locks: dict[ShardId, lanes.Needs] = {}
        """The locks of this attempt, by shard."""
        self._awaited: set[ShardId] = set()
        """The shards that haven't answered yet."""
        self._borrowed: dict[Recipient, EntryCopy] = {}
        self._position = 0
        self._executed: lanes.TicketExecuted | None = None
        self._rest_until_ms = now_ms
        self._now_ms = now_ms

    # --- what the broker calls

    @property
    def needs(self) -> tuple[Need, ...]:
        """What the transaction is known to need outside the shard of execution."""
        return self._placed(self._needs.values())

    @property
    def retries(self) -> int:
        """The number of attempts after the first."""
        return max(0, self._attempt - 1)

    def need(self, needs: Iterable[Need]) -> None:
        """Add to what the transaction needs. The latest word about an account's shard key counts."""
        for need in needs:
            self._places[need.recipient] = need.shard_key
            _add(self._needs, need)

    def wake(self, now_ms: int) -> list[Outgoing]:
        """Begin the next attempt if the rest is over; otherwise repeat the messages without an answer."""
        self._now_ms = now_ms
        if self.stage is not AgentStage.RESTING:
            return self._say()
        return self._begin() if now_ms >= self._rest_until_ms else []

    def hear(self, now_ms: int, source: ShardId, item: Any) -> list[Outgoing]:
        """Handle the answer of one shard."""
        self._now_ms = now_ms
        transition = TRANSITIONS.get((self.stage, type(item)))
        if transition is None or item.attempt != self._attempt:
            return []
        return transition(self, source, item)

    def give_up(self, now_ms: int) -> list[Outgoing]:
        """Release everything, and leave the transaction to another epoch. Only an undecided agent may do that."""
        self._now_ms, self.ending, self.is_out_of_time = now_ms, TicketEnding.LATER, True
        return self._roll_back(set(self._locks))

    @property
    def is_undecided(self) -> bool:
        """Whether the agent may still give up on its own. Later, it depends on the destination."""
        return self.stage in (AgentStage.LOCKING, AgentStage.PREPARING, AgentStage.RESTING)

    # --- attempts

    def _begin(self) -> list[Outgoing]:
        if self._attempt >= TICKET_ATTEMPTS_MAX:
            self.ending = TicketEnding.LATER
            return self._roll_back(set(self._locks))
        self._attempt += 1
        self._position = 0
        self._borrowed = {}
        self._locks = self._locks_needed()
        if not self._locks:
            return self._execute()
        return self._await(AgentStage.LOCKING, set(self._locks))

    def _locked(self, source: ShardId, item: lanes.Locked) -> list[Outgoing]:
        self._borrowed.update({copy.recipient: copy for copy in item.copies})
        if not self._is_last(source):
            return []
        return self._await(AgentStage.PREPARING, set(self._locks))

    def _prepared(self, source: ShardId, item: lanes.Prepared) -> list[Outgoing]:
        self._position = max(self._position, item.position)
        return self._execute() if self._is_last(source) else []

    def _execute(self) -> list[Outgoing]:
        return self._await(AgentStage.EXECUTING, {self.transaction.destination})

    def _wounded(self, _: ShardId, __: lanes.Wounded) -> list[Outgoing]:
        return self._roll_back(set(self._locks))

    def _executed_there(self, _: ShardId, item: lanes.TicketExecuted) -> list[Outgoing]:
        self._executed = item
        self.ending = TicketEnding.EXECUTED
        if not self._locks:
            return self._finish()
        return self._await(AgentStage.COMMITTING, set(self._locks))

    def _need_more(self, _: ShardId, item: lanes.MissingKeys) -> list[Outgoing]:
        self._missed_runs += item.abandoned_gas > self.abandoned_gas
        self.abandoned_gas = item.abandoned_gas
        self._places.update({need.recipient: need.shard_key for need in item.for_others})
        self._for_others = item.for_others
        self.need(item.needs)
        if self._missed_runs > MISSED_RUNS_MAX and not self.transaction.had_dry_run:
            self.ending = TicketEnding.NEEDS_DRY_RUN
            return self._roll_back(set(self._locks))
        return self._roll_back(self._locks.keys() - self._locks_needed().keys())

    def _join(self, _: ShardId, __: lanes.JoinedGroup) -> list[Outgoing]:
        """Go on waiting for the destination, but without locks. They are all in this agent's own shard."""
        released = [(shard, lanes.Rollback(self.ticket, self._attempt)) for shard in self._locks]
        self._locks, self._borrowed = {}, {}
        return list[Outgoing](released)

    def _give_way(self, _: ShardId, item: lanes.Retry) -> list[Outgoing]:
        self.abandoned_gas = item.abandoned_gas
        self._rest_until_ms = self._now_ms + TICKET_REST_MS * self._attempt
        return self._roll_back(set(self._locks))

    def _refused(self, _: ShardId, item: lanes.TicketRefused) -> list[Outgoing]:
        self.ending = TicketEnding.INVALID if item.reason else TicketEnding.LATER
        self.reason, self.is_stuck = item.reason, item.is_stuck
        self.abandoned_gas = item.abandoned_gas
        return self._roll_back(set(self._locks))

    def _rerouted(self, _: ShardId, item: lanes.Reroute) -> list[Outgoing]:
        self.ending, self.key_elsewhere = TicketEnding.LATER, item.shard_key
        return self._roll_back(set(self._locks))

    def _committed(self, source: ShardId, _: lanes.TicketCommitted) -> list[Outgoing]:
        return self._finish() if self._is_last(source) else []

    def _rolled_back(self, source: ShardId, _: lanes.RolledBack) -> list[Outgoing]:
        return self._rest() if self._is_last(source) else []

    def _roll_back(self, shards: set[ShardId]) -> list[Outgoing]:
        """Release the locks in these shards; then rest, or end."""
        return self._await(AgentStage.ROLLING_BACK, shards) if shards else self._rest()

    def _rest(self) -> list[Outgoing]:
        if self.ending is not None:
            return self._finish()
        self.stage = AgentStage.RESTING
        return self.wake(self._now_ms)

    def _finish(self) -> list[Outgoing]:
        self.stage = AgentStage.FINISHED
        return []

    def _is_last(self, source: ShardId) -> bool:
        """Whether the answer of `source` was the last one that this stage waits for."""
        self._awaited.discard(source)
        return not self._awaited

    # --- messages

    def _await(self, stage: AgentStage, shards: set[ShardId]) -> list[Outgoing]:
        self.stage, self._awaited = stage, shards
        return self._say()

    def _say(self) -> list[Outgoing]:
        """Send this stage's message to the shards that haven't answered."""
        self.said_ms = self._now_ms
        return [(shard, self._message(shard)) for shard in sorted(self._awaited)]

    def _message(self, shard: ShardId) -> lanes.LaneItem:
        ticket, attempt = self.ticket, self._attempt
        if self.stage is AgentStage.LOCKING:
            return lanes.TryLock(ticket, attempt, self._locks[shard])
        if self.stage is AgentStage.PREPARING:
            return lanes.Prepare(ticket, attempt)
        if self.stage is AgentStage.EXECUTING:
            return self._execution()
        if self.stage is AgentStage.COMMITTING and self._executed is not None:
            return self._commit(shard, self._executed)
        return lanes.Rollback(ticket, attempt)

    def _commit(self, shard: ShardId, executed: lanes.TicketExecuted) -> lanes.CommitTicket:
        """Give a shard everything back that it has lent.

        Members that have only read there count, too: whoever changes the same entries later must come after them.
        """
        lent_there = {need.recipient for need in self._locks[shard]}

        def of_shard(returned: Iterable[EntryCopy]) -> tuple[EntryCopy, ...]:
            return tuple([copy for copy in returned if copy.recipient in lent_there])

        by_members = [
            replace(each, returned=of_shard(each.returned)) for each in executed.by_members
        ]
        return lanes.CommitTicket(
            self.ticket,
            self._attempt,
            executed.position,
            of_shard(executed.returned),
            tuple(by_members),
        )

    def _execution(self) -> lanes.Execute:
        transaction = self.transaction
        return lanes.Execute(
            self.ticket,
            self._attempt,
            self._position,
            transaction.raw,
            transaction.sender,
            transaction.frame_key,
            tuple([need for needs in self._locks.values() for need in needs]),
            tuple([self._borrowed[recipient] for recipient in sorted(self._borrowed)]),
            self.abandoned_gas,
            transaction.expected,
        )

    def _placed(self, needs: Iterable[Need]) -> tuple[Need, ...]:
        """Needs with the latest word about their places, in order."""
        places = self._places
        return tuple(sorted([replace(need, shard_key=places[need.recipient]) for need in needs]))

    def _locks_needed(self) -> dict[ShardId, lanes.Needs]:
        """What to lock, by shard. Nothing is locked in the shard of execution."""
        found: dict[ShardId, list[Need]] = {}
        needs = dict(self._needs)
        for need in self._for_others:
            _add(needs, need)
        for recipient in {need.recipient for need in needs.values()}:
            # A copy always has the account itself, so that is locked, too.
            _add(needs, Need(recipient, self._places[recipient]))
        for need in self._placed(needs.values()):
            shard = self._shard_of(need.shard_key)
            if shard != self.transaction.destination:
                found.setdefault(shard, []).append(need)
        return {shard: tuple(found[shard]) for shard in sorted(found)}


def _add(known: dict[bytes, Need], need: Need) -> None:
    """Add a need to others. Each keeps its strongest lock."""
    before = known.get(need.key)
    lock_type = need.lock_type if before is None else max(need.lock_type, before.lock_type)
    known[need.key] = replace(need, lock_type=lock_type)


_Transition = Callable[[Agent, ShardId, Any], list[Outgoing]]

TRANSITIONS: Final[Mapping[tuple[AgentStage, type], _Transition]] = {
    (AgentStage.LOCKING, lanes.Locked): Agent._locked,
    (AgentStage.LOCKING, lanes.Wounded): Agent._wounded,
    (AgentStage.PREPARING, lanes.Prepared): Agent._prepared,
    (AgentStage.PREPARING, lanes.Wounded): Agent._wounded,
    (AgentStage.EXECUTING, lanes.TicketExecuted): Agent._executed_there,
    (AgentStage.EXECUTING, lanes.MissingKeys): Agent._need_more,
    (AgentStage.EXECUTING, lanes.JoinedGroup): Agent._join,
    (AgentStage.EXECUTING, lanes.Retry): Agent._give_way,
    (AgentStage.EXECUTING, lanes.TicketRefused): Agent._refused,
    (AgentStage.EXECUTING, lanes.Reroute): Agent._rerouted,
    (AgentStage.COMMITTING, lanes.TicketCommitted): Agent._committed,
    (AgentStage.ROLLING_BACK, lanes.RolledBack): Agent._rolled_back,
}
"""What each answer does in the stage that waits for it. In all other stages it is late, and ignored."""

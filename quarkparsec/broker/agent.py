"""Two-phase commit, the coordinator's side: an agent locks in other shards what a batch of transactions needs, and
commits there. The batch is identified by its *ticket*, a number that is also its age in wound-wait.

    FINISHED ──> LOCKING ──> PREPARING ──> EXECUTING ──> COMMITTING ──> FINISHED
        ^          ^ │          │             │
        │          │ └ wounded ─┴─────────────┴─ nothing was executed
        └──────────┴── ROLLING_BACK <─────────┘

- *Locking*: the agent asks for the locks. Each shard answers with copies once it has granted them.
- *Preparing*: from here on, the locks can't be taken away. Every shard reports the position that it has reached.
- *Executing*: the agent's own shard is the last participant. It runs the batch, and so decides.
- *Fetching*: a ticket that has locked whole shards interrupts its execution to ask for copies, any number of times.
- *Committing*: the other shards get back what they lent, and release their locks.

Until a ticket is committed, it can begin any number of *attempts*, each with locks of its own. A shard that learns of
a new attempt gives up the locks of the older one by itself, so only shards that aren't needed any more are told.
Answers to earlier attempts are ignored, and messages without an answer are repeated.

Source: PArSEC's agent. That the last participant decides, and for many transactions, is our addition.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from enum import Enum, auto
from typing import Any, ClassVar, Final

from quarkparsec.types import ShardId
from quarkparsec.wire import lanes
from quarkparsec.wire.borrowing import EntryCopy, Page
from quarkparsec.wire.lanes import CallWrites, Needs, Outgoing


class AgentStage(Enum):
    """The phase of two-phase commit that an agent's ticket is in."""

    LOCKING = auto()
    PREPARING = auto()
    EXECUTING = auto()
    FETCHING = auto()
    COMMITTING = auto()
    ROLLING_BACK = auto()
    FINISHED = auto()
    """The ticket holds no locks."""


Transitions = Mapping[tuple[AgentStage, type], Callable[[Any, ShardId, Any], list[Outgoing]]]
"""What each answer does in the stage that waits for it. In all other stages it is late, and ignored."""


class Agent:
    """The coordinator of two-phase commit for one ticket, that is, one batch of cross-shard transactions."""

    def __init__(self, ticket: int) -> None:
        self.ticket: Final = ticket
        self.attempt = 0
        """The current attempt's number. It only grows, and answers with another number are ignored."""
        self.stage = AgentStage.FINISHED
        self.locks: Mapping[ShardId, Needs] = {}
        """The locks of this attempt, by shard."""
        self.copies: dict[ShardId, tuple[EntryCopy, ...]] = {}
        """Copies of the locked entries, or the result of the last fetch, by lender."""
        self.position = 0
        """The maximum of the serial positions that the prepared shards have reported in this attempt."""
        self.wounds = 0
        """How often the ticket was wounded, over all attempts."""
        self.deadline_ms: int | None = None
        """When the agent releases its locks unless the ticket is decided."""
        self.asked_ms = 0
        """When the messages that this stage waits for were first sent."""
        self.sent_ms = 0
        """When the last message that needs an answer was sent."""
        self._next_locks: Mapping[ShardId, Needs] | None = None
        """The locks of the next attempt; None if there will be none."""
        self._awaited: dict[ShardId, lanes.LaneItem] = {}
        """The unanswered request to each shard. Invariant: empty ⇔ stage ∈ {EXECUTING, FINISHED}, unless a fetch
        names no shard."""
        self._fetches = 0
        """The number of the latest fetch. Answers to earlier fetches are ignored."""
        self._now_ms = 0

    # --- orders

    def lock(self, now_ms: int, locks: Mapping[ShardId, Needs]) -> list[Outgoing]:
        """Begin a new attempt to acquire `locks`, which replace those that the ticket holds. Returns the messages to
        send.

        Shards that are no longer needed are rolled back first. The others release the old locks when the new attempt
        reaches them.
        """
        self._now_ms, self._next_locks = now_ms, locks
        return self._roll_back(self.locks.keys() - locks.keys())

    def fetch(
        self, now_ms: int, needs: Mapping[ShardId, Needs], pages: Mapping[ShardId, Page]
    ) -> list[Outgoing]:
        """Request copies of the state in `needs` and `pages`, in mid-execution, from shards that this ticket has
        locked whole."""
        self._now_ms, self.copies = now_ms, {}
        self._fetches += 1
        asked = {
            shard: lanes.Fetch(
                self.ticket, self.attempt, self._fetches, needs.get(shard, ()), pages.get(shard)
            )
            for shard in (*needs, *pages)
        }
        return self._await(AgentStage.FETCHING, asked)

    def release(self, now_ms: int) -> list[Outgoing]:
        """Release all locks without writing anything, and end the ticket."""
        self._now_ms, self._next_locks = now_ms, None
        return self._roll_back(self.locks)

    def commit(
        self, now_ms: int, position: int, writes: Mapping[ShardId, Sequence[CallWrites]]
    ) -> list[Outgoing]:
        """Send each locked shard a commit with its `writes`, which also releases the locks. Returns the messages.

        `position` is the place of the batch's last transaction in the order of all cross-shard transactions.
        """
        self._now_ms, self._next_locks = now_ms, None
        # A later writer of what the batch has only read must be ordered after it, so every shard gets `position`.
        last = CallWrites(position, self.ticket, ())
        commits = {
            shard: lanes.CommitTicket(
                self.ticket, self.attempt, position, (), (*writes[shard], last)
            )
            for shard in self.locks
        }
        return self._await(AgentStage.COMMITTING, commits) if commits else self._finish()

    @property
    def release_ms(self) -> int | None:
        """When the ticket must release its locks, if it has a deadline and is still undecided."""
        return self.deadline_ms if self.is_undecided else None

    @property
    def is_undecided(self) -> bool:
        """Whether the agent is still asking for locks."""
        return self.stage in (AgentStage.LOCKING, AgentStage.PREPARING)

    @property
    def awaits_answers(self) -> bool:
        return bool(self._awaited)

    def awaits(self, shard_id: ShardId) -> bool:
        """Return whether a shard still has to answer in this stage."""
        return shard_id in self._awaited

    def repeat(self, now_ms: int) -> list[Outgoing]:
        """Return the unanswered requests, to be sent again."""
        self.sent_ms = now_ms
        return sorted(self._awaited.items())

    def receive(self, now_ms: int, source: ShardId, item: Any) -> list[Outgoing]:
        """Handle `item`, an answer of the shard `source`, and return the messages to send.

        A late answer is ignored.
        """
        self._now_ms = now_ms
        transition = self.transitions.get((self.stage, type(item)))
        if transition is None or item.attempt != self.attempt:
            return []
        return transition(self, source, item)

    # --- an attempt

    def _begin_attempt(self, locks: Mapping[ShardId, Needs]) -> list[Outgoing]:
        """Start a new attempt, and return its requests for `locks`. Without locks, the batch may execute at once."""
        self.attempt += 1
        self.locks, self.copies, self.position = locks, {}, 0
        if not locks:
            return self._execute()
        asked = {shard: lanes.TryLock(self.ticket, self.attempt, locks[shard]) for shard in locks}
        outgoing = self._await(AgentStage.LOCKING, asked)
        if len(locks) == 1:
            # The ticket waits for no other shard, so it may be prepared with its locks. That saves a round trip.
            outgoing += [(shard, lanes.Prepare(self.ticket, self.attempt)) for shard in locks]
        return outgoing

    def _locked(self, source: ShardId, item: lanes.Locked) -> list[Outgoing]:
        """Store the state that `source` sent with its locks.

        Once all shards have granted theirs, ask them to prepare.
        """
        self.copies[source] = item.copies
        if not self._record_answer(source):
            return []
        prepare = lanes.Prepare(self.ticket, self.attempt)
        return self._await(AgentStage.PREPARING, dict.fromkeys(self.locks, prepare))

    def _prepared(self, source: ShardId, item: lanes.Prepared) -> list[Outgoing]:
        """Note the position of `source` in the transaction order. Once all are prepared, the batch may execute."""
        self.position = max(self.position, item.position)
        return self._execute() if self._record_answer(source) else []

    def _fetched(self, source: ShardId, item: lanes.Fetched) -> list[Outgoing]:
        if item.number != self._fetches:
            return []
        self.copies[source] = item.copies
        return self._execute() if self._record_answer(source) else []

    def _execute(self) -> list[Outgoing]:
        return self._await(AgentStage.EXECUTING, {})

    def _wounded(self, _: ShardId, __: lanes.Wounded) -> list[Outgoing]:
        """Roll back in all shards and try again, because an older ticket has taken some of the locks."""
        self.wounds += 1
        return self._roll_back(self.locks)

    def _roll_back(self, shards: Iterable[ShardId]) -> list[Outgoing]:
        """Release the locks in these shards; then begin the next attempt, or finish."""
        rollbacks = dict.fromkeys(shards, lanes.Rollback(self.ticket, self.attempt))
        return (
            self._await(AgentStage.ROLLING_BACK, rollbacks)
            if rollbacks
            else self._begin_next_or_finish()
        )

    def _acknowledged(self, source: ShardId, _: object) -> list[Outgoing]:
        return self._begin_next_or_finish() if self._record_answer(source) else []

    def _begin_next_or_finish(self) -> list[Outgoing]:
        return (
            self._finish() if self._next_locks is None else self._begin_attempt(self._next_locks)
        )

    def _finish(self) -> list[Outgoing]:
        self.locks, self.copies = {}, {}
        return self._await(AgentStage.FINISHED, {})

    def _await(
        self, stage: AgentStage, outgoing: Mapping[ShardId, lanes.LaneItem]
    ) -> list[Outgoing]:
        """Enter `stage`, and return the requests whose answers end it."""
        self.stage, self._awaited, self.asked_ms = stage, dict(outgoing), self._now_ms
        return self.repeat(self._now_ms)

    def _record_answer(self, source: ShardId) -> bool:
        """Mark `source` as answered, and return whether all shards have answered in this stage."""
        self._awaited.pop(source, None)
        return not self._awaited

    transitions: ClassVar[Transitions] = {
        (AgentStage.LOCKING, lanes.Locked): _locked,
        (AgentStage.LOCKING, lanes.Wounded): _wounded,
        (AgentStage.PREPARING, lanes.Prepared): _prepared,
        (AgentStage.PREPARING, lanes.Wounded): _wounded,
        (AgentStage.FETCHING, lanes.Fetched): _fetched,
        (AgentStage.COMMITTING, lanes.TicketCommitted): _acknowledged,
        (AgentStage.ROLLING_BACK, lanes.RolledBack): _acknowledged,
    }

"""Two-phase locking with wound-wait: which tickets hold a shard's keys (`wire.borrowing`), and which wait.

The table in `ticket_states` says what a command does to its ticket. This module does what follows for the locks:

1. Readers share a key; a writer has it alone. A reader that is alone can become a writer in place.
2. Tickets wait for a key in the order of their numbers; smaller is older. Only the head of the queue is admitted:
   readers that are next to each other there are admitted together, and none overtakes a waiting writer.
3. *Wound-wait*: a ticket that asks for a lock wounds every younger holder in its way that isn't prepared, and waits
   for older and for prepared ones. A wounded ticket loses all its locks and places in this shard at once, and is
   told.
4. The locks of a batch are requested at once and answered once.
5. A prepared ticket learns how far the lane's serial order has come here, because it is executed after that.

So a ticket waits only for an older ticket or a prepared one, and prepared tickets wait for nothing. The waits can't
form a cycle, not even over several shards.

**The decider** is a ticket that is prepared elsewhere and executes here, on the spot, without taking a lock. It asks
`judge` whether everything that it accessed is free. It can't be wounded, so it never waits for a ticket that isn't
prepared: it wounds the younger ones and gives way to the older ones (RETRY, with the same ticket). It waits for
prepared tickets if they are younger, and asks again at every change of holder. Unprepared → older or prepared,
prepared → younger prepared: still no cycle. Tickets that only wait in a queue are not in the way, because the
decision takes no time.

Sources: PArSEC's runtime locking shard (wound-wait); `judge` is our addition.
"""

from bisect import bisect_left, insort
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Final

from msgspec import Struct

from quarkparsec.broker.ticket_states import (
    TRANSITIONS,
    CommandRefused,
    Granted,
    Reason,
    Reply,
    Response,
    TicketState,
    Transition,
)
from quarkparsec.errors import invariant
from quarkparsec.types import LockType
from quarkparsec.wire.lanes import (
    CommitTicket,
    Needs,
    Prepared,
    RolledBack,
    TicketCommand,
    TicketCommitted,
    TryLock,
    Wounded,
)


class Verdict(Enum):
    """What a decider should do."""

    PROCEED = auto()
    """Commit now: nothing that was accessed is held by another ticket."""
    WAIT = auto()
    """Ask again when a key that was accessed has changed its holder."""
    RETRY = auto()
    """Roll back, and try again with the same ticket."""


@dataclass(slots=True)
class _Request:
    """A TryLock that hasn't been answered yet."""

    needs: Needs
    missing: int
    """How many of its keys aren't held yet."""


@dataclass(slots=True)
class _QueueEntry:
    """A ticket in the queue of a key."""

    lock_type: LockType
    requests: list[_Request]


@dataclass(slots=True)
class _Ticket:
    """What is known of a ticket, in its latest attempt."""

    number: int
    attempt: int
    state: TicketState = TicketState.ABSENT
    held: dict[bytes, LockType] = field(default_factory=dict)
    """The granted locks. Invariant: held[key] = table._locks[key].holders[number], and empty unless BEGUN or
    PREPARED."""
    places: dict[bytes, _QueueEntry] = field(default_factory=dict)
    """The queues that the ticket waits in. Invariant: key ∈ places ⇔ number ∈ table._locks[key].queue."""
    requests: dict[Needs, _Request] = field(default_factory=dict)
    """The unanswered TryLocks. Invariant: empty if the ticket is PREPARED (rule 4)."""
    wound: Wounded | None = None
    """The reply that reported the wound, kept to answer repeated commands."""


class _Lock(Struct, gc=False):
    """A key that tickets hold or wait for. A writer is its only holder."""

    holders: dict[int, LockType]
    queue: list[int]
    """Tickets, the oldest first."""

    def admits(self, ticket: int, lock_type: LockType) -> bool:
        """Return whether `ticket` can be granted this lock as `lock_type` beside the present holders."""
        if lock_type is LockType.WRITE:
            return not self.holders or (len(self.holders) == 1 and ticket in self.holders)
        return len(self.holders) != 1 or LockType.WRITE not in self.holders.values()

    def conflicting(self, ticket: int, lock_type: LockType) -> Iterator[int]:
        """Return the holders that `ticket` can't share a lock of this type with."""
        for holder, held in self.holders.items():
            if holder != ticket and LockType.WRITE in (held, lock_type):
                yield holder


class LockTable:
    """The locks of one shard and lane. It takes commands, and replies to the tickets' agents."""

    def __init__(self) -> None:
        self.position = 0
        """The highest position of the lane's serial order that has been committed in this shard."""
        self._locks: Final[dict[bytes, _Lock]] = {}
        """Invariant between commands: key ∈ _locks ⇔ a ticket holds the key or waits for it."""
        self._tickets: Final[dict[int, _Ticket]] = {}
        """The latest attempt of each ticket. Ended tickets stay, so that late commands are recognized."""
        self._dirty_keys: Final[dict[bytes, None]] = {}
        """Keys whose queue may advance, in order and without repetition."""
        self._replies: list[Reply] = []

    # --- commands and queries

    def apply(self, command: TicketCommand) -> tuple[Reply, ...]:
        """Apply a ticket's lock, prepare, commit or rollback `command`, and return the replies to all affected
        tickets.

        Any command may come at any time. One of an earlier attempt is ignored, and one of a later attempt first ends
        the current one.
        """
        ticket = self._tickets.get(command.ticket)
        if ticket is None:
            ticket = _Ticket(command.ticket, command.attempt)
        if command.attempt == ticket.attempt:
            self._follow(ticket, command)
        elif command.attempt > ticket.attempt:
            self._supersede(ticket, command, command.attempt)
        return self._take_replies()

    def foresee(self, ticket: int, accessed: Mapping[bytes, LockType]) -> Verdict:
        """Return whether `ticket` could commit a local run that has `accessed` these keys now, without changing
        anything.

        It must RETRY if an older ticket holds a conflicting lock, and WAIT if a younger prepared one does. Otherwise
        it may PROCEED, because `judge` would wound the other holders.
        """
        if not self._locks:
            return Verdict.PROCEED
        in_the_way = [holder for holder, _ in self._conflicting_holders(ticket, accessed)]
        if any(holder.number < ticket for holder in in_the_way):
            return Verdict.RETRY
        if any(holder.state is TicketState.PREPARED for holder in in_the_way):
            return Verdict.WAIT
        return Verdict.PROCEED

    def judge(
        self, ticket: int, accessed: Mapping[bytes, LockType]
    ) -> tuple[Verdict, tuple[Reply, ...]]:
        """Decide whether `ticket` may commit a local run that has `accessed` these keys without locking them.

        Returns the verdict of `foresee`, and the replies to send. Only PROCEED changes the table: it wounds the
        conflicting holders, which lose their locks.
        """
        verdict = self.foresee(ticket, accessed)
        if verdict is not Verdict.PROCEED:
            return verdict, ()
        for holder, key in list(self._conflicting_holders(ticket, accessed)):
            self._wound(holder, ticket, key)
        return verdict, self._take_replies()

    def skip_to(self, position: int) -> None:
        """Advance this shard's place in the cross-shard transaction order to at least `position`."""
        self.position = max(self.position, position)

    def use_position(self) -> None:
        """Advance this shard's place in the cross-shard transaction order by one transaction that it has executed."""
        self.position += 1

    def holders(self, key: bytes) -> Mapping[int, LockType]:
        """Return the tickets that hold a key, and the types of their locks."""
        lock = self._locks.get(key)
        return {} if lock is None else dict(lock.holders)

    def waiters(self, key: bytes) -> Mapping[int, LockType]:
        """Return the tickets that wait for a key, the oldest first, and the types of lock that they want."""
        lock = self._locks.get(key)
        queue = [] if lock is None else lock.queue
        return {number: self._tickets[number].places[key].lock_type for number in queue}

    @property
    def is_empty(self) -> bool:
        """Whether no ticket holds a key or waits for one."""
        return not self._locks

    def is_free(self, key: bytes) -> bool:
        """Return whether no ticket holds a key or waits for it."""
        return key not in self._locks

    def tickets(self) -> Mapping[int, TicketState]:
        """Return all tickets that are known here."""
        return {number: ticket.state for number, ticket in self._tickets.items()}

    # --- tickets

    def _supersede(self, ticket: _Ticket, command: TicketCommand, attempt: int) -> None:
        """End the ticket's current attempt, and apply `command` to the newer `attempt`."""
        if ticket.state is TicketState.COMMITTED:
            self._replies.append(CommandRefused(ticket.number, attempt, Reason.COMMITTED))
            return
        self._move(ticket, TicketState.ABSENT)
        self._follow(_Ticket(ticket.number, attempt), command)

    def _follow(self, ticket: _Ticket, command: TicketCommand) -> None:
        """Apply `command` to `ticket` as `TRANSITIONS` says: change its state, and reply or request the locks."""
        transition = TRANSITIONS[ticket.state][type(command)]
        if transition.unless and self._is_barred(ticket, command, transition):
            self._respond(ticket, transition.unless)
            return
        self._move(ticket, transition.to)
        if transition.answer is TicketCommitted and isinstance(command, CommitTicket):
            self.skip_to(command.last_position)
        if transition.answer is Granted and isinstance(command, TryLock):
            self._lock(ticket, command.needs)
        else:
            self._respond(ticket, transition.answer)

    def _is_barred(self, ticket: _Ticket, command: TicketCommand, transition: Transition) -> bool:
        """Return whether to refuse `command`: a Prepare while locks are awaited, or a prepared ticket's new lock."""
        if transition.unless is Reason.LOCK_QUEUED:
            return bool(ticket.places)
        if transition.unless is Reason.PREPARED and isinstance(command, TryLock):
            return bool(_not_held(ticket, command.needs))
        return False

    def _move(self, ticket: _Ticket, to: TicketState) -> None:
        """Put `ticket` in state `to`, and release its locks unless that state holds any."""
        if to is ticket.state:
            return
        if to not in (TicketState.BEGUN, TicketState.PREPARED):
            self._release(ticket)
        invariant(
            to is not TicketState.PREPARED or not ticket.requests,
            "lock rule 4: a ticket is prepared only once all its requests are answered",
        )
        ticket.state = to
        self._tickets[ticket.number] = ticket

    def _respond(self, ticket: _Ticket, answer: Response) -> None:
        number, attempt = ticket.number, ticket.attempt
        if isinstance(answer, Reason):
            self._replies.append(CommandRefused(number, attempt, answer))
        elif answer is Wounded and ticket.wound is not None:
            self._replies.append(ticket.wound)
        elif answer is Prepared:
            self._replies.append(Prepared(number, attempt, self.position))
        elif issubclass(answer, TicketCommitted | RolledBack):
            self._replies.append(answer(number, attempt))

    # --- locks

    def _lock(self, ticket: _Ticket, needs: Needs) -> None:
        """Request the locks in `needs`, and wound younger conflicting holders. Reply once the last lock is
        granted.
        """
        if needs in ticket.requests:
            return
        wanted = {}
        for key, lock_type in _not_held(ticket, needs).items():
            if key in self._locks:
                wanted[key] = lock_type
            else:  # nobody holds it or waits for it
                self._locks[key], ticket.held[key] = (
                    _Lock({ticket.number: lock_type}, []),
                    lock_type,
                )
        request = _Request(needs, len(wanted))
        if not wanted:
            self._replies.append(Granted(ticket.number, ticket.attempt, needs))
            return
        ticket.requests[needs] = request
        for key, lock_type in wanted.items():
            self._enqueue(ticket, key, lock_type, request)
        for holder, key in list(self._conflicting_holders(ticket.number, wanted)):
            if holder.number > ticket.number:
                self._wound(holder, ticket.number, key)

    def _enqueue(
        self, ticket: _Ticket, key: bytes, lock_type: LockType, request: _Request
    ) -> None:
        """Queue `ticket` for `key` by its age, or add `request` to its place there, with the stronger lock type."""
        self._dirty_keys[key] = None
        place = ticket.places.get(key)
        if place is None:
            ticket.places[key] = _QueueEntry(lock_type, [request])
            insort(self._locks[key].queue, ticket.number)
        else:
            place.lock_type = max(place.lock_type, lock_type)
            place.requests.append(request)

    def _wound(self, victim: _Ticket, by: int, key: bytes) -> None:
        """Release all locks of `victim` in favour of ticket `by`, unless it is prepared or already wounded."""
        if victim.state is TicketState.BEGUN:
            invariant(by < victim.number, "lock rule 3: only an older ticket wounds")
            victim.wound = Wounded(victim.number, victim.attempt, by, key)
            self._move(victim, TicketState.WOUNDED)
            self._replies.append(victim.wound)

    def _release(self, ticket: _Ticket) -> None:
        """Release all locks, and leave all queues."""
        for key in ticket.held:
            lock = self._locks[key]
            del lock.holders[ticket.number]
            if lock.queue or key in self._dirty_keys:
                self._dirty_keys[key] = None
            elif not lock.holders:
                del self._locks[key]
        for key in ticket.places:
            queue = self._locks[key].queue
            del queue[bisect_left(queue, ticket.number)]
            self._dirty_keys[key] = None
        ticket.held.clear()
        ticket.places.clear()
        ticket.requests.clear()

    def _conflicting_holders(
        self, ticket: int, keys: Mapping[bytes, LockType]
    ) -> Iterator[tuple[_Ticket, bytes]]:
        """Yield (holder, key) for each lock of another ticket that conflicts with `ticket` accessing `keys`."""
        for key, lock_type in keys.items():
            if key in self._locks:
                for holder in self._locks[key].conflicting(ticket, lock_type):
                    yield self._tickets[holder], key

    def _advance_queue(self, key: bytes) -> None:
        """Admit the head of the queue as long as possible, and forget a key that no ticket wants."""
        lock = self._locks[key]
        while lock.queue:
            head = self._tickets[lock.queue[0]]
            if not lock.admits(head.number, head.places[key].lock_type):
                return
            del lock.queue[0]
            self._grant(lock, head, key)
        if not lock.holders:
            del self._locks[key]

    def _grant(self, lock: _Lock, ticket: _Ticket, key: bytes) -> None:
        """Give `ticket` the awaited `lock` on `key`, and answer each of its requests that this completes."""
        place = ticket.places.pop(key)
        invariant(
            next(lock.conflicting(ticket.number, place.lock_type), None) is None,
            "lock rule 1: a writer has its key alone",
        )
        invariant(
            not lock.queue or ticket.number < lock.queue[0],
            "lock rule 2: the oldest is admitted first",
        )
        lock.holders[ticket.number] = ticket.held[key] = place.lock_type
        for request in place.requests:
            request.missing -= 1
            if not request.missing:
                del ticket.requests[request.needs]
                self._replies.append(Granted(ticket.number, ticket.attempt, request.needs))

    def _take_replies(self) -> tuple[Reply, ...]:
        """Advance the queues after all wounds, then return all replies."""
        for key in self._dirty_keys:
            self._advance_queue(key)
        self._dirty_keys.clear()
        taken, self._replies = self._replies, []
        return tuple(taken)


def _not_held(ticket: _Ticket, needs: Needs) -> dict[bytes, LockType]:
    """Return the locks in `needs` that `ticket` lacks or holds too weakly, each with the strongest type requested."""
    wanted: dict[bytes, LockType] = {}
    for need in needs:
        if ticket.held.get(need.key, -1) < need.lock_type:
            wanted[need.key] = max(need.lock_type, wanted.get(need.key, need.lock_type))
    return wanted

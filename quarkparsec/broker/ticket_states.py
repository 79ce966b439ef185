"""The states of a ticket in one shard, and what each command does to it: the table behind the locks.

A ticket's agent sends commands, and the shard's lock table replies. A ticket keeps its number when it tries again;
each try is an *attempt*. TRANSITIONS says what a command of the current attempt does. Each entry is the reply, and
the new state if it changes. Refusals are in lower case:

                 TryLock          Prepare              CommitTicket                 Rollback
    absent       Granted → begun  unknown_ticket       unknown_ticket               RolledBack → rolled_back
    begun        Granted          Prepared → prepared  not_prepared                 RolledBack → rolled_back
                                  or lock_queued
    wounded      Wounded          Wounded              not_prepared                 RolledBack → rolled_back
    prepared     Granted          Prepared             TicketCommitted → committed  RolledBack → rolled_back
                 or prepared
    committed    committed        committed            TicketCommitted              committed
    rolled_back  unknown_ticket   unknown_ticket       unknown_ticket               RolledBack

- Every state takes every command, so agents may repeat messages, and messages may be late or out of order.
- A command of an older attempt is ignored: that attempt is over, whatever it wanted.
- A newer attempt means that the agent has given up the older one, which therefore releases everything, even if it was
  prepared. Then the row *absent* applies. Only *committed* stays: the command is refused.
- `Granted` comes when all locks of the command are held, at once or later. The agent receives it as `Locked`, which
  also brings copies of what they cover. A prepared or wounded ticket gets no new locks, so a prepared ticket never
  waits. *or lock_queued*: while it waits for a lock. *or prepared*: unless it already holds what it asks for.
- Only *begun* and *prepared* tickets hold locks. Leaving these states releases all of them.
- *rolled_back* remembers the attempt, so that a late TryLock can't take locks that are never released.
- *committed* can't be rolled back: it may be the only evidence of the decision.
- Rollback of an unknown ticket is no error, because it may be a repetition.

Source: PArSEC's runtime locking shard, with the commands made repeatable.
"""

from collections.abc import Mapping
from enum import Enum, auto
from typing import Final, NamedTuple

from quarkparsec.wire.lanes import (
    CommitTicket,
    Needs,
    Prepare,
    Prepared,
    Rollback,
    RolledBack,
    TicketCommand,
    TicketCommitted,
    TryLock,
    Wounded,
)


class TicketState(Enum):
    """The state of a ticket in one shard."""

    ABSENT = auto()
    BEGUN = auto()
    """Holds locks, waits for locks, or both."""
    WOUNDED = auto()
    """An older ticket took its locks."""
    PREPARED = auto()
    """Holds its locks until the decision; can't be wounded."""
    COMMITTED = auto()
    ROLLED_BACK = auto()


class Reason(Enum):
    """Why a command is refused; PArSEC's names."""

    UNKNOWN_TICKET = auto()
    LOCK_QUEUED = auto()
    NOT_PREPARED = auto()
    PREPARED = auto()
    COMMITTED = auto()


class Granted(NamedTuple):
    """The ticket holds all locks of one TryLock. The agent receives it as `Locked`."""

    ticket: int
    attempt: int
    needs: Needs


class CommandRefused(NamedTuple):
    """The command doesn't fit the ticket's state, and changed nothing."""

    ticket: int
    attempt: int
    reason: Reason


Reply = Granted | Wounded | Prepared | TicketCommitted | RolledBack | CommandRefused

Response = type[Granted | Wounded | Prepared | TicketCommitted | RolledBack] | Reason


class Transition(NamedTuple):
    """One entry of the table."""

    to: TicketState
    answer: Response
    unless: Reason | None = None
    """If the condition that this reason names is met, the command is refused with it, and the state stays."""


_ABSENT: Final = TicketState.ABSENT
_BEGUN: Final = TicketState.BEGUN
_WOUNDED: Final = TicketState.WOUNDED
_PREPARED: Final = TicketState.PREPARED
_COMMITTED: Final = TicketState.COMMITTED
_ROLLED_BACK: Final = TicketState.ROLLED_BACK

TRANSITIONS: Final[Mapping[TicketState, Mapping[type[TicketCommand], Transition]]] = {
    _ABSENT: {
        TryLock: Transition(_BEGUN, Granted),
        Prepare: Transition(_ABSENT, Reason.UNKNOWN_TICKET),
        CommitTicket: Transition(_ABSENT, Reason.UNKNOWN_TICKET),
        Rollback: Transition(_ROLLED_BACK, RolledBack),
    },
    _BEGUN: {
        TryLock: Transition(_BEGUN, Granted),
        Prepare: Transition(_PREPARED, Prepared, unless=Reason.LOCK_QUEUED),
        CommitTicket: Transition(_BEGUN, Reason.NOT_PREPARED),
        Rollback: Transition(_ROLLED_BACK, RolledBack),
    },
    _WOUNDED: {
        TryLock: Transition(_WOUNDED, Wounded),
        Prepare: Transition(_WOUNDED, Wounded),
        CommitTicket: Transition(_WOUNDED, Reason.NOT_PREPARED),
        Rollback: Transition(_ROLLED_BACK, RolledBack),
    },
    _PREPARED: {
        TryLock: Transition(_PREPARED, Granted, unless=Reason.PREPARED),
        Prepare: Transition(_PREPARED, Prepared),
        CommitTicket: Transition(_COMMITTED, TicketCommitted),
        Rollback: Transition(_ROLLED_BACK, RolledBack),
    },
    _COMMITTED: {
        TryLock: Transition(_COMMITTED, Reason.COMMITTED),
        Prepare: Transition(_COMMITTED, Reason.COMMITTED),
        CommitTicket: Transition(_COMMITTED, TicketCommitted),
        Rollback: Transition(_COMMITTED, Reason.COMMITTED),
    },
    _ROLLED_BACK: {
        TryLock: Transition(_ROLLED_BACK, Reason.UNKNOWN_TICKET),
        Prepare: Transition(_ROLLED_BACK, Reason.UNKNOWN_TICKET),
        CommitTicket: Transition(_ROLLED_BACK, Reason.UNKNOWN_TICKET),
        Rollback: Transition(_ROLLED_BACK, RolledBack),
    },
}

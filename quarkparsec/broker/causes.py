"""Why a run didn't count, and why a call took a ticket. Slaves report both as metrics."""

from enum import Enum, auto


class Rerun(Enum):
    """Why a run of a transaction didn't get into the block."""

    GUESS = auto()
    """In a leg of sums, the run has used a guessed word, which was wrong."""
    SUMS = auto()
    """In a leg of sums, earlier calls have left other words than they had promised."""
    BATCH = auto()
    """A leg of sums has run the call ahead, in a batch, and then had no use for that run."""
    LEFT = auto()
    """The call has left its leg of sums."""
    MISS = auto()
    """Outside the sums, the run has lacked something of another shard, or has needed another label or shard key."""
    SCOUT = auto()
    """The run has only sought the addresses at which a factory creates contracts."""
    LOCK = auto()
    """Another ticket held something that the run has used."""


class TicketCause(Enum):
    """Why a transaction took a ticket, and didn't run by sums."""

    FEW_CALLS = auto()
    """The epoch had no sums."""
    BARRED = auto()
    """Sums can't express what the call does, or what its function usually does."""
    RANKED = auto()
    """The transaction has kept missing or waiting in earlier epochs."""
    UNSETTLED = auto()
    """In its leg, the call kept finding new keys or other amounts."""
    RETURNED = auto()
    """The call's leg had no time for it or didn't agree, or the call belonged with those of another leg."""

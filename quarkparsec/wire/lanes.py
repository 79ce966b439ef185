"""The messages between shards within an epoch, in lanes 2 and 3.

    agent (in the sender's shard)                   participant (where entries are locked or code runs)
      │ ── TryLock ──────────────────────────────────> │
      │ <───────────────────────── Locked | Wounded ── │
      │ ── Prepare ──────────────────────────────────> │
      │ <─────────────────────── Prepared | Wounded ── │
      │ ── Execute ──────────────────────────────────> │   only to the last participant, which decides
      │ <── TicketExecuted | TicketRefused | Retry ─── │
      │     | MissingKeys | JoinedGroup | Reroute      │
      │ ── CommitTicket | Rollback ──────────────────> │
      │ <───────────── TicketCommitted | RolledBack ── │

    source of credits                               destination
      │ ── Credits ──────────────────────────────────> │
      │ <──────────────────────────── CreditsResponse ── │

A `LaneMessages` collects everything that one shard sends another at a time. Messages may be lost, repeated and
reordered. A sender without an answer repeats the message. Repetitions are harmless: lane 2 recognizes them by ticket
and attempt, lane 3 by the version of the plan. No message outlives its round.

`borrowing` has what travels with a lock: the keys, and copies of the entries. Amounts of wei are encoded as in
`epoch`.
"""

from __future__ import annotations

from msgspec import Struct

from quarkparsec.types import ShardId
from quarkparsec.wire.amounts import AmountField
from quarkparsec.wire.borrowing import (
    EntryCopy,
    KeyField,
    Need,
    RecipientField,
    RowCredit,
    ShardKeyField,
)
from quarkparsec.wire.epoch import CountField, Round

Needs = tuple[Need, ...]


class TryLock(Struct, frozen=True, tag=True, array_like=True):
    """Take all these locks, waiting for them if necessary, and return copies of what they cover."""

    ticket: CountField
    attempt: CountField
    needs: Needs


class Locked(Struct, frozen=True, tag=True, array_like=True):
    """The ticket holds all its locks here."""

    ticket: CountField
    attempt: CountField
    copies: tuple[EntryCopy, ...]


class Wounded(Struct, frozen=True, tag=True, array_like=True):
    """Ticket `by` has taken the lock on `key`: this ticket has lost all locks here, and its TryLocks are void."""

    ticket: CountField
    attempt: CountField
    by: CountField
    key: KeyField


class Prepare(Struct, frozen=True, tag=True, array_like=True):
    """From now on, no other ticket may take these locks away."""

    ticket: CountField
    attempt: CountField


class Prepared(Struct, frozen=True, tag=True, array_like=True):
    """The locks are safe. `position`: the highest that has been committed here."""

    ticket: CountField
    attempt: CountField
    position: CountField


class Execute(Struct, frozen=True, tag=True, array_like=True):
    """Run the transaction here, and so decide the ticket."""

    ticket: CountField
    attempt: CountField
    position: CountField
    """The highest position that the prepared participants have committed."""
    raw: bytes
    sender: RecipientField
    frame_key: ShardKeyField
    needs: Needs
    """The locks that the ticket holds elsewhere."""
    borrowed: tuple[EntryCopy, ...]
    """What they cover."""
    abandoned_gas: CountField = 0
    """The gas that earlier runs of the transaction used (runners.trial)."""
    expected: Needs = ()
    """What the transaction will probably need, from earlier runs and dry runs."""


class MemberWrites(Struct, frozen=True, array_like=True):
    """What another transaction has changed that ran with the same loan, and its place in the lane's serial order."""

    position: CountField
    ticket: CountField
    returned: tuple[EntryCopy, ...]


class TicketExecuted(Struct, frozen=True, tag=True, array_like=True):
    """The transaction is committed here, at `position` in the lane's serial order."""

    ticket: CountField
    attempt: CountField
    position: CountField
    returned: tuple[EntryCopy, ...]
    """The borrowed entries that it has changed."""
    by_members: tuple[MemberWrites, ...] = ()
    """What others of its group have changed afterwards (shard.lanes.groups)."""


class MissingKeys(Struct, frozen=True, tag=True, array_like=True):
    """The transaction needs these, too: lock them where they live, then send Execute again."""

    ticket: CountField
    attempt: CountField
    needs: Needs
    abandoned_gas: CountField = 0
    """Includes this run."""
    for_others: Needs = ()
    """What the rest of its group needs (shard.lanes.groups)."""


class JoinedGroup(Struct, frozen=True, tag=True, array_like=True):
    """The transaction waits for others that borrow the same entries. Its agent must release all locks."""

    ticket: CountField
    attempt: CountField


class Retry(Struct, frozen=True, tag=True, array_like=True):
    """An older ticket holds an entry: release all locks, and try again."""

    ticket: CountField
    attempt: CountField
    abandoned_gas: CountField = 0
    """Includes this run, if there was one."""


class TicketRefused(Struct, frozen=True, tag=True, array_like=True):
    """This block can't include the transaction. With a reason, it is invalid; without one, it can try again later."""

    ticket: CountField
    attempt: CountField
    reason: str
    abandoned_gas: CountField = 0
    is_stuck: bool = False
    """Whether it needs a shard that is away."""


class Reroute(Struct, frozen=True, tag=True, array_like=True):
    """The transaction's contract isn't here: it has the key `shard_key`."""

    ticket: CountField
    attempt: CountField
    shard_key: ShardKeyField


class CommitTicket(Struct, frozen=True, tag=True, array_like=True):
    """The ticket is decided: carry out this shard's part, and release its locks."""

    ticket: CountField
    attempt: CountField
    position: CountField
    returned: tuple[EntryCopy, ...]
    """The entries of this shard that the transaction has changed."""
    by_members: tuple[MemberWrites, ...] = ()
    """What others of its group have changed here afterwards."""

    @property
    def last_position(self) -> int:
        """The highest position of the lane's serial order that this commits."""
        return self.by_members[-1].position if self.by_members else self.position


class TicketCommitted(Struct, frozen=True, tag=True, array_like=True):
    """This shard has carried out its part, and has released the locks."""

    ticket: CountField
    attempt: CountField


class Rollback(Struct, frozen=True, tag=True, array_like=True):
    """The attempt is over: release its locks."""

    ticket: CountField
    attempt: CountField


class RolledBack(Struct, frozen=True, tag=True, array_like=True):
    """The ticket holds no locks here. This also answers open TryLocks."""

    ticket: CountField
    attempt: CountField


class SentCredit(Struct, frozen=True, array_like=True):
    """Money for an account. It is refused if the recipient is a contract."""

    recipient: RecipientField
    shard_key: ShardKeyField
    amount: AmountField


class Credits(Struct, frozen=True, tag=True, array_like=True):
    """All credits from one shard to another in this epoch. Replaces earlier versions."""

    version: CountField
    credits: tuple[SentCredit, ...]
    row_credits: tuple[RowCredit, ...] = ()
    """These are never refused."""


class RefusedCredit(Struct, frozen=True, array_like=True):
    """A credit that was refused: the recipient is a contract under `shard_key`."""

    index: CountField
    shard_key: ShardKeyField


class CreditsResponse(Struct, frozen=True, array_like=True, tag="CreditsAnswer"):
    """The destination accepts all credits of this version except these."""

    version: CountField
    refused: tuple[RefusedCredit, ...]


TicketCommand = TryLock | Prepare | CommitTicket | Rollback
"""The commands of an agent to a participant."""

LaneItem = (
    TicketCommand
    | Locked
    | Wounded
    | Prepared
    | Execute
    | TicketExecuted
    | TicketRefused
    | MissingKeys
    | JoinedGroup
    | Retry
    | Reroute
    | TicketCommitted
    | RolledBack
    | Credits
    | CreditsResponse
)

Outgoing = tuple[ShardId, LaneItem]
"""A message and its destination."""


class LaneMessages(Struct, frozen=True, tag=True):
    """Messages from shard `source` to shard `shard_id`, in order."""

    source: ShardId
    shard_id: ShardId
    round: Round
    lane: CountField
    items: tuple[LaneItem, ...]

"""The events that the shard's machine reacts to, and the effects that it asks for."""

from typing import NamedTuple

from quarkparsec.broker.broker import TicketCounts
from quarkparsec.chain.block import ShardBlock
from quarkparsec.chain.receipt import Receipt
from quarkparsec.primitives import effects as effect
from quarkparsec.primitives.effects import JobDone, Persisted, Tick
from quarkparsec.shard.candidate import Invalid
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.state.journal import Fault
from quarkparsec.types import Epoch, Hash32, ShardId
from quarkparsec.wire import epoch as wire
from quarkparsec.wire.epoch import Abort, Commit, Invite, Open, OpenLane, Preview, Seal, Welcome
from quarkparsec.wire.lanes import LaneMessages


class BlockCommitted(NamedTuple):
    """A block of this shard was committed. Receipts, subscriptions and caches can follow it."""

    block: ShardBlock
    receipts: tuple[Receipt, ...]
    invalid: tuple[Invalid, ...]
    """Transactions that the pool dropped because the block couldn't include them."""
    tickets: TicketCounts | None
    """What lane 2 has done. None if the block was replayed: only the process that built it knows."""


class RunsUndone(NamedTuple):
    """Internal errors have aborted runs of transactions. The runs were undone, and the block continues."""

    faults: tuple[Fault, ...]


class RoundFailed(NamedTuple):
    """An internal error has ended a round (an attempt at an epoch). Its work is discarded, and the shard rejoins."""

    error: Exception
    suspects: frozenset[Hash32]
    """The transactions that the round had tried."""


class SplitDatabase(NamedTuple):
    """The shard was split: make the database of its new half, a copy of its own in its present state.

    `splitting.child_batch` turns the copy into the new half's database. Until `DatabaseSplit` reports that the copy
    exists and is durable, the machine writes nothing and runs no job. If the new half exists already, leave it alone.
    """

    shard_id: ShardId
    """The id of the new half."""
    born: Epoch
    """The root block after which the new half's own blocks begin."""


class DatabaseSplit(NamedTuple):
    """The new half's database exists, and its shard is starting or running."""

    shard_id: ShardId
    """The id of the new half."""


class SplitPool(NamedTuple):
    """A split is over, and the pool has given up the transactions of the new half."""

    shard_id: ShardId
    """The id of the new half."""
    waiting: tuple[Pooled, ...]


Event = (
    Invite
    | Welcome
    | Open
    | OpenLane
    | LaneMessages
    | Seal
    | Commit
    | Abort
    | Preview
    | wire.ExcerptsRelayed
    | Persisted
    | JobDone
    | DatabaseSplit
    | Tick
)
Told = BlockCommitted | RunsUndone | RoundFailed | SplitDatabase | SplitPool
Effect = (
    effect.Send[wire.FromShard | LaneMessages] | effect.Persist | effect.Run | effect.WakeAt | Told
)

"""The steps of a history. A step is what one shard did at one position of the cluster's serial order."""

from typing import NamedTuple

from quarkparsec.chain.legs import Credit, TicketLeg
from quarkparsec.chain.transaction import Transaction
from quarkparsec.runners.outcome import Done
from quarkparsec.types import Epoch, Lane, ShardId, ShardKey
from quarkparsec.wire.borrowing import RowCredit
from tests.serializability.recording import Access


class Place(NamedTuple):
    """A fingerprint: a position in the cluster's serial order.

    In lane 2, `major` is the position and `minor` the ticket, so all legs of a ticket share one place. In the other
    lanes, nothing crosses shards, so the shards can come one after another: `major` is the shard, and `minor` counts.
    A transfer has two steps, the debit in lane 3 and the credit in lane 4. Between them, only debits read the
    recipient, and what they could pay before the credit they can also pay after it.
    """

    epoch: Epoch
    lane: Lane
    major: int
    minor: int


class Step(NamedTuple):
    """A leg that was executed again."""

    place: Place
    shard_id: ShardId
    access: Access
    transaction: Transaction | None = None
    """The transaction that was executed here, if any."""
    to_key: ShardKey | None = None
    """The key of all its frames."""
    done: Done | None = None
    leg: TicketLeg | None = None
    """The leg, in lane 2."""
    credit: Credit | RowCredit | None = None
    """The credit that was received, in lane 4."""

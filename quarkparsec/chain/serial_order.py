"""The serial order of all transactions. A transaction's position in it is its *fingerprint* (epoch, lane, n).

Blocks don't store fingerprints, because they follow from a block's structure:

    body   │ lane 1: 0 1 2 3 │ lane 2: leg, leg, …             │ lane 3: 0 1 2 │
    n        counts            counts from each leg's position   counts

In lanes 1 and 3, shards don't interact, so n counts within the shard. In lane 2, n is the position that the ticket's
participants agreed on. Two shards may execute different tickets at the same position, and then the lower ticket comes
first; but a shard uses each position only once. So a transaction is identified by its shard and its fingerprint
together.
"""

from bisect import bisect_right
from functools import cached_property
from itertools import accumulate
from typing import Final, NamedTuple

from quarkparsec.chain.legs import ExecutionLeg, Legs
from quarkparsec.types import Epoch, Fingerprint, Lane

LANES: Final = (Lane.IN_SHARD, Lane.TICKETS, Lane.TRANSFERS)
"""The lanes that execute transactions."""


class SerialPosition(NamedTuple):
    """A transaction's place in the serial order."""

    fingerprint: Fingerprint
    call: ExecutionLeg | None
    """The group of cross-shard calls in which the transaction ran; None outside lane 2."""


Turn = SerialPosition
"""An alias of `SerialPosition` from earlier releases. It has nothing to do with lock escalation."""


class _OrderFields(NamedTuple):
    epoch: Epoch
    transaction_count: int
    calls: tuple[ExecutionLeg, ...]
    """The execution legs, in the order of their positions."""
    transfer_count: int


class SerialOrder(_OrderFields):
    """The serial order of one shard's transactions in one epoch."""

    @cached_property
    def starts(self) -> list[int]:
        """The index in the block at which each group of cross-shard calls starts, and then that of the transfers."""
        sizes = [leg.size for leg in self.calls]
        return [
            *accumulate(sizes, initial=self.transaction_count - self.transfer_count - sum(sizes))
        ]

    def position(self, index: int) -> SerialPosition:
        """Return the place in the serial order of the transaction at `index` in the body."""
        starts = self.starts
        if index < starts[0]:
            return SerialPosition(Fingerprint(self.epoch, Lane.IN_SHARD, index), None)
        if index < starts[-1]:
            number = bisect_right(starts, index) - 1
            leg = self.calls[number]
            return SerialPosition(
                Fingerprint(self.epoch, Lane.TICKETS, leg.position + index - starts[number]), leg
            )
        return SerialPosition(Fingerprint(self.epoch, Lane.TRANSFERS, index - starts[-1]), None)

    turn = position
    """An alias of `position` from earlier releases."""

    def place(self, fingerprint: Fingerprint) -> int | None:
        """Return the index in the body of the transaction with `fingerprint`, or None if the block has none."""
        epoch, lane, n = fingerprint
        index = n
        if lane == Lane.TICKETS and (number := bisect_right(self.calls, n, key=_position)):
            index = self.starts[number - 1] + n - self.calls[number - 1].position
        elif lane == Lane.TRANSFERS:
            index = self.starts[-1] + n
        is_there = epoch == self.epoch and index < self.transaction_count
        return index if is_there and self.position(index).fingerprint == fingerprint else None


def serial_order(epoch: Epoch, transaction_count: int, legs: Legs) -> SerialOrder:
    """Return the serial order of a shard block with `transaction_count` transactions and these `legs`."""
    return SerialOrder(epoch, transaction_count, legs.calls, legs.transfer_count)


def _position(leg: ExecutionLeg) -> int:
    return leg.position

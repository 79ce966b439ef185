"""The order of all shards' transactions in one block of the cluster: the order of their execution.

    lane 1                 lane 2                      lane 3
    │ shard 0 │ shard 1 │  1 │ 0 │ 1 │ 1 │ 0 │         shard 0 │ shard 1 │
      by shard             by position, then ticket    by shard

In lanes 1 and 3, shards don't interact, so any order of the shards is a serial one. Lane 2 has the order of
the execution legs (`legs`), each with all its transactions. A shard's transactions keep the order that they have in
its own block.

Each shard describes its block by order metadata, its *outline*: the size of its lanes 1 and 3, and the place and the
size of each leg in lane 2. The outlines are in the root block. Whoever needs the order merges them, so the master
doesn't have to.

A block of data format 5 (`rules`) has no outlines. It lists all transactions of one shard after the other.
"""

import struct
from bisect import bisect_right
from collections.abc import Iterator, Mapping, Sequence
from operator import attrgetter
from typing import Final, NamedTuple

from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.serial_order import SerialOrder
from quarkparsec.errors import InvalidInput
from quarkparsec.types import Lane, ShardId

_STRETCH: Final = struct.Struct(">BIQIIQ")
"""One record of an outline, for a lane or a leg: lane, position, ticket, transactions, logs, gas."""

POSITION_MAX: Final = 2**32 - 1
"""The last position of lane 2 that fits in an outline."""


class Offsets(NamedTuple):
    """Numbers of transactions and logs, and an amount of gas."""

    transactions: int = 0
    logs: int = 0
    gas: int = 0


class Run(NamedTuple):
    """Transactions of one shard that are consecutive in the block of the cluster."""

    shard_id: ShardId
    positions: range
    """The positions of the run's transactions in the shard's block."""

    shift: Offsets
    """The totals of other shards' transactions before this run.

    Adding them turns an index, a log index or the cumulative gas within the shard's block into that within the
    cluster's.
    """


class BlockOrder:
    """The order of all transactions in one root block, merged from each shard's order metadata (its outline)."""

    def __init__(self, outlines: Mapping[ShardId, bytes], only: ShardId | None = None) -> None:
        """Merge the shards' order metadata, `outlines`, into runs of consecutive transactions from one shard.

        With `only`, just that shard's runs are kept, which is much quicker. Raises InvalidInput.
        """
        self.runs: Final[list[Run]] = []
        """The runs, in the order of the block."""
        self._of_shard: Final[dict[ShardId, list[Run]]] = {shard_id: [] for shard_id in outlines}
        own = dict.fromkeys(outlines, (0, 0, 0))
        count = logs = gas = 0
        for _, _, _, shard_id, more, more_logs, more_gas in sorted(_stretches(outlines)):
            if only is None or shard_id == only:
                first, own_logs, own_gas = own[shard_id]
                shift = Offsets(count - first, logs - own_logs, gas - own_gas)
                self._add(Run(shard_id, range(first, first + more), shift))
                own[shard_id] = first + more, own_logs + more_logs, own_gas + more_gas
            count, logs, gas = count + more, logs + more_logs, gas + more_gas
        self.total: Final = Offsets(count, logs, gas)

    @property
    def shards(self) -> list[ShardId]:
        """The shards that have transactions."""
        return [shard_id for shard_id, runs in self._of_shard.items() if runs]

    def runs_of(self, shard_id: ShardId) -> Sequence[Run]:
        """Return the stretches of the root block that consist of transactions of the shard `shard_id`, in order."""
        return self._of_shard.get(shard_id, ())

    def shift(self, shard_id: ShardId, position: int) -> Offsets:
        """Return how many transactions and logs, and how much gas, other shards have before a given transaction.

        That transaction is at `position` in the block of `shard_id`. Adding the result to its index, log index and
        cumulative gas within the shard gives those within the root block.
        """
        runs = self._of_shard[shard_id]
        return runs[bisect_right(runs, position, key=_first_position) - 1].shift

    def place(self, index: int) -> tuple[ShardId, int] | None:
        """Map `index` in the root block to (shard, index in that shard's block).

        Returns None if it is out of range.
        """
        if index >= self.total.transactions:
            return None
        run = self.runs[bisect_right(self.runs, index, key=_first_index) - 1]
        return run.shard_id, index - run.shift.transactions

    def merge[T](self, by_shard: Mapping[ShardId, Sequence[T]]) -> list[T]:
        """Interleave the lists in `by_shard`, which have one item per transaction, into the order of the block."""
        return [
            by_shard[run.shard_id][position] for run in self.runs for position in run.positions
        ]

    def _add(self, run: Run) -> None:
        """Append `run`, or extend the shard's previous run if no other shard's transaction lies between them."""
        own = self._of_shard[run.shard_id]
        if own and own[-1].shift == run.shift:
            positions = range(own[-1].positions.start, run.positions.stop)
            self.runs[-1] = own[-1] = run._replace(positions=positions)
        else:
            self.runs.append(run)
            own.append(run)


def outline_of(order: SerialOrder, receipts: Sequence[Receipt]) -> bytes:
    """Encode the metadata from which `BlockOrder` places a shard block's transactions among those of other shards.

    It has one record for lane 1, one for each group of lane 2's cross-shard calls, and one for lane 3. Each record
    has its sort key, and its totals of transactions, logs and gas.
    """
    starts = order.starts
    legs = [
        _stretch(Lane.TICKETS, leg.position, leg.ticket, receipts[start : start + leg.size])
        for start, leg in zip(starts, order.calls, strict=False)
    ]
    in_shard = _stretch(Lane.IN_SHARD, 0, 0, receipts[: starts[0]])
    return in_shard + b"".join(legs) + _stretch(Lane.TRANSFERS, 0, 0, receipts[starts[-1] :])


def plain_outline(size: Offsets) -> bytes:
    """Return order metadata that keeps all transactions of a shard together. `size` has their totals."""
    return _STRETCH.pack(Lane.IN_SHARD, 0, 0, *size) if size.transactions else b""


def check_outline(outline: bytes) -> None:
    """Raise InvalidInput unless `outline`, a shard's order metadata, consists of whole fixed-size records."""
    if len(outline) % _STRETCH.size:
        raise InvalidInput("the outline of a block is malformed")


def _stretch(lane: Lane, position: int, ticket: int, receipts: Sequence[Receipt]) -> bytes:
    """Encode one record of order metadata: a sort key, and the totals of `receipts`. Returns b"" without receipts."""
    if not receipts:
        return b""
    logs = sum(map(len, map(attrgetter("logs"), receipts)))
    gas = sum(map(attrgetter("gas_used"), receipts))
    return _STRETCH.pack(lane, position, ticket, len(receipts), logs, gas)


def _stretches(
    outlines: Mapping[ShardId, bytes],
) -> Iterator[tuple[int, int, int, ShardId, int, int, int]]:
    """Yield the records of all outlines, each with its shard id, as tuples that sort in block order."""
    for shard_id, outline in outlines.items():
        check_outline(outline)
        for lane, position, ticket, count, logs, gas in _STRETCH.iter_unpack(outline):
            yield lane, position, ticket, shard_id, count, logs, gas


def _first_position(run: Run) -> int:
    return run.positions.start


def _first_index(run: Run) -> int:
    return run.positions.start + run.shift.transactions

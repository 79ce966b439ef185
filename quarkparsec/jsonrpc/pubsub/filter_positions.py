"""Filter positions: cursors of clients in the chain that survive rewinds.

After `evm_revert`, a development chain makes other blocks with the same numbers, and clients want to be notified of
those, too. So a *filter position* has a block number, and the number of rewinds until then. Its client continues
from the earliest block to which the chain has been rewound since.

After a rollback or a reorg, a client first gets the logs of the dropped blocks up to its position again, as
*removed*. They are in no database any more, so the latest ones are kept here.
"""

from collections import deque
from collections.abc import Sequence
from typing import Final, NamedTuple

from quarkparsec.errors import PrunedHistory
from quarkparsec.jsonrpc.limits import REMOVED_LOG_BYTES_MAX
from quarkparsec.limits import SNAPSHOTS_MAX
from quarkparsec.types import Epoch
from quarkparsec.wire.root_queries import RemovedLogs, notification_bytes


class FilterPosition(NamedTuple):
    """The last block that a client knows of."""

    epoch: Epoch
    ways_back: int = 0
    """How often the chain had been rewound by then."""


class DroppedBlock(NamedTuple):
    """A block with logs that a rollback or a reorg has dropped."""

    removed: RemovedLogs
    ways_back: range
    """The rewind counts during which this block was on the chain, or was yet to be made."""
    size_bytes: int

    @property
    def number(self) -> int:
        return self.removed.logs[0].epoch


class FilterPositions:
    """The rewinds that one gateway has seen, and the logs that they have removed."""

    def __init__(self) -> None:
        self.ways_back = 0
        """How often the chain has been rewound."""
        self._ends: Final[deque[FilterPosition]] = deque(maxlen=SNAPSHOTS_MAX)
        """The target of each rewind, unless a later one went at least as far. Both fields rise strictly from left to
        right.
        """
        self._dropped: Final = deque[DroppedBlock]()
        self._dropped_bytes = 0
        self._complete_since = 0
        """For a position with at least this many rewinds, `_dropped` has all removed logs."""

    def at(self, epoch: Epoch) -> FilterPosition:
        """Return the position of block `epoch` in the chain as it is now."""
        return FilterPosition(epoch, self.ways_back)

    def find(self, filter_position: FilterPosition) -> Epoch:
        """Return the last block up to `filter_position` that is still on the chain."""
        ends = (end.epoch for end in self._ends if end.ways_back > filter_position.ways_back)
        return min(filter_position.epoch, next(ends, filter_position.epoch))

    def dropped(self, filter_position: FilterPosition) -> list[DroppedBlock]:
        """Return the blocks up to `filter_position` whose logs were removed since, in geth's order. Raises
        PrunedHistory.
        """
        epoch, ways_back = filter_position
        if self.find(filter_position) == epoch:
            return []
        if ways_back < self._complete_since:
            raise PrunedHistory("the removed logs are no longer kept")
        return [
            block
            for block in self._dropped
            if ways_back in block.ways_back and block.number <= epoch
        ]

    def go_back(self, epoch: Epoch, removed: Sequence[RemovedLogs] = ()) -> None:
        """Record a rewind to block `epoch`, which has `removed` these logs."""
        self.ways_back += 1
        for block in removed:
            self._keep(block)
        while self._ends and self._ends[-1].epoch >= epoch:
            self._ends.pop()
        self._ends.append(self.at(epoch))

    def _keep(self, block: RemovedLogs) -> None:
        """Store the logs of a dropped `block`, and evict the oldest. The block was made after the last rewind to an
        earlier block.
        """
        earlier = (
            end.ways_back for end in reversed(self._ends) if end.epoch < block.logs[0].epoch
        )
        size_bytes = sum(notification_bytes(log.data) for log in block.logs)
        ways_back = range(next(earlier, 0), self.ways_back)
        self._dropped.append(DroppedBlock(block, ways_back, size_bytes))
        self._dropped_bytes += size_bytes
        while self._dropped_bytes > REMOVED_LOG_BYTES_MAX:
            forgotten = self._dropped.popleft()
            self._dropped_bytes -= forgotten.size_bytes
            self._complete_since = forgotten.ways_back.stop

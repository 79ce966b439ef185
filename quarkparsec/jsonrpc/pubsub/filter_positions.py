"""Filter positions: how far a client has followed the chain, even if that has gone back since.

After `evm_revert`, a development chain makes other blocks with the same numbers, and clients want to hear of those,
too. So a *filter position* has a block number, and says how often the chain had gone back by then. Its client goes on
from the earliest block to which the chain has gone back since.
"""

from __future__ import annotations

from collections import deque
from typing import Final, NamedTuple

from quarkparsec.limits import SNAPSHOTS_MAX
from quarkparsec.types import Epoch


class FilterPosition(NamedTuple):
    """The last block that a client knows of."""

    epoch: Epoch
    ways_back: int = 0
    """How often the chain had gone back."""


class FilterPositions:
    """The ways back that one gateway has seen."""

    def __init__(self) -> None:
        self._ways_back = 0
        self._ends: Final[deque[FilterPosition]] = deque(maxlen=SNAPSHOTS_MAX)
        """Where they ended, unless a later one went at least as far. So both fields rise."""

    def at(self, epoch: Epoch) -> FilterPosition:
        """A filter position in the chain as it is now."""
        return FilterPosition(epoch, self._ways_back)

    def find(self, filter_position: FilterPosition) -> Epoch:
        """The last block up to the filter position that is still on the chain."""
        ends = (end.epoch for end in self._ends if end.ways_back > filter_position.ways_back)
        return min(filter_position.epoch, next(ends, filter_position.epoch))

    def go_back(self, epoch: Epoch) -> None:
        """The chain has lost all blocks after this one."""
        self._ways_back += 1
        while self._ends and self._ends[-1].epoch >= epoch:
            self._ends.pop()
        self._ends.append(self.at(epoch))

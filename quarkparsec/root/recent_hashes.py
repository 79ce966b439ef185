"""A cache of the hashes of the last root blocks, which the master sends to shards that join or were dormant."""

from __future__ import annotations

from collections import deque
from itertools import islice
from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.limits import BLOCK_HASH_WINDOW, HISTORY_WINDOW
from quarkparsec.root.store import RootStore
from quarkparsec.types import Epoch, Hash32


class RecentHashes:
    """The end of the root chain. Older hashes are read once a shard lacks them, and kept for the other shards."""

    def __init__(self, chain: RootStore) -> None:
        """Read the last hashes from the root chain. Raises Corrupt."""
        self._chain: Final = chain
        self._head = chain.head().number
        self._hashes: Final = deque(chain.last_hashes(BLOCK_HASH_WINDOW), HISTORY_WINDOW + 1)
        self.skipped: tuple[Hash32, ...] = ()
        """The hashes of the blocks that were committed together with the head."""

    def follow(self, head: RootBlock, skipped: tuple[Hash32, ...] = ()) -> None:
        """Add the next root block, and those that were committed together with it."""
        self._head, self.skipped = head.number, skipped
        self._hashes.extend((*skipped, head.hash))

    def between(self, applied: Epoch) -> tuple[Hash32, ...]:
        """The hashes after block `applied` and before the head, in ascending order. All are of this term."""
        return tuple(islice(reversed(self._hashes), 1, self._head - applied))[::-1]

    def since(self, wanted: Epoch | None) -> list[Hash32]:
        """The hashes that BLOCKHASH can ask for, and older ones from `wanted` on, in ascending order. Raises
        Corrupt."""
        usual = self._head + 1 - BLOCK_HASH_WINDOW
        first = max(
            0, self._head - HISTORY_WINDOW, usual if wanted is None else min(usual, wanted)
        )
        known = self._head + 1 - len(self._hashes)
        self._hashes.extendleft(reversed(self._chain.hashes(first, known - 1)))
        return list(islice(self._hashes, max(0, first - known), None))

"""Deletes the root blocks that are no longer kept, a limited piece at a time.

Landmarks stay (`block_rows`), and so does the base of the oldest kept block. Of the others, the hashes stay for as
long as a kept block's contracts can ask for them. A chain with members keeps some more (`members.landmarks`).
"""

from __future__ import annotations

from itertools import islice
from typing import Final

from quarkparsec.errors import Corrupt, InvalidInput
from quarkparsec.interfaces.store import Reader, WriteBatch
from quarkparsec.limits import HISTORY_WINDOW, PRUNED_ROWS_MAX
from quarkparsec.root import block_rows
from quarkparsec.root.store import RootStore, expire_batch, prune_batch


class RootPruner:
    """The pruning of one master's database. It remembers how far it is, because LevelDB is slow to skip deleted
    rows."""

    def __init__(self, reader: Reader) -> None:
        self._reader: Final = reader
        self._chain: Final = RootStore(reader)
        self._next = self._next_hash = 1
        self._base: int | None = None
        """A block that was passed over because kept ones referred to it."""

    def last_work(self) -> int:
        """The last block of any shard, or the head."""
        head = self._chain.head_number()
        base = self._chain.base_of(head)
        return head if base is None else base

    def next_batch(self) -> WriteBatch:
        """The next rows to delete; empty if there are none at present. Raises Corrupt."""
        oldest = self._chain.first_linked()
        if oldest <= 1:
            return {}
        try:
            return self._blocks(oldest) or self._hashes(oldest)
        except InvalidInput as error:
            raise Corrupt(f"a root block before {oldest}: {error}") from error

    def _blocks(self, oldest: int) -> WriteBatch:
        batch: WriteBatch = {}
        base = self._chain.base_of(oldest)
        if self._base not in (None, base):
            self._next, self._base = min(self._next, self._base or 0), None
        for number, row in islice(self._chain.rows(self._next, oldest), PRUNED_ROWS_MAX):
            self._next = number + 1
            if number == base:
                self._base = base
            elif not block_rows.is_landmark(row):
                batch |= prune_batch(number, row, keeps_hash=number >= oldest - HISTORY_WINDOW)
        return batch

    def _hashes(self, oldest: int) -> WriteBatch:
        batch, self._next_hash = expire_batch(
            self._reader, self._next_hash, oldest - HISTORY_WINDOW
        )
        return batch

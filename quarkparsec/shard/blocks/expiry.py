"""Deletes a shard's blocks before the first kept one, and the history of their states, a limited piece at a time.

Every replica does that by itself, outside the stream of its leader's writes. That is safe, because nothing reads
these rows any more (`store`, `state.stored.read_oldest`). Two headers stay: that of block 0, and the last one before
the first kept block, which has the root of the oldest state.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise
from typing import Final

from quarkparsec.interfaces.store import Reader, WriteBatch
from quarkparsec.limits import PRUNED_ROWS_MAX
from quarkparsec.shard.blocks.rows import (
    BLOOM,
    ENTRY,
    HEADER,
    deletion_batch,
    epoch_key,
    epoch_of,
)
from quarkparsec.state.stored import decode_flat_keys, read_first_kept, read_head
from quarkparsec.state.tables import CHANGED, diff_keys


class ShardPruner:
    """The pruning of one database. It remembers how far it is, because LevelDB is slow to skip deleted rows."""

    def __init__(self, reader: Reader) -> None:
        self._reader: Final = reader
        self._next: Final = {
            table: epoch_key(table, 1) for table in (ENTRY, CHANGED, BLOOM, HEADER)
        }

    def last_work(self) -> int:
        """The shard's last block."""
        return read_head(self._reader).epoch

    def next_batch(self) -> WriteBatch:
        """The next rows to delete; empty if there are none at present. Raises Corrupt."""
        batch: WriteBatch = {}
        for key, row in self._expired(read_first_kept(self._reader)):
            batch |= deletion_batch([(key, row)])
            self._next[key[:1]] = key + b"\0"
            if key[:1] == CHANGED:
                batch |= dict.fromkeys(diff_keys(decode_flat_keys(row), epoch_of(key, CHANGED)))
            if len(batch) >= PRUNED_ROWS_MAX:
                break
        return batch

    def _expired(self, first_kept: int) -> Iterator[tuple[bytes, bytes]]:
        for table, start in list(self._next.items()) if first_kept else ():
            rows = self._reader.scan(start, epoch_key(table, first_kept))
            yield from (earlier for earlier, _ in pairwise(rows)) if table == HEADER else rows

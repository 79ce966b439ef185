"""History expiry: deletes a shard's old blocks, state history and saved tries, in batches of limited size.

`ShardPruner` deletes what is before the first kept block, and `ProofWindow` the tries that no proof needs.

Every replica does that by itself, outside the stream of its leader's writes. That is safe, because nothing reads
these rows any more (`store`, `state.stored.read_oldest`). Two headers stay: that of block 0, and the last one before
the first kept block, which has the root of the oldest state.
"""

from collections.abc import Callable, Iterator
from itertools import pairwise
from typing import Final

from quarkparsec.limits import PRUNED_ROW_BYTES, PRUNED_ROWS_MAX
from quarkparsec.primitives.store import Reader, WriteBatch, prefix_stop
from quarkparsec.shard.blocks.rows import (
    BLOOM,
    ENTRY,
    HEADER,
    INDEX,
    decode_header_row,
    deletion_batch,
    epoch_key,
    epoch_of,
)
from quarkparsec.state.saved_tries import (
    epochs_with_saved_nodes,
    is_bucket_key,
    saved_trie_deletions,
)
from quarkparsec.state.stored import decode_flat_keys, read_finalized, read_first_kept, read_head
from quarkparsec.state.tables import CHANGED, DIFF, GENERATION, OLD_NODE, OLD_NODES, diff_keys

_TABLES: Final = (
    (HEADER,),
    (BLOOM,),
    (ENTRY, INDEX),
    (CHANGED, DIFF),
    (OLD_NODES, OLD_NODE, GENERATION),
)
"""Each table that is ordered by epochs, followed by any others that grow in step with it."""

_BUCKET_ROW_BYTES: Final = 1_500
"""About as much disk space as the deletion of a bucket of saved trie nodes frees."""


class ShardPruner:
    """Deletes expired blocks and state history. It keeps a cursor, because LevelDB is slow to skip deleted rows."""

    def __init__(self, reader: Reader) -> None:
        self._reader: Final = reader
        self._next: Final = {
            table: epoch_key(table, 1) for table in (ENTRY, CHANGED, BLOOM, HEADER)
        }

    def last_work(self) -> int:
        """Return the number of the shard's last block."""
        return read_head(self._reader).epoch

    def next_batch(self) -> WriteBatch:
        """Return the next rows to delete; empty if there are none at present. Raises Corrupt."""
        batch: WriteBatch = {}
        for key, row in self._expired(read_first_kept(self._reader)):
            batch |= deletion_batch([(key, row)])
            self._next[key[:1]] = key + b"\0"
            if key[:1] == CHANGED:
                batch |= dict.fromkeys(diff_keys(decode_flat_keys(row), epoch_of(key, CHANGED)))
            if len(batch) >= PRUNED_ROWS_MAX:
                break
        return batch

    def freed_bytes(self, batch: WriteBatch) -> int:
        """Estimate the disk space of the rows that `batch` deletes."""
        return PRUNED_ROW_BYTES * len(batch)

    def _expired(self, first_kept: int) -> Iterator[tuple[bytes, bytes]]:
        """Yield the rows of the blocks before `first_kept` that are still to delete, except for the last header."""
        for table, start in list(self._next.items()) if first_kept else ():
            rows = self._reader.scan(start, epoch_key(table, first_kept))
            yield from (earlier for earlier, _ in pairwise(rows)) if table == HEADER else rows


class ProofWindow:
    """Deletes the saved tries (`state.saved_tries`) that are older than the window of proofs.

    The window ends at the time of the shard's last block, so the local clock deletes nothing. Every replica deletes
    its tries independently, as with pruning. The tries that a proof of the finalized state needs stay, however old
    they are. A cursor is kept, because LevelDB is slow to skip deleted rows.
    """

    def __init__(self, reader: Reader, window_ms: int) -> None:
        self._reader: Final = reader
        self._window_ms: Final = window_ms
        self._next = 0

    def last_work(self) -> int:
        """Return the number of the shard's last block."""
        return read_head(self._reader).epoch

    def next_batch(self) -> WriteBatch:
        """Return the next rows to delete; empty if there are none at present. Raises Corrupt."""
        batch: WriteBatch = {}
        now_ms, finalized = None, read_finalized(self._reader)
        for copied in epochs_with_saved_nodes(self._reader, self._next):
            epoch = copied.epoch
            if finalized is not None and epoch > finalized:
                break
            now_ms = now_ms or self._time_ms(self.last_work())
            if len(batch) >= PRUNED_ROWS_MAX or now_ms - self._time_ms(epoch) <= self._window_ms:
                break
            batch |= saved_trie_deletions(copied)
            self._next = epoch + 1
        return batch

    def freed_bytes(self, batch: WriteBatch) -> int:
        """Estimate the disk space of the rows that `batch` deletes."""
        return sum(_BUCKET_ROW_BYTES if is_bucket_key(key) else PRUNED_ROW_BYTES for key in batch)

    def _time_ms(self, epoch: int) -> int:
        """Return the timestamp of block `epoch` in milliseconds. If pruning or a split has deleted that block, use
        the next one that exists.
        """
        for _, row in self._reader.scan(epoch_key(HEADER, epoch), prefix_stop(HEADER)):
            return 1000 * decode_header_row(row, self._reader).header.timestamp
        return 0


def unfinalized_bytes(reader: Reader, size_between: Callable[[bytes, bytes], int]) -> int:
    """Estimate the disk space that the shard can't free until the members certify more blocks.

    That is the size of the blocks after the finalized one, with their reverse diffs and saved tries; 0 without
    members.
    """
    if (finalized := read_finalized(reader)) is None:
        return 0
    total = 0
    for tables in _TABLES:
        if later := size_between(epoch_key(tables[0], finalized + 1), prefix_stop(tables[0])):
            sizes = [size_between(table, prefix_stop(table)) for table in tables]
            total += sum(sizes) * later // max(later, sizes[0])
    return total

"""Deletes the saved tries (`state.saved_tries`) that are older than the window of proofs, a limited piece at a time.

The window ends at the time of the shard's last block, so no clock of this machine deletes anything. Every replica
does this by itself, as it prunes. What a proof of the finalized state needs stays, however old it is.
"""

from __future__ import annotations

from typing import Final

from quarkparsec.interfaces.store import Reader, WriteBatch, prefix_stop
from quarkparsec.limits import PRUNED_ROWS_MAX
from quarkparsec.shard.blocks.rows import HEADER, decode_header_row, epoch_key
from quarkparsec.state.saved_tries import copying_epochs, forgetting_batch
from quarkparsec.state.stored import read_finalized, read_head


class ProofWindow:
    """The window of one database. It remembers how far it is, because LevelDB is slow to skip deleted rows."""

    def __init__(self, reader: Reader, window_ms: int) -> None:
        self._reader: Final = reader
        self._window_ms: Final = window_ms
        self._next = 0

    def last_work(self) -> int:
        """The shard's last block."""
        return read_head(self._reader).epoch

    def next_batch(self) -> WriteBatch:
        """The next rows to delete; empty if there are none at present. Raises Corrupt."""
        batch: WriteBatch = {}
        now_ms, finalized = None, read_finalized(self._reader)
        for epoch, listed in copying_epochs(self._reader, self._next):
            if finalized is not None and epoch > finalized:
                break
            now_ms = now_ms or self._time_ms(self.last_work())
            if len(batch) >= PRUNED_ROWS_MAX or now_ms - self._time_ms(epoch) <= self._window_ms:
                break
            batch |= forgetting_batch(epoch, listed)
            self._next = epoch + 1
        return batch

    def _time_ms(self, epoch: int) -> int:
        """The time of a block. If pruning or a split has deleted it, that of the next one."""
        for _, row in self._reader.scan(epoch_key(HEADER, epoch), prefix_stop(HEADER)):
            return 1000 * decode_header_row(row, self._reader).header.timestamp
        return 0

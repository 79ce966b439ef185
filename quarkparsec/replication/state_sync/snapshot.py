"""The client of a snapshot transfer: asks for a shard's rows piece by piece, for a move, a replica or a backup."""

from typing import Final

from quarkparsec.primitives.store import WriteBatch
from quarkparsec.types import ShardId
from quarkparsec.wire.copies import ReadRows, Rows, unpack_rows
from quarkparsec.wire.moves import MoveId


class SnapshotClient:
    """One transfer. Send `request` to the shard's leader and `take` its response, until there is no request."""

    def __init__(self, shard_id: ShardId, transfer: MoveId) -> None:
        self.shard_id: Final = shard_id
        self.request: ReadRows | None = ReadRows(shard_id, transfer, b"")
        self.row_count = self.size_bytes = self.total_bytes = 0
        self._transfer: Final = transfer

    def take(self, piece: Rows) -> WriteBatch:
        """Return the rows in `piece`, and advance `request` to the next piece. Raises InvalidInput."""
        batch: WriteBatch = dict(unpack_rows(piece.packed))
        self.row_count += len(batch)
        self.size_bytes += len(piece.packed)
        self.total_bytes = max(piece.total_bytes, self.size_bytes)
        self.request = ReadRows(self.shard_id, self._transfer, piece.last) if piece.last else None
        return batch

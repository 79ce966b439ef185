"""The sealed record: the one record that a shard makes durable before it sends `Sealed`.

    rlp([[epoch, term, attempt], block, summary]), and the list parts if there are any

The record has the block's body but not its state; after a power cut, a replay computes the state again. Only the last
record is kept. When it is overwritten, the writes of the block before it are durable, too: they came earlier in the
same log, and this write is synced.
"""

from typing import NamedTuple

from quarkparsec.chain.block import ShardBlock, ShardSummary
from quarkparsec.codec import rlp
from quarkparsec.errors import Corrupt, InvalidInput
from quarkparsec.types import Epoch, ShardId
from quarkparsec.wire import epoch as wire


class SealedRecord(NamedTuple):
    """A sealed block, and the round in which it was sealed."""

    round: wire.Round
    block: ShardBlock
    summary: ShardSummary
    list_parts: bytes = b""
    """The shard's share of the root block's transaction and receipt tries. It depends on other shards' blocks, so a
    replay can't recompute it."""

    def encode(self) -> bytes:
        """Encode the record for the database."""
        sealed_round = rlp.encode_sequence(
            [
                rlp.encode_scalar(self.round.epoch),
                rlp.encode_scalar(self.round.term),
                rlp.encode_scalar(self.round.attempt),
            ]
        )
        return rlp.encode_sequence(
            [
                sealed_round,
                rlp.encode_bytes(self.block.encode()),
                rlp.encode_bytes(self.summary.encode()),
                rlp.encode_bytes(self.list_parts) if self.list_parts else b"",
            ]
        )

    @classmethod
    def decode(cls, encoded: bytes) -> SealedRecord:
        """Decode a stored record. Raises Corrupt if it is malformed, because we wrote it ourselves."""
        try:
            return cls._decode(encoded)
        except InvalidInput as error:
            raise Corrupt(f"sealed record: {error}") from error

    @classmethod
    def _decode(cls, encoded: bytes) -> SealedRecord:
        fields = rlp.decode_list(encoded)
        list_parts = fields.pop() if len(fields) == 4 else b""
        if len(fields) != 3 or not isinstance(list_parts, bytes):
            raise InvalidInput("a sealed record must have three fields, and may have list parts")
        numbers, block, summary = fields
        if not isinstance(block, bytes) or not isinstance(summary, bytes):
            raise InvalidInput("block and summary are byte strings")
        return cls(
            _round(numbers),
            ShardBlock.decode(block),
            ShardSummary.from_item(rlp.decode_list(summary)),
            list_parts,
        )

    def to_message(self, shard_id: ShardId) -> wire.Sealed:
        """Return the message that reports the block to the master."""
        return wire.Sealed(shard_id, self.round, self.summary.encode(), self.list_parts)


def round_of(encoded: bytes) -> wire.Round:
    """Return the round (the attempt at an epoch) in which the `encoded` record was sealed, without decoding its
    block. Raises Corrupt.
    """
    try:
        return _round(next(iter(rlp.decode_list(encoded)), b""))
    except InvalidInput as error:
        raise Corrupt(f"sealed record: {error}") from error


def _round(numbers: rlp.Item) -> wire.Round:
    if not isinstance(numbers, list) or len(numbers) != 3:
        raise InvalidInput("the round must consist of an epoch, a term and an attempt")
    epoch, term, attempt = (rlp.scalar(number, bits=64) for number in numbers)
    return wire.Round(Epoch(epoch), term, attempt)

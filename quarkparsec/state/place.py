"""Which shard a database belongs to, and so which entries are its own.

    rlp([shard id, shard count])

A shard owns the entries whose shard key mod shard count is its id. The record is written with epoch 0 and again with
each split, so a database in the wrong folder is noticed.
"""

from functools import lru_cache
from typing import NamedTuple

from quarkparsec.codec import rlp
from quarkparsec.errors import Corrupt, InvalidInput, invariant
from quarkparsec.types import ShardId, ShardKey, is_shard_count


class Place(NamedTuple):
    """One shard out of `shard_count`."""

    shard_id: ShardId
    shard_count: int

    def share_of(self, amount: int) -> int:
        """Return this shard's equal share of `amount`, at least 1. `amount` limits the work of all shards together,
        so that more shards don't lengthen an epoch."""
        return max(1, amount // self.shard_count)

    def owns(self, key: ShardKey) -> bool:
        """Return whether entries with this shard key belong to this shard."""
        return key & (self.shard_count - 1) == self.shard_id

    def halves(self) -> tuple[Place, Place]:
        """Return the two shards after a split: the one that keeps this id, and the new one."""
        count = 2 * self.shard_count
        return Place(self.shard_id, count), Place(ShardId(self.shard_id + self.shard_count), count)

    def divided(self, shard_count: int) -> Place:
        """Return this shard's place after a split into `shard_count` shards, which must be twice the current number.
        The id stays."""
        invariant(
            shard_count == 2 * self.shard_count, "a split doubles the shards", to=shard_count
        )
        return self.halves()[0]

    def encode(self) -> bytes:
        """Return the stored record."""
        return rlp.encode_sequence(
            [rlp.encode_scalar(self.shard_id), rlp.encode_scalar(self.shard_count)]
        )

    @classmethod
    @lru_cache(maxsize=1_024)  # every query reads its shard's record
    def decode(cls, encoded: bytes) -> Place:
        """Decode a stored record. Raises Corrupt."""
        try:
            shard_id, shard_count = rlp.decode_list(encoded)
            place = cls(ShardId(rlp.scalar(shard_id, bits=32)), rlp.scalar(shard_count, bits=40))
        except (InvalidInput, ValueError) as error:
            raise Corrupt(f"the record of the shard is missing or malformed: {error}") from error
        if not is_shard_count(place.shard_count) or place.shard_id >= place.shard_count:
            raise Corrupt(f"invalid shard record: shard {place.shard_id} of {place.shard_count}")
        return place

"""A distributed hash table from the latest transactions to their shards.

A hash doesn't say where its transaction is, and only the gateway that admitted it knows. So that gateway leaves a
*pointer* with the slave that the hash selects: the keys of the sender and of the frames. Any other gateway asks that
slave, and then the slaves that the pointer names, however many slaves there are.

Pointers are kept in memory, and any may be lost, outdated or wrong. Then the search asks all slaves (search.py).
"""

import struct
from typing import Final

from quarkparsec.errors import InvalidInput
from quarkparsec.primitives.cache import ExpiringCache
from quarkparsec.root.topology import Topology
from quarkparsec.types import Hash32, ShardId, ShardKey, shard_of

POINTERS_MAX: Final = 400_000
"""Pointers that a slave keeps: 50 MB, and at least a minute of its share of a full load."""

POINTERS_MS: Final = 120_000
"""A pointer expires after one or two such periods without a lookup, so a light load keeps few."""

FEW_SLAVES: Final = 4
"""Up to this many slaves, asking all costs little more than following a pointer, and takes less time."""

_NAME_BYTES: Final = 8
"""The beginning of a hash that names a pointer."""

_POINTER: Final = struct.Struct(f">{_NAME_BYTES}sII")
_STORED: Final = struct.Struct(f">{_NAME_BYTES}sQ")
_KEYS: Final = 2**32


def has_pointers(topology: Topology) -> bool:
    """Return whether a cluster with `topology` is large enough to use pointers."""
    return min(len(topology.slaves), topology.shard_count) > FEW_SLAVES


def pointer_slave_of(transaction_hash: Hash32, topology: Topology) -> str:
    """Return the slave that stores the pointer to a transaction."""
    return topology.holder(pointer_shard_of(transaction_hash, topology))


def pointer_shard_of(transaction_hash: Hash32, topology: Topology) -> ShardId:
    """Return the shard whose leader stores the pointer to a transaction."""
    return shard_of(ShardKey(int.from_bytes(transaction_hash[-4:])), topology.shard_count)


def encode_pointer(transaction_hash: Hash32, sender_key: ShardKey, frame_key: ShardKey) -> bytes:
    """Encode a pointer. It has a fixed size, so several can be concatenated."""
    return _POINTER.pack(transaction_hash, sender_key, frame_key)


class PointerStore:
    """The pointers that one slave keeps."""

    def __init__(self) -> None:
        self._keys: Final = ExpiringCache[bytes, int](POINTERS_MAX)

    def keep(self, now_ms: int, pointers: bytes) -> None:
        """Keep encoded pointers. Raises InvalidInput."""
        if len(pointers) % _STORED.size:
            raise InvalidInput("malformed pointers to transactions")
        self._keys.expire(now_ms // POINTERS_MS)
        self._keys.put_all(dict(_STORED.iter_unpack(pointers)))

    def keys_of(self, transaction_hash: bytes) -> tuple[ShardKey, ...]:
        """Return the shard keys of a transaction's sender and frames, or () if there is no pointer."""
        both = self._keys.get(transaction_hash[:_NAME_BYTES])
        return () if both is None else tuple(map(ShardKey, divmod(both, _KEYS)))

"""How a slave copies a shard from the slave that has it: queries to that slave and to the master.

Rows are sent as one packed value, so no event loop has to decode them. `pack_rows` and `unpack_rows` run in threads.
"""

from collections.abc import Sequence
from typing import Final

import msgspec

from quarkparsec.errors import InvalidInput, malformed_as
from quarkparsec.types import Hash32, ShardId
from quarkparsec.wire.moves import MoveId
from quarkparsec.wire.queries import AtShard, BusMessage

Row = tuple[bytes, bytes]
"""Key and value."""


class ReadRows(AtShard, frozen=True):
    """Read the rows of the shard's database after a key: Rows.

    The first query has `after` = b"". It creates a snapshot, which later queries of the same move continue to
    read.
    """

    move: MoveId
    after: bytes


class Rows(BusMessage, frozen=True):
    """Rows in the order of their keys."""

    packed: bytes
    last: bytes
    """The last key; b"" if no more rows follow."""
    total_bytes: int
    """The approximate size of the whole database."""


class ReadBlocksAfter(AtShard, frozen=True):
    """Read some of the shard's blocks after an epoch, the oldest first: BlocksAfter."""

    epoch: int


class BlocksAfter(BusMessage, frozen=True):
    """Encoded shard blocks."""

    blocks: list[bytes]
    are_all: bool
    """Whether the last one is the shard's last block."""
    root_epoch: int
    """The last root block that the shard had applied then."""
    shard_count: int
    """The number of shards at `root_epoch`."""


class ReadRootHashes(BusMessage, frozen=True):
    """To the master: read the hashes of the root blocks from `first` to `last`: RootHashes."""

    first: int
    last: int


class RootHashes(BusMessage, frozen=True):
    """The hashes in order; fewer if the root chain ends earlier, and at most 257."""

    hashes: list[bytes]


class BuildFirstStates(BusMessage, frozen=True):
    """From the master of a chain that hasn't begun: fill these shards from the genesis file: FirstRoots."""

    shards: tuple[ShardId, ...]


class FirstRoots(BusMessage, frozen=True):
    """The state root of each of those shards."""

    roots: list[Hash32]


CopyQuery = ReadRows | ReadBlocksAfter
CopyMessage = (
    CopyQuery | Rows | BlocksAfter | ReadRootHashes | RootHashes | BuildFirstStates | FirstRoots
)

_unpacker: Final = msgspec.msgpack.Decoder(list[Row])


def pack_rows(rows: Sequence[Row]) -> bytes:
    """Encode rows for a message."""
    return msgspec.msgpack.encode(rows)


def unpack_rows(packed: bytes) -> list[Row]:
    """Decode rows. Raises InvalidInput."""
    with malformed_as(InvalidInput, "malformed rows"):
        return _unpacker.decode(packed)

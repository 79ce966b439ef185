"""Where a shard block's transactions stand in their root block, so that one shard can answer for a receipt.

    root block's hash ‖ timestamp ‖ base fee ‖ (first position ‖ the other shards' transactions, logs and gas) …

There is one record for each run of the block (`chain.block_order`). Without this row, a gateway must fetch and decode
an old root block, which costs twice as much as all the rest of a receipt.

Only the shard that has sealed a block knows its runs. After a replay, the row is missing, and the root block serves.
"""

import struct
from bisect import bisect_right
from collections.abc import Sequence
from typing import Final, NamedTuple

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.block_order import Offsets, Run
from quarkparsec.chain.header import Header
from quarkparsec.errors import Corrupt
from quarkparsec.types import Hash32, ShardId, Wei

_BLOCK: Final = struct.Struct(">32sQ32s")
_RUN: Final = struct.Struct(">IIIQ")


class Inclusion(NamedTuple):
    """What a transaction and its receipt show of their root block."""

    root_hash: Hash32
    timestamp: int
    base_fee: Wei
    shift: Offsets
    """The totals of the other shards' transactions before this one."""

    @classmethod
    def of(cls, block: RootBlock, shard_id: ShardId, position: int) -> Inclusion:
        """Return the inclusion in `block` of the transaction at `position` in a shard's block."""
        header, shift = block.header, block.order.shift(shard_id, position)
        return cls(header.hash, header.timestamp, header.base_fee, shift)

    @classmethod
    def decode(cls, encoded: bytes) -> Inclusion:
        """Read what `inclusion_at` has returned."""
        root_hash, timestamp, base_fee = _BLOCK.unpack_from(encoded)
        _, *shift = _RUN.unpack_from(encoded, _BLOCK.size)
        return cls(root_hash, timestamp, Wei(int.from_bytes(base_fee)), Offsets(*shift))


def inclusion_row(root_hash: Hash32, header: Header, runs: Sequence[Run]) -> bytes:
    """Return the row of the shard block with `header` and `runs`, which the root block `root_hash` has committed."""
    block = _BLOCK.pack(root_hash, header.timestamp, header.base_fee.to_bytes(32))
    return block + b"".join([_RUN.pack(run.positions.start, *run.shift) for run in runs])


def inclusion_at(row: bytes, position: int) -> bytes:
    """Return a block's `row` with only the run of the transaction at `position`. Raises Corrupt."""
    starts = range(_BLOCK.size, len(row), _RUN.size)
    if not starts or (len(row) - _BLOCK.size) % _RUN.size:
        raise Corrupt(f"the inclusion row of a block has {len(row)} bytes")
    later = bisect_right(starts, position, key=lambda start: _RUN.unpack_from(row, start)[0])
    return row[: _BLOCK.size] + row[starts[later - 1] :][: _RUN.size]

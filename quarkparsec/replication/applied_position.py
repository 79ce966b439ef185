"""Applied position: how far a replica has come, read from its database or from what is written to it."""

from __future__ import annotations

from quarkparsec.interfaces.store import Reader, WriteBatch
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.state.place import Place
from quarkparsec.state.stored import read_head, read_place
from quarkparsec.state.tables import PLACE_KEY
from quarkparsec.types import Epoch, Hash32
from quarkparsec.wire.replication import AppliedPosition, ReplicaState

ZERO_HASH = Hash32(bytes(32))


def read_applied_position(reader: Reader) -> AppliedPosition:
    """The applied position of a shard's database. Raises Corrupt."""
    epoch, root_hash = BlockStore(reader).last_root() or (Epoch(0), ZERO_HASH)
    return AppliedPosition(epoch, root_hash, read_place(reader).shard_count)


def read_replica(reader: Reader) -> ReplicaState:
    """What the master needs to know when it promotes a replica. Raises Corrupt."""
    blocks = BlockStore(reader)
    last, sealed = blocks.last_header(read_head(reader)), blocks.sealed_record()
    hashes = (last.hash,) if sealed is None else (last.hash, sealed.block.hash)
    applied_position = read_applied_position(reader)
    return ReplicaState(applied_position.epoch, applied_position.shard_count, hashes)


def applied_position_after(
    applied_position: AppliedPosition, batch: WriteBatch
) -> AppliedPosition:
    """The applied position once a write batch is written. Most write batches don't change it; a commit and a split
    do."""
    epoch, root_hash = applied_position.epoch, applied_position.root_hash
    for key, value in batch.items():
        if value is not None and key.startswith(rows.ROOT) and len(key) == rows.ROOT_KEY_BYTES:
            applied = rows.epoch_of(key, rows.ROOT)
            if applied >= epoch:
                epoch, root_hash = applied, value
    place = batch.get(PLACE_KEY)
    shard_count = (
        applied_position.shard_count if place is None else Place.decode(place).shard_count
    )
    return AppliedPosition(epoch, root_hash, shard_count)

"""What a split writes into the databases of the two halves. All other rows stay.

One half keeps the shard's id, and learns that there are twice as many shards. The other half starts with a copy of
all rows. It learns its own id, and that its own blocks begin after the epoch of the split. Then both are swept.

Each half has a leader of its own. So the new half must forget its place in the old leader's stream. Otherwise it
would confirm writes that it doesn't have.
"""

from __future__ import annotations

from quarkparsec.chain.block import SWEEP_BEGINS
from quarkparsec.interfaces.store import Reader, WriteBatch
from quarkparsec.shard.blocks import rows
from quarkparsec.state.place import Place
from quarkparsec.state.stored import read_place
from quarkparsec.state.tables import (
    GARBAGE_BLOCKS_KEY,
    PLACE_KEY,
    SWEEP_KEY,
)
from quarkparsec.types import Epoch


def parent_batch(place: Place) -> WriteBatch:
    """The writes for the half that keeps its id. `place` is the shard before the split."""
    return _place_batch(place.halves()[0])


def half_batch(copy: Reader, born: Epoch) -> WriteBatch:
    """The writes that turn a copy of the old shard's database into the other half.

    They also forget the root blocks that the old shard has applied. A replica may make its half long after the
    others, from a shard that has followed the root chain meanwhile. The half hasn't, so it must not attach where it
    would miss the others' first blocks. Its Welcome, or its leader, brings all hashes that contracts can ask for.
    """
    last = rows.epoch_key(rows.ROOT, 2 ** (8 * rows.EPOCH_BYTES) - 1)
    forgotten: WriteBatch = {key: None for key, _ in copy.scan(rows.epoch_key(rows.ROOT, 0), last)}
    return forgotten | child_batch(read_place(copy), born)


def child_batch(place: Place, born: Epoch) -> WriteBatch:
    """The writes for the other half: a copy of the database of `place`, which root block `born` has split."""
    return {
        **_place_batch(place.halves()[1]),
        rows.BORN: born.to_bytes(rows.EPOCH_BYTES, "big"),
        rows.INCARNATION: None,
        rows.SEALED: None,
        rows.FOLLOWED: None,
        GARBAGE_BLOCKS_KEY: b"",
    }


def _place_batch(place: Place) -> WriteBatch:
    return {
        PLACE_KEY: place.encode(),
        SWEEP_KEY: SWEEP_BEGINS,
    }

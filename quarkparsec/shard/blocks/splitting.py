"""What a split writes into the databases of the two halves. All other rows stay.

One half keeps the shard's id, and learns that there are twice as many shards. The other half starts with a copy of
all rows. It learns its own id, and that its own blocks begin after the epoch of the split. Then both collect the
garbage that the split has left: `lanes.legs` rewrites entries, and `collect` deletes rows.

Each half has a leader of its own. So the new half must forget its place in the old leader's stream. Otherwise it
would confirm writes that it doesn't have.
"""

from collections.abc import Iterator
from itertools import islice
from typing import Final

from quarkparsec.chain.block import SWEEP_BEGINS
from quarkparsec.primitives.store import Reader, WriteBatch, prefix_stop
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.rows import BLOOM, ENTRY, HEADER, deletion_batch, epoch_key
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.state.place import Place
from quarkparsec.state.stored import read_place, read_sweep
from quarkparsec.state.tables import (
    GARBAGE,
    GARBAGE_BLOCKS_KEY,
    GARBAGE_STORAGE,
    PLACE_KEY,
    SWEEP_KEY,
    storage_node_prefix,
    storage_prefix,
)
from quarkparsec.types import Epoch, Recipient

GARBAGE_ROWS_MAX: Final = 1_024
"""Rows that all shards together delete or check with each commit: a few milliseconds of each slave."""

_TABLES: Final = (ENTRY, BLOOM, HEADER)
"""The tables of blocks, in the order of deletion."""


def parent_batch(place: Place) -> WriteBatch:
    """Return the writes for the half that keeps its id. `place` is the shard before the split."""
    return _place_batch(place.halves()[0])


def half_batch(copy: Reader, born: Epoch) -> WriteBatch:
    """Return the writes that turn `copy`, a copy of the old shard's database, into the new half after root block
    `born`.

    They also delete the hashes of root blocks. A replica may make its half long after the others, from a shard that
    has followed the root chain meanwhile. The new half hasn't, so it must not resume from that point, where it would
    miss its own first blocks. Its Welcome, or its leader, brings all hashes that contracts can ask for.
    """
    last = rows.epoch_key(rows.ROOT, 2 ** (8 * rows.EPOCH_BYTES) - 1)
    forgotten: WriteBatch = {key: None for key, _ in copy.scan(rows.epoch_key(rows.ROOT, 0), last)}
    return forgotten | child_batch(read_place(copy), born)


def child_batch(place: Place, born: Epoch) -> WriteBatch:
    """Return the writes that give a copied database the identity of the new half of `place`, split off at root block
    `born`.
    """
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


def collect(reader: Reader) -> WriteBatch:
    """Return the deletions for the next piece of a split's garbage; empty if there is none at present.

    The garbage is the storage (words and trie nodes) of entries that are only forwarding pointers now. In the half
    that was split off, it is also the blocks from before the split, with their transactions, receipts and index.

    No root depends on how much a shard has deleted. But its replicas must have deleted the same, whether they
    copied the leader's writes or executed its blocks: later writes assume it. So each block deletes a piece that
    depends only on the database, which also has the list of garbage (`state.tables`). Deletion starts once lane 0
    has rewritten all entries, because that adds to the list.
    """
    if read_sweep(reader):
        return {}
    if next(iter(reader.scan(GARBAGE, prefix_stop(GARBAGE))), None) is None:
        return {}
    most = read_place(reader).share_of(GARBAGE_ROWS_MAX)
    return _collect_blocks(reader, most) or _collect_storage(reader, most)


def _collect_blocks(reader: Reader, most: int) -> WriteBatch:
    """Return the deletions of up to `most` rows of the blocks from before the split, and the update of
    their cursor.
    """
    position = reader.get(GARBAGE_BLOCKS_KEY)
    if position is None:
        return {}
    found = list(islice(_rows_up_to(reader, BlockStore(reader).born, position), most))
    batch = deletion_batch(found)
    batch[GARBAGE_BLOCKS_KEY] = found[-1][0] if found else None
    return batch


def _rows_up_to(reader: Reader, born: Epoch, position: bytes) -> Iterator[tuple[bytes, bytes]]:
    """Yield the rows of the blocks up to `born`, from the key `position` on, so that the scan skips rows already
    deleted.
    """
    tables = _TABLES[_TABLES.index(position[:1] or ENTRY) :]
    for table in tables:
        start = max(position, epoch_key(table, 0)) if position[:1] == table else table
        yield from reader.scan(start, epoch_key(table, born + 1))


def _collect_storage(reader: Reader, most: int) -> WriteBatch:
    """Return the deletions of up to `most` storage rows of the first account on the garbage list. Advance that
    account's cursor, or take it off the list if it is done.
    """
    listed = next(reader.scan(GARBAGE_STORAGE, prefix_stop(GARBAGE_STORAGE)), None)
    if listed is None:
        return {}
    entry, position = listed
    recipient = Recipient(entry[len(GARBAGE_STORAGE) :])
    batch: WriteBatch = {}
    for prefix in (storage_prefix(recipient), storage_node_prefix(recipient)):
        rows = reader.scan(max(prefix, position), prefix_stop(prefix))
        batch |= {key: None for key, _ in islice(rows, most - len(batch))}
    batch[entry] = max(batch) if len(batch) == most else None
    return batch

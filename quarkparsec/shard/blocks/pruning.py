"""Pruning: deletes the data that a split has left behind, a limited piece with each block.

No root depends on how much a shard has deleted. But its replicas must have deleted the same, whether they copied the
leader's writes or executed its blocks: later writes assume it. So each block deletes a piece that depends only on the
database. The list of garbage is in the database, too (state/tables). The deletion starts when the sweep is over,
because the sweep works in each block and adds to the list.

- *Storage* of entries that are only references now: words and trie nodes, by recipient.
- *Blocks* from before the split, with their transactions, receipts and index, in the half that was split off. Its own
  first block has been committed since.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from typing import Final

from quarkparsec.interfaces.store import Reader, WriteBatch, prefix_stop
from quarkparsec.shard.blocks.rows import BLOOM, ENTRY, HEADER, deletion_batch, epoch_key
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.state.stored import read_place, read_sweep
from quarkparsec.state.tables import (
    GARBAGE,
    GARBAGE_BLOCKS_KEY,
    GARBAGE_STORAGE,
    storage_node_prefix,
    storage_prefix,
)
from quarkparsec.types import Epoch, Recipient

GARBAGE_ROWS_MAX: Final = 1_024
"""Rows that all shards together delete or check with each commit: a few milliseconds of each slave."""

_TABLES: Final = (ENTRY, BLOOM, HEADER)
"""The tables of blocks, in the order of deletion."""


def collect(reader: Reader) -> WriteBatch:
    """The next piece of garbage to delete; empty if there is none at present."""
    if read_sweep(reader):
        return {}
    if next(iter(reader.scan(GARBAGE, prefix_stop(GARBAGE))), None) is None:
        return {}
    most = read_place(reader).share_of(GARBAGE_ROWS_MAX)
    return _collect_blocks(reader, most) or _collect_storage(reader, most)


def _collect_blocks(reader: Reader, most: int) -> WriteBatch:
    position = reader.get(GARBAGE_BLOCKS_KEY)
    if position is None:
        return {}
    found = list(islice(_rows_up_to(reader, BlockStore(reader).born, position), most))
    batch = deletion_batch(found)
    batch[GARBAGE_BLOCKS_KEY] = found[-1][0] if found else None
    return batch


def _rows_up_to(reader: Reader, born: Epoch, position: bytes) -> Iterator[tuple[bytes, bytes]]:
    """The rows of blocks up to `born`, from `position` on. The position spares the scan the rows deleted before."""
    tables = _TABLES[_TABLES.index(position[:1] or ENTRY) :]
    for table in tables:
        start = max(position, epoch_key(table, 0)) if position[:1] == table else table
        yield from reader.scan(start, epoch_key(table, born + 1))


def _collect_storage(reader: Reader, most: int) -> WriteBatch:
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

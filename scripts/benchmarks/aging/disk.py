"""Divides the disk space of a stopped shard among the kinds of its data."""

from collections.abc import Mapping
from contextlib import closing
from pathlib import Path
from typing import Final

from cluster.disk.leveldb import LevelDBStore
from quarkparsec.primitives.store import prefix_stop
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.index import segments
from quarkparsec.state import tables

BLOCKS: Final = "blocks, receipts and their indexes"
STATE: Final = "the state and its tries"
STATE_HISTORY: Final = "earlier states"
PROOF_NODES: Final = "old trie nodes for proofs"

_TABLES: Final[Mapping[str, tuple[bytes, ...]]] = {
    BLOCKS: (
        *(rows.HEADER, rows.ENTRY, rows.INDEX, rows.BLOOM, rows.CALLEES, rows.INCLUSION),
        segments.INDEX,
    ),
    STATE: (tables.ACCOUNT, tables.STORAGE, tables.CODE, tables.ACCOUNT_NODE, tables.STORAGE_NODE),
    STATE_HISTORY: (tables.DIFF, tables.CHANGED),
    PROOF_NODES: tables.SAVED_TRIES,
}


def bytes_by_kind(database: Path) -> dict[str, int]:
    """Return the bytes of each kind in a shard's `database`, with deleted rows that no compaction has reached."""
    with closing(LevelDBStore(database)) as store:
        return {
            kind: sum(store.size_bytes(table, prefix_stop(table)) for table in own)
            for kind, own in _TABLES.items()
        }

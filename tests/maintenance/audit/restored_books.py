"""The books of a cluster, before and after a split, and shards that are restored from them."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from quarkparsec.maintenance.audit.restoring import Restoration
from quarkparsec.primitives.progress import untracked
from quarkparsec.primitives.store import MemoryStore, Reader
from quarkparsec.root.store import RootStore
from quarkparsec.types import ShardId
from tests.maintenance.audit import split_books
from tests.maintenance.audit.books import Books, books
from tests.simulation.halves import small_pieces

BOOKS: dict[str, Callable[[], Books]] = {"as ever": books, "split": split_books.books}


def restore(made: Books, shard_id: ShardId, base: MemoryStore | None = None) -> MemoryStore:
    """Restore a shard from an earlier copy or from genesis. Any of the databases may provide blocks."""
    store = MemoryStore() if base is None else base

    def sources(of: ShardId) -> Sequence[Reader]:
        return (made.shards[of],)

    chain = RootStore(made.master)
    with small_pieces(made.piece):
        restoration = Restoration(made.genesis, chain, shard_id, store, sources)
        assert restoration.run(untracked) == made.head
    return store

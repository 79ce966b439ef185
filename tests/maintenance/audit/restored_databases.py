"""The databases of a cluster, before and after a split, and shards that are restored from them."""

from collections.abc import Callable, Sequence

from quarkparsec.maintenance.audit.restoring import Restoration
from quarkparsec.primitives.progress import untracked
from quarkparsec.primitives.store import MemoryStore, Reader
from quarkparsec.root.store import RootStore
from quarkparsec.types import ShardId
from tests.maintenance.audit.chain_databases import ChainDatabases, sample_databases
from tests.maintenance.audit.split_databases import databases_after_the_split
from tests.simulation.halves import small_pieces

SAMPLES: dict[str, Callable[[], ChainDatabases]] = {
    "as ever": sample_databases,
    "split": databases_after_the_split,
}


def restore(
    databases: ChainDatabases, shard_id: ShardId, base: MemoryStore | None = None
) -> MemoryStore:
    """Restore a shard from an earlier copy or from genesis. Any of the databases may provide blocks."""
    store = MemoryStore() if base is None else base

    def sources(of: ShardId) -> Sequence[Reader]:
        return (databases.shards[of],)

    chain = RootStore(databases.master)
    with small_pieces(databases.piece):
        restoration = Restoration(databases.genesis, chain, shard_id, store, sources)
        assert restoration.run(untracked) == databases.head
    return store

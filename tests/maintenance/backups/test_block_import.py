"""Imported blocks give the producer's databases, and no lie passes that a follower would find."""

import pytest

from quarkparsec.chain.signed import SignedBlock
from quarkparsec.errors import InvalidInput
from quarkparsec.root.store import RootStore
from quarkparsec.shard.blocks.store import BlockStore
from tests.maintenance.audit.chain_databases import ChainDatabases
from tests.maintenance.audit.followed_chain import LAST
from tests.maintenance.audit.split_databases import databases_after_the_split
from tests.maintenance.backups.worlds import new_import
from tests.simulation.clusters.forger import Epoch, honest, honest_block
from tests.simulation.clusters.forgeries import FORGERIES
from tests.simulation.halves import small_pieces

pytestmark = pytest.mark.slow


def test_a_chain_with_a_split_gets_the_same_receipts_and_passes_the_audit():
    databases = databases_after_the_split()
    source, imported = RootStore(databases.master), new_import(databases.genesis)
    roots = [source.require(number) for number in range(1, databases.head + 1)]
    with small_pieces(databases.piece):
        for root in roots:
            bodies = (
                BlockStore(databases.shards[shard_id]).body(root.number)
                for shard_id in root.participants
            )
            imported.add(SignedBlock(root, tuple(bodies)))
    imported.finish()
    assert len(imported.shards) == len(databases.shards) > databases.genesis.shard_count
    for root in roots:
        for shard_id in root.participants:
            ours, theirs = (
                BlockStore(shards[shard_id]) for shards in (imported.shards, databases.shards)
            )
            assert ours.receipts(root.number) == theirs.receipts(root.number)
    assert (
        ChainDatabases(
            databases.genesis, imported.root, imported.shards, databases.piece
        ).findings(0, databases.head, replay=True)
        == []
    )


@pytest.mark.parametrize("name", list(FORGERIES)[::5])
def test_a_forged_block_is_refused_and_leaves_nothing(name):
    databases = new_import(honest().genesis)
    for number in range(1, LAST + 1):
        epoch = Epoch(number)
        if (root := FORGERIES[name][0](epoch)) is not None:
            break
        databases.add(honest_block(number))
    bodies = tuple(epoch.blocks[shard_id].body for shard_id in root.participants)
    with pytest.raises(InvalidInput, match=f"block {number} is invalid"):
        databases.add(SignedBlock(root, bodies))
    databases.add(honest_block(number))
    assert databases.chain.head() == honest_block(number).root

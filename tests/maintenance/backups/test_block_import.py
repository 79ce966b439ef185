"""Imported blocks give the producer's databases, and no lie passes that a follower would find."""

import pytest

from quarkparsec.chain.signed import SignedBlock
from quarkparsec.errors import InvalidInput
from quarkparsec.root.store import RootStore
from quarkparsec.shard.blocks.store import BlockStore
from tests.maintenance.audit import split_books
from tests.maintenance.audit.books import Books
from tests.maintenance.audit.followed_chain import LAST
from tests.maintenance.backups.worlds import new_import
from tests.simulation.clusters.forger import Epoch, honest, honest_block
from tests.simulation.clusters.forgeries import FORGERIES
from tests.simulation.halves import small_pieces

pytestmark = pytest.mark.slow


def test_a_chain_with_a_split_gets_the_same_receipts_and_passes_the_audit():
    made = split_books.books()
    source, databases = RootStore(made.master), new_import(made.genesis)
    roots = [source.require(number) for number in range(1, made.head + 1)]
    with small_pieces(made.piece):
        for root in roots:
            bodies = (
                BlockStore(made.shards[shard_id]).body(root.number)
                for shard_id in root.participants
            )
            databases.add(SignedBlock(root, tuple(bodies)))
    databases.finish()
    assert len(databases.shards) == len(made.shards) > made.genesis.shard_count
    for root in roots:
        for shard_id in root.participants:
            ours, theirs = (
                BlockStore(shards[shard_id]) for shards in (databases.shards, made.shards)
            )
            assert ours.receipts(root.number) == theirs.receipts(root.number)
    assert (
        Books(made.genesis, databases.root, databases.shards, made.piece).findings(
            0, made.head, replay=True
        )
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

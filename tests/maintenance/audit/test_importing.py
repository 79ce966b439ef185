"""An audit that runs the blocks again finds each lie that a follower finds, by the same words.

tests/simulation/test_clusters.py gives the same forgeries to a follower.
"""

import re
from functools import cache

import pytest

from quarkparsec.maintenance.audit.findings import Findings
from quarkparsec.maintenance.audit.replaying import ClusterReplay
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.genesis import first_batch
from quarkparsec.root.store import block_batch
from quarkparsec.shard.blocks.rows import body_batch
from quarkparsec.shard.blocks.store import BlockStore
from tests.maintenance.audit.chain_databases import ChainDatabases
from tests.simulation.clusters.forger import Epoch, honest
from tests.simulation.clusters.forgeries import FORGERIES
from tests.simulation.scenery import SLAVES

pytestmark = pytest.mark.slow


@cache
def databases_before(number):
    """The databases of the honest chain, as they were before a block."""
    world, shards = honest(), {}
    chain, disks = world.node.chain, {each: one.disk for each, one in world.shards.items()}
    master = MemoryStore(first_batch(world.genesis, SLAVES))
    replay = ClusterReplay(
        world.genesis,
        chain,
        disks,
        lambda each: shards.setdefault(each, MemoryStore()),
        Findings(),
        0,
    )
    for root in map(chain.require, range(1, number)):
        replay.follow(root, chain.require(root.number - 1))
        master.write(block_batch(root), sync=False)
        for shard_id in root.participants:
            blocks = BlockStore(disks[shard_id])
            rows = body_batch(blocks.block(root.number), blocks.receipts(root.number))
            shards[shard_id].write(rows, sync=False)
    return ChainDatabases(world.genesis, master, shards, world.piece)


def findings_of(epoch, root):
    """What `audit --all` finds in the databases of a producer that has stored this epoch."""
    databases = databases_before(root.number).copy()
    databases.master.write(block_batch(root), sync=False)
    for shard_id in root.participants:
        block = epoch.blocks[shard_id]
        built = epoch._execute(shard_id, block)
        receipts = (built.receipts * 2)[: len(block.entries)]  # it may not be executable
        databases.shards[shard_id].write(
            built.state.batch | body_batch(block, receipts), sync=False
        )
    for shard_id in range(len(databases.shards), root.shard_count):
        databases.shards[shard_id] = databases.shards[
            shard_id - epoch.parent.shard_count
        ].snapshot()
    return databases.findings(0, root.number, replay=True)


def epochs():
    found = map(Epoch, range(1, len(honest().checker.roots)))
    return (each for each in found if each.blocks)


def test_honest_epochs_that_are_stored_in_this_way_pass():
    for epoch, _ in zip(epochs(), range(5), strict=False):
        assert findings_of(epoch, epoch.root()) == []


@pytest.mark.parametrize("name", FORGERIES)
def test_an_audit_names_a_forgery_as_a_follower_does(name):
    forge, words = FORGERIES[name]
    epoch, root = next((each, root) for each in epochs() if (root := forge(each)))
    found = findings_of(epoch, root)
    assert {each.epoch for each in found} == {root.number}
    assert re.search(words, "\n".join(map(_as_a_follower_says, found))), found


def _as_a_follower_says(finding):
    return (
        finding.reason
        if finding.shard_id is None
        else f"shard {finding.shard_id}: {finding.reason}"
    )

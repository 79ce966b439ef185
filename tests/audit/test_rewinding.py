"""A cluster that has gone back is like one that never had the later blocks."""

from functools import cache

import pytest
from msgspec.structs import replace

from quarkparsec.audit.rewinding import Rewind
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Rejected
from quarkparsec.interfaces.store import prefix_stop
from quarkparsec.root.following.role import NetworkSettings
from quarkparsec.root.store import RootStore
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.state import tables
from tests.simulation.clusters.cluster import Cluster, Stage
from tests.simulation.clusters.forger import Script, honest, honest_block
from tests.simulation.clusters.node import address_of, key_of

FOLLOWER = NetworkSettings(("source",), {address_of("B"): key_of("B")})
LAST = 5
SHARD_TABLES = (
    *(tables.ACCOUNT, tables.STORAGE, tables.CODE, tables.ACCOUNT_NODE, tables.HEAD_KEY),
    *(rows.HEADER, rows.ENTRY, rows.INDEX, rows.BLOOM),
)


@cache
def _follower(head, *, archive):
    stage = Stage(replace(honest().genesis, archive=archive, history_ms=1))
    Script(stage, "source", map(honest_block, range(1, head + 1)))
    cluster = Cluster(stage, "B", ["source"])
    stage.run_for(100)
    stage.run(lambda: not head or cluster.has_applied(honest_block(head).root))
    return cluster


def databases(head=LAST, *, archive=True):
    cluster = _follower(head, archive=archive)
    shards = {shard_id: each.disk.snapshot() for shard_id, each in cluster.shards.items()}
    return cluster.genesis, cluster.master.disk.snapshot(), shards


def contents(_, root, shards):
    found = [
        list(store.scan(table, prefix_stop(table)))
        for store in shards.values()
        for table in SHARD_TABLES
    ]
    return (
        found,
        RootStore(root).head(),
        list(root.scan(b"dk", b"dl")),
        list(root.scan(b"rn", b"ro")),
    )


@pytest.mark.slow
@pytest.mark.parametrize("number", range(LAST))
def test_blocks_states_codes_and_contracts_are_those_of_the_earlier_block(number):
    Rewind(*(ours := databases()), FOLLOWER, number).write()
    assert contents(*ours) == contents(*databases(number))
    assert all(BlockStore(each).root_hash(number + 1) is None for each in ours[2].values())


@pytest.mark.slow
def test_every_transaction_that_goes_is_named():
    _, _, shards = ours = databases()
    rewind = Rewind(*ours, FOLLOWER, 2)

    def indexed():
        tables = (each.scan(rows.INDEX, prefix_stop(rows.INDEX)) for each in shards.values())
        return {key.removeprefix(rows.INDEX) for table in tables for key, _ in table}

    before, dropped = indexed(), [keccak(each.raw) for each in rewind.dropped()]
    rewind.write()
    assert sorted(dropped) == sorted(before - indexed()) != []


def test_a_rewind_that_was_interrupted_between_the_shards_is_completed():
    genesis, root, shards = databases()
    Rewind(genesis, root.snapshot(), {0: shards[0], 1: shards[1]}, FOLLOWER, 2).write()
    Rewind(genesis, root, shards, FOLLOWER, 2).write()
    assert contents(genesis, root, shards) == contents(*databases(2))


@pytest.mark.parametrize(
    ("settings", "number", "words"),
    [
        (FOLLOWER._replace(keys={address_of("A"): key_of("A")}), 2, "would sign two histories"),
        (FOLLOWER, LAST, f"the last block is {LAST}"),
        (FOLLOWER, None, "no block of this cluster is known to be lost"),
    ],
)
def test_a_rewind_is_refused_with_its_reason(settings, number, words):
    with pytest.raises(Rejected, match=words):
        Rewind(*databases(), settings, number)


def test_a_state_that_is_no_longer_kept_is_refused():
    with pytest.raises(Rejected, match="the state of block 1 is no longer kept"):
        Rewind(*databases(archive=False), FOLLOWER, 1).check_has_states()

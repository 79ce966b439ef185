"""The databases of a simulated follower, at each block of one short chain."""

from functools import cache

from msgspec.structs import replace

from quarkparsec.primitives.store import prefix_stop
from quarkparsec.root.signers.role import NetworkSettings
from quarkparsec.root.store import RootStore
from quarkparsec.shard.blocks import rows
from quarkparsec.state import tables
from tests.simulation.clusters.cluster import Cluster, NetworkSimulation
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
    simulation = NetworkSimulation(replace(honest().genesis, archive=archive, history_ms=1))
    Script(simulation, "source", map(honest_block, range(1, head + 1)))
    cluster = Cluster(simulation, "B", ["source"])
    simulation.run_for(100)
    simulation.run(lambda: not head or cluster.has_applied(honest_block(head).root))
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

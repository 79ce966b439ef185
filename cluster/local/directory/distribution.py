"""Hands the databases of a backup or a snapshot to the processes of a new cluster."""

from collections.abc import Sequence
from contextlib import closing
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from cluster.configuration.cluster_file import ClusterConfig
from cluster.disk.durable import copy_file, make_folder, rename
from cluster.disk.leveldb import LevelDBStore
from cluster.disk.shard_folders import shard_folder
from cluster.disk.topology_file import TOPOLOGY_FILE, save_topology
from cluster.disk.workspace import ROOT_FOLDER, check_backup_reserve, put
from cluster.local.directory.hosts import names_here
from quarkparsec.chain.genesis import Genesis
from quarkparsec.root.directory import Directory
from quarkparsec.root.store import RootStore, topology_batch
from quarkparsec.root.topology import first_topology
from quarkparsec.types import ShardId

TOPOLOGY_VERSION: Final = 2**20
"""Far above a new chain's. So restored slaves don't follow the empty master of a host that was forgotten."""


def distribute(unpacked: Path, folder: Path, genesis: Genesis, config: ClusterConfig) -> None:
    """Place the shards as in a new cluster, and move the databases in `unpacked` to this machine's processes in
    `folder`."""
    with closing(LevelDBStore(unpacked / ROOT_FOLDER)) as root:
        chain, contracts = RootStore(root), Directory(root, genesis)
        topology = first_topology(config.places(), chain.head().shard_count, config.replicas)
        topology = replace(topology, version=TOPOLOGY_VERSION)
        put(root, topology_batch(topology))
        for block in contracts.missing(chain):  # a master would do it, too, but start late
            put(root, contracts.take(block))
    here = names_here(config)
    masters = [folder / master.name for master in config.masters if master.name in here]
    _hand_out(unpacked / ROOT_FOLDER, masters)
    for slave in here & {slave.name for slave in config.slaves}:
        make_folder(folder / slave)
        save_topology(folder / slave / TOPOLOGY_FILE, topology)
    for shard_id, group in enumerate(topology.groups):
        name = shard_folder(ShardId(shard_id))
        _hand_out(
            unpacked / name, [folder / replica / name for replica in here & set(group.replicas)]
        )


def _hand_out(database: Path, places: Sequence[Path]) -> None:
    """Move `database` to the first of `places`, and copy it to the others. With hard links, one damaged byte would be
    in all replicas."""
    for place in places[1:]:
        make_folder(place)
        for file in database.iterdir():
            check_backup_reserve(place)
            copy_file(file, place / file.name)
    if places:
        rename(database, places[0])

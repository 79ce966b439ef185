"""Where the databases of each shard are.

The topology of the root chain says which slaves have a replica of a shard. After a move, the folder there may still
have the name of a finished copy, if the slave stopped before it could rename it. A shard that was just split off may
have no folder yet; then the folder of its parent, which has not split yet, holds the entries of both.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from cluster.disk.shard_folders import shard_folder
from quarkparsec.root.topology import Topology
from quarkparsec.types import ShardId


def candidates(topology: Topology, shard_id: ShardId, name: str, data_dir: Path) -> Iterator[Path]:
    """Folders that may hold a slave's replica of a shard, relative to the data directory, the most likely first."""
    slave = Path(name)
    yield slave / shard_folder(shard_id)
    copies = (data_dir / slave).glob(f"{shard_folder(shard_id)}.whole-*")
    yield from (path.relative_to(data_dir) for path in sorted(copies))
    before = topology.shard_count // 2
    if shard_id >= before > 0:
        yield slave / shard_folder(ShardId(shard_id - before))

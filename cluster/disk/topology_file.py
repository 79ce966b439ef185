"""The last topology that a slave has received, in a file with a checksum."""

from pathlib import Path
from typing import Final

from cluster.disk import bounded
from cluster.disk.durable import write_file
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Corrupt
from quarkparsec.root.topology import Topology

TOPOLOGY_FILE: Final = "topology"
_DIGEST_BYTES: Final = 8


def load_topology(path: Path) -> Topology | None:
    """Load the topology at `path`. Returns None if the file is missing. Raises Corrupt."""
    if not path.exists():
        return None
    saved = bounded.read_file(path, bounded.NOTE)
    digest, encoded = saved[:_DIGEST_BYTES], saved[_DIGEST_BYTES:]
    if keccak(encoded)[:_DIGEST_BYTES] != digest:
        raise Corrupt("the saved topology is damaged")
    return Topology.decode(encoded)


def save_topology(path: Path, topology: Topology) -> None:
    """Save a topology durably and atomically. If this is interrupted, the previous one remains."""
    encoded = topology.encode()
    write_file(path, keccak(encoded)[:_DIGEST_BYTES] + encoded)

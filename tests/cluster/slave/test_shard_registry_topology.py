"""A slave saves the last topology that it received."""

from pathlib import Path

import pytest

from cluster.disk.topology_file import load_topology, save_topology
from quarkparsec.errors import Corrupt
from quarkparsec.root.topology import SlavePlace, first_topology
from tests.cluster.one_loop import make_identity
from tests.cluster.slave.first_slave import open_slave
from tests.cluster.steady_loop import run_steadily

TOPOLOGY = first_topology((SlavePlace("slave-0", "127.0.0.1", 1),), 4)


def test_there_is_no_topology_at_first(tmp_path: Path) -> None:
    assert load_topology(tmp_path / "topology") is None


def test_the_last_topology_is_loaded(tmp_path: Path) -> None:
    for topology in (TOPOLOGY, TOPOLOGY.divided()):
        save_topology(tmp_path / "topology", topology)
        assert load_topology(tmp_path / "topology") == topology
    assert [path.name for path in tmp_path.iterdir()] == ["topology"]


def test_a_damaged_topology_is_corrupt(tmp_path: Path) -> None:
    """Any flipped bit counts. A wrong version would keep the slave from following any master."""
    path = tmp_path / "topology"
    save_topology(path, TOPOLOGY)
    saved = path.read_bytes()
    for place in range(len(saved)):
        path.write_bytes(saved[:place] + bytes((saved[place] ^ 0x80,)) + saved[place + 1 :])
        with pytest.raises(Corrupt, match="topology is damaged"):
            load_topology(path)


def test_a_slave_with_a_damaged_topology_waits_for_the_masters(tmp_path: Path) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path)
        open_slave(identity).close()
        path = tmp_path / "slave-0" / "topology"
        path.write_bytes(path.read_bytes()[:-3])
        slave = open_slave(identity)
        assert set(slave.registry.led) == set(slave.registry.shards)
        slave.close()

    run_steadily(scene())

"""The identity of a cluster, as its processes load it at their start."""

from pathlib import Path

import pytest

from cluster.bus.identity import load_identity
from cluster.local.directory.layout import DataDirectory
from quarkparsec.errors import InvalidInput
from quarkparsec.wire.session import Peer, Role
from tests.cluster.devnet import ORDINARY


@pytest.fixture
def directory(tmp_path: Path) -> DataDirectory:
    """A data directory after its first start."""
    made = DataDirectory(tmp_path)
    made.prepare(ORDINARY)
    return made


def test_an_identity_has_the_contents_of_the_data_directory(directory: DataDirectory) -> None:
    identity = load_identity(directory.config)
    assert identity.folder == directory.path
    assert identity.secret == directory.secret.read_bytes()
    assert identity.genesis.chain_id == 20_803
    assert identity.credentials(Role.SLAVE, "slave-0").me == Peer(Role.SLAVE, "slave-0")


def test_a_cluster_can_change_the_block_interval_of_its_chain(tmp_path: Path) -> None:
    hashes = set()
    for pace_ms in (None, 7):
        directory = DataDirectory(tmp_path / str(pace_ms))
        directory.prepare(ORDINARY._replace(min_epoch_ms=pace_ms))
        genesis = load_identity(directory.config).genesis
        assert genesis.min_epoch_ms == (20 if pace_ms is None else pace_ms)
        hashes.add(genesis.hash)
    assert len(hashes) == 1


@pytest.mark.parametrize("name", ["genesis", "secret", "config"])
def test_a_missing_file_is_invalid_input(directory: DataDirectory, name: str) -> None:
    path: Path = getattr(directory, name)
    path.unlink()
    with pytest.raises(InvalidInput, match="cannot read"):
        load_identity(directory.config)


def test_a_truncated_secret_is_refused(directory: DataDirectory) -> None:
    directory.secret.write_bytes(b"short")
    with pytest.raises(InvalidInput, match="must hold 32 bytes"):
        load_identity(directory.config)

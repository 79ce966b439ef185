"""What `new-cluster` says about the producer's key."""

import pytest
from click.testing import CliRunner

from cluster.commands import new_genesis
from cluster.commands.operating import new_cluster
from cluster.network.keys import KEY_FILE, key_beside

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("has_key", [True, False])
def test_a_missing_key_of_the_producer_gets_a_warning(has_key, tmp_path):
    genesis, data_dir = tmp_path / "genesis.json", tmp_path / "data"
    made = CliRunner().invoke(
        new_genesis.main, ["--chain-id", "4711", "--free-gas", "--output", str(genesis)]
    )
    assert made.exit_code == 0, made.output
    if not has_key:
        key_beside(genesis).unlink()
    flags = "--genesis", str(genesis), "--data-dir", str(data_dir)
    result = CliRunner().invoke(new_cluster.main, [*flags, "127.0.0.2", "127.0.0.3", "127.0.0.4"])
    assert result.exit_code == 0, result.output
    assert (data_dir / KEY_FILE).exists() == has_key
    assert ("no host can sign blocks" in result.stderr) != has_key

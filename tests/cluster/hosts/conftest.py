"""The files of a new cluster whose hosts are loopback addresses."""

import pytest
from click.testing import CliRunner

from cluster.commands.entry import main
from cluster.local.directory.layout import DataDirectory


@pytest.fixture
def made(tmp_path):
    """The data directory, with `cluster.tgz` beside it."""
    line = (
        f"new-cluster --genesis devnet --data-dir {tmp_path}/made --bundle {tmp_path}/cluster.tgz"
    )
    result = CliRunner().invoke(main, [*line.split(), "127.0.0.1", "127.0.0.2", "127.0.0.3"])
    assert result.exit_code == 0, result.output
    return DataDirectory(tmp_path / "made")

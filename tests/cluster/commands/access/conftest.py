"""The data directory of a cluster that doesn't run, and the `quarkparsec` command for it."""

import pytest
from click.testing import CliRunner

from cluster.commands.entry import main
from cluster.local.directory.layout import DataDirectory
from tests.cluster.devnet import ORDINARY


@pytest.fixture
def directory(tmp_path):
    made = DataDirectory(tmp_path / "data")
    made.prepare(ORDINARY._replace(rpc_port=0, admin_port=0, changes={"authentication": True}))
    return made


@pytest.fixture
def command(directory):
    def run(*words, status=0, stdin=None):
        line = [*map(str, words), "--data-dir", str(directory.path)]
        result = CliRunner().invoke(main, line, input=stdin, catch_exceptions=False)
        assert result.exit_code == status, result.output
        return result.output.strip()

    return run

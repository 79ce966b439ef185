"""What the launcher says of its Python."""

import pytest

from cluster.local.console import banner
from cluster.local.directory.layout import DataDirectory
from quarkparsec.jsonrpc.answers.cluster import ClusterState
from tests.cluster.devnet import ORDINARY
from tests.jsonrpc.answers.samples import sample

STATUS = sample(ClusterState)


@pytest.mark.parametrize("is_optimised", [False, True])
def test_only_a_python_that_is_not_optimised_is_mentioned(tmp_path, monkeypatch, is_optimised):
    monkeypatch.setattr(banner, "is_optimised", lambda: is_optimised)
    directory = DataDirectory(tmp_path)
    lines = banner.banner(directory.prepare(ORDINARY), directory, STATUS, {})
    assert any("not an optimised" in line for line in lines) is not is_optimised

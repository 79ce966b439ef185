"""What the launcher says of its Python."""

import pytest

from cluster.local.console import banner
from cluster.local.directory.layout import DataDirectory
from tests.cluster.devnet import ORDINARY

STATUS = {"shardCount": "0x1", "chainId": "0x1", "epoch": "0x0", "slaves": [], "shards": []}


@pytest.mark.parametrize("is_optimised", [False, True])
def test_only_a_python_that_is_not_optimised_is_mentioned(tmp_path, monkeypatch, is_optimised):
    monkeypatch.setattr(banner, "is_optimised", lambda: is_optimised)
    directory = DataDirectory(tmp_path)
    lines = banner.banner(directory.prepare(ORDINARY), directory, STATUS, {})
    assert any("not an optimised" in line for line in lines) is not is_optimised

"""The benchmark of the public port, in a small run."""

from __future__ import annotations

from pathlib import Path

import orjson
import pytest
from benchmarks.door import door
from click.testing import CliRunner

pytestmark = pytest.mark.processes


def test_a_thousand_subscribers_hear_of_every_block(tmp_path: Path) -> None:
    path = tmp_path / "door.json"
    options = ["--questions", "100", "--blocks", "200", "--heads", "3", "--json", str(path)]
    assert CliRunner().invoke(door, options, catch_exceptions=False).exit_code == 0
    saved = orjson.loads(path.read_bytes())
    assert saved["subscribers"]["samples"] == 3_000
    assert list(saved["answers"]) == [
        "eth_blockNumber",
        "eth_getBalance",
        "eth_call",
        "eth_getLogs",
    ]

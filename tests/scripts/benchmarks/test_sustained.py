"""The sustained rates say how long they have lasted."""

from __future__ import annotations

import orjson
import pytest
from benchmarks.command import main
from benchmarks.ordinary.flood import SeenBlock
from benchmarks.sustained import slowest_rate
from click.testing import CliRunner


def test_the_slowest_sixth_shows_a_stall():
    counts = [99, 10, 10, 10, 10, 4, 10]
    blocks = [
        SeenBlock(at_s, [0] * each)
        for at_s, each in zip((0, 1, 3, 5, 7, 9, 12), counts, strict=True)
    ]
    assert slowest_rate(blocks) == 2


@pytest.mark.processes
def test_a_load_whose_users_are_used_up_early_is_a_miss(tmp_path):
    options = "--load plain-token --shards 1 --slaves 1 --users 1000 --seconds 600 --alone"
    done = CliRunner().invoke(main, f"sustained {options} --json '{tmp_path}/saved.json'")
    assert (done.exit_code, "used up early" in done.output) == (1, True)
    found = orjson.loads((tmp_path / "saved.json").read_bytes())["sustained"]["plain-token"]
    assert 0 < found["seconds"] < 600
    assert 0 < found["per_s"] * found["seconds"] < 1_000

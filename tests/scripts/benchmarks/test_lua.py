"""The whole command on a real cluster, with a small load."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.scripts.benchmarks.small_run import one_cluster, results_of


@pytest.mark.processes
def test_every_load_commits_all_its_payments(tmp_path: Path) -> None:
    with one_cluster("benchmarks.lua"):
        saved = results_of("lua --rounds 1 --transactions 60 --senders 12", tmp_path)["slaves"]
    assert {slaves: len(loads) for slaves, loads in saved.items()} == {"1": 2, "2": 8, "4": 2}
    for loads in saved.values():
        for (report,) in loads.values():
            assert (report["committed"], report["failed"], report["flawless"]) == (60, 0, True)

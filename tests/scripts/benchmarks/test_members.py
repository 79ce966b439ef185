"""The benchmark of members, on real clusters."""

import pytest
from benchmarks import members

from tests.scripts.benchmarks.small_run import results_of


@pytest.mark.processes
def test_the_cost_and_both_delays_are_measured(tmp_path, monkeypatch):
    for goal in ("COST_GOAL", "DELAY_MS_GOAL"):
        monkeypatch.setattr(members, goal, float("inf"))
    saved = results_of("members --members 1 --seconds 1 --transactions 50 --rounds 1", tmp_path)
    assert len(saved["extra_cores"]) == 1
    assert min(map(min, saved["delays_ms"])) > 0

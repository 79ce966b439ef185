"""The benchmark of followers, on real clusters."""

import pytest
from benchmarks import network

from tests.scripts.benchmarks.small_run import results_of


@pytest.mark.processes
def test_every_part_has_its_figures(tmp_path, monkeypatch):
    for goal in ("FOLLOWER_CPU_GOAL", "DELAY_MS_GOAL", "SERVING_GOAL"):
        monkeypatch.setattr(network, goal, float("inf"))
    saved = results_of("network --transactions 50 --rounds 1 --followers 2 --blocks 1", tmp_path)
    assert min(saved["keeping_up"]["cpu_us"][0]) > 0
    assert saved["keeping_up"]["delays_ms"]
    assert (list(saved["serving"]), len(saved["syncing"])) == (["0", "2"], 2)

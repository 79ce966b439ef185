"""The comparison with anvil says what it needs, and compares medians."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest
from benchmarks.anvil import costs, find_anvil, install_anvil, medians
from benchmarks.reads import Served

from cluster.commands.loadtest.report import Latency
from quarkparsec.errors import Unavailable
from tests.scripts.benchmarks.small_run import results_of


def test_without_anvil_and_npm_it_says_what_to_install(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    assert find_anvil() is None
    with pytest.raises(Unavailable, match="install foundry, or Node"):
        install_anvil()


def test_one_lucky_run_does_not_change_the_ratio() -> None:
    ours, theirs = ([Served(rate, 0, None) for rate in rates] for rates in ((1, 2, 99), (4, 4, 1)))
    assert medians(ours, theirs) == [2, 0, 4, 0, "0.50"]


def test_the_costs_are_medians_but_the_wait_is_the_longest() -> None:
    ours = [Served(9, us, Latency(1, 0, 0, ms)) for us, ms in ((400, 5), (800, 70), (1, 6))]
    assert costs(ours, [Served(3, 100, None)]) == [9, 400, 70, 3, 100, "0.250"]


@pytest.mark.processes
def test_without_npm_the_cluster_takes_every_load_but_the_swaps(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    sizes = "--rounds 1 --transactions 8 --questions 100 --uses 8 --shards 2"
    saved = results_of(f"against-anvil --alone {sizes}", tmp_path)
    assert [list(row) for row in saved["against-anvil"]] == 14 * [["load", "batch", "ours"]]
    assert [row[0] for row in saved["tables"][1]["rows"]] == ["payment", "one ERC-20 token"]

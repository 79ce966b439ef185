"""The comparison with anvil says what it needs, and compares medians."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest
from benchmarks.anvil import find_anvil, install_anvil, medians
from benchmarks.reads import Served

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


@pytest.mark.processes
def test_the_cluster_can_take_every_load_alone(tmp_path: Path) -> None:
    saved = results_of(
        "against-anvil --alone --rounds 1 --transactions 8 --questions 100 --shards 2", tmp_path
    )
    assert [list(row) for row in saved["against-anvil"]] == 12 * [["load", "batch", "ours"]]

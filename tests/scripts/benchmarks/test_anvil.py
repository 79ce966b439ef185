"""The comparison with anvil says what it needs, and compares medians."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest
from benchmarks.anvil.anvil import find_anvil
from benchmarks.anvil.rounds import Scores
from benchmarks.reads import Served

from quarkparsec.errors import Unavailable


def test_without_anvil_and_npm_it_says_what_to_install(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    with pytest.raises(Unavailable, match="install foundry, or Node"):
        find_anvil()


def test_one_lucky_run_does_not_change_the_ratio() -> None:
    ours, theirs = ([Served(rate, 0, None) for rate in rates] for rates in ((1, 2, 99), (4, 4, 1)))
    assert Scores(ours, theirs).ratio == 0.5

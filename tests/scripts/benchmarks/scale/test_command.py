"""The whole command on real clusters, with tiny loads."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.scripts.benchmarks.small_run import results_of

pytestmark = pytest.mark.processes


def test_measured_costs_become_a_picture_that_calls_itself_a_model(tmp_path: Path) -> None:
    picture = tmp_path / "scale.svg"
    saved = results_of(
        f"scale --shards 4 --epochs 1 --transactions 8 --plot '{picture}'", tmp_path
    )
    assert saved["costs"]["lent"]["gas"] > saved["costs"]["across"]["gas"] > 50_000
    assert all(each["128"]["per_s"] > 0 for each in saved["model"].values())
    assert "a model" in picture.read_text()


def test_each_token_is_flooded_and_drawn(tmp_path: Path) -> None:
    picture = tmp_path / "spread.svg"
    saved = results_of(f"spread --slaves 2 --transactions 8 --plot '{picture}'", tmp_path)
    assert [0.5 <= each["share"] < 1 for each in saved["spread"]["2"].values()] == [True] * 3
    assert "busiest slave" in picture.read_text()

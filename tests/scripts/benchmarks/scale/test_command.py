"""The whole command on real clusters, with tiny loads."""

from __future__ import annotations

from pathlib import Path
from unittest.mock import patch

import pytest

from tests.scripts.benchmarks.small_run import results_of

pytestmark = pytest.mark.processes


def test_measured_costs_become_a_picture_that_calls_itself_a_model(tmp_path: Path) -> None:
    picture = tmp_path / "scale.svg"
    # With loads this small, either token may be the faster one, which would be a miss.
    with patch("benchmarks.scale.command._fastest", return_value="spread"):
        saved = results_of(
            f"scale --rounds 1 --shards 4 --epochs 1 --transactions 8 --plot '{picture}'", tmp_path
        )
    (costs,) = saved["costs"]
    assert costs["lent"]["gas"] > costs["across"]["gas"] > 50_000
    assert all(each["128"][0]["per_s"] > 0 for each in saved["model"].values())
    assert [row[0] for row in saved["tables"][-1]["rows"]] == ["unspread", "spread"]
    assert "a model" in picture.read_text()


def test_each_token_is_flooded_and_drawn(tmp_path: Path) -> None:
    picture = tmp_path / "spread.svg"
    saved = results_of(f"spread --slaves 2 --transactions 8 --plot '{picture}'", tmp_path)
    assert [0.5 <= each["share"] < 1 for each in saved["spread"]["2"].values()] == [True] * 3
    assert "busiest slave" in picture.read_text()

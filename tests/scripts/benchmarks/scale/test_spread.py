"""The benchmark of a spread token on a real cluster, with tiny loads."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.scripts.benchmarks.small_run import results_of

pytestmark = pytest.mark.processes


def test_both_tokens_are_flooded_and_both_slaves_work(tmp_path: Path) -> None:
    saved = results_of("spread --slaves 2 --transactions 8", tmp_path)
    assert [0.5 <= each["share"] < 1 for each in saved["spread"]["2"].values()] == [True] * 2

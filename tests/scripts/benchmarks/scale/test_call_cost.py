"""CPU times are compared at equally large blocks."""

from __future__ import annotations

import pytest
from benchmarks.command import main
from benchmarks.scale import call_cost
from benchmarks.scale.check import Measured
from benchmarks.scale.setting import Modelled
from click.testing import CliRunner

from tests.scripts.benchmarks.small_run import results_of


@pytest.fixture(autouse=True)
def _clusters(monkeypatch):
    """Real blocks have 200 calls for each slave. The model's take half of the backlog, but at most 1,000."""

    def run_all(settings, jobs):
        (one,) = settings
        assert not one.is_scaled
        blocks = [1] * one.warm + [min(1_000, one.backlog // 2)] * one.epochs
        return [Modelled(2_000, 5, 1, {"slave": [0.2, 0.6]}, blocks, False, {})]

    monkeypatch.setattr(call_cost, "run_all", run_all)
    monkeypatch.setattr(
        call_cost, "on_processes", lambda one, **_: Measured(900, 500, 200 * one.slaves)
    )


def test_the_models_backlog_grows_until_its_blocks_are_as_large_as_the_real_ones(tmp_path):
    (table,) = results_of("call-cost --load coin --slaves 4", tmp_path)["tables"]
    assert [row[1:] for row in table["rows"]] == [["4", "800", "800", "400", "500", "-20%"]]


def test_blocks_that_stay_smaller_are_a_miss():
    done = CliRunner().invoke(main, "call-cost --load coin --slaves 16")
    assert (done.exit_code, "16 slaves differ" in done.output) == (1, True)

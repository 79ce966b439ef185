"""The node's own processes, in virtual time: a busy token spreads by itself, and the tokens of one pool don't."""

import pytest

from tests.scripts.benchmarks.small_run import results_of


@pytest.mark.processes
def test_the_master_spreads_a_stablecoin_but_nothing_for_one_pool(tmp_path):
    options = (
        "--load coin --load pool --slaves 8 --min-epoch-ms 250 --warm 14 --epochs 1 --no-check"
    )
    found = results_of(f"scale {options}", tmp_path)["scale"]
    assert {run["load"]: run["spread"] for run in found} == {"coin": 1, "pool": 0}

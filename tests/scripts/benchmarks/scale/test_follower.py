"""The node's own processes, in virtual time: a follower imports what a run of the model has left."""

import pytest

from tests.scripts.benchmarks.small_run import results_of


@pytest.mark.processes
def test_a_follower_imports_the_producers_chain_and_both_are_charged(tmp_path):
    options = "--load token --slaves 2 --backlog 60 --warm 8 --epochs 2"
    found = results_of(f"scale-follower {options}", tmp_path)["follower"]["token"]["follower"]
    assert found["per_s"] > 0
    assert [share > 0 for share in found["busy"]["slave"] + found["busy"]["master"]] == [True] * 3
    assert found["serving_us"].keys() == {"gateway", "master", "slave"}

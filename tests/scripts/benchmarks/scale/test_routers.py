"""The loads with one router or one factory succeed on real clusters."""

import shutil

import pytest

from tests.scripts.benchmarks.small_run import results_of


@pytest.mark.processes
@pytest.mark.skipif(shutil.which("npm") is None, reason="the contracts come from npm")
def test_every_load_succeeds_on_one_slave_and_on_two(tmp_path):
    sizes = "--rounds 1 --transactions 16 --shards 2 --pairs 2 --real-time"
    found = results_of(f"routers {sizes} --anywhere --scattered", tmp_path)["routers"]
    assert list(found) == ["markets", "routed", "v2", "safes"]
    assert all(each["1"][0]["share"] == 1 > each["2"][0]["share"] for each in found.values())

"""The node's own processes, in virtual time: a load that divides gets the slaves that are started."""

import pytest

from tests.scripts.benchmarks.small_run import results_of


@pytest.mark.processes
def test_a_stablecoin_gets_a_second_shard_and_one_pool_does_not(tmp_path):
    options = "--load coin --load pool --slaves 2 --hurried --min-epoch-ms 2000"
    found = results_of(f"growth {options}", tmp_path)["growth"]
    assert [stage["shards"] for stage in found["coin"][0]] == [1, 2]
    assert [stage["shards"] for stage in found["pool"][0]] == [1]
    assert found["pool"][1].endswith("run one after another")

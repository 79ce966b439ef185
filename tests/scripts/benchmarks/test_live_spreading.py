"""The benchmark follows a token from before its spreading to after it."""

import pytest

from tests.scripts.benchmarks.small_run import results_of


@pytest.mark.processes
def test_the_load_goes_on_before_and_after(tmp_path):
    options = "--slots 2000 --users 20 --seconds 1 --shards 2 --slaves 1 --min-epoch-ms 20"
    rates = {
        stage: per_s
        for stage, _, per_s, *_ in results_of(f"live-spreading {options}", tmp_path)["stages"]
    }
    assert min(rates["before"], rates["after"]) > 0

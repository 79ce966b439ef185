"""Three hosts with a round trip of 50 ms between them execute calls over all shards, and none fails.

QUARKPARSEC_DELAYED_TRANSACTIONS sets the size of each load.
"""

import pytest

from tests.scripts.benchmarks.small_run import results_of
from tests.settings import amount
from tests.system.hosts.network import Network

TRANSACTIONS = amount("DELAYED_TRANSACTIONS", 80)


@pytest.mark.processes
def test_payments_swaps_and_a_spread_token_succeed_with_a_delay_between_the_hosts(
    tmp_path, monkeypatch
):
    monkeypatch.setattr("benchmarks.distant.command.Network", Network)
    options = f"--round-trip-ms 50 --transactions {TRANSACTIONS} --probes 1"
    reports = results_of(f"distant {options}", tmp_path)["distant"]["50"].values()
    assert [(each["committed"], each["failed"], each["errors"]) for each in reports] == 3 * [
        (TRANSACTIONS, 0, {})
    ]

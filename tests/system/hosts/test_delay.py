"""Three hosts with a round trip of 50 ms between them execute calls over all shards, and none fails.

QUARKPARSEC_DELAYED_TRANSACTIONS sets the wallets of each load.
"""

import pytest
from benchmarks.growth.running import run_once
from benchmarks.growth.setting import Setting, Style, on_distant_hosts, shape_of_slaves

from tests.scripts.benchmarks.small_run import short_runs
from tests.settings import amount
from tests.system.hosts.network import Network

TRANSACTIONS = amount("DELAYED_TRANSACTIONS", 80)


@pytest.mark.processes
@pytest.mark.parametrize("load", ["ether", "swaps", "coin-spread"])
def test_payments_swaps_and_a_spread_token_succeed_with_a_delay_between_the_hosts(
    load, monkeypatch
):
    """A wallet ends the run unless its transaction succeeds."""
    monkeypatch.setattr("benchmarks.growth.nodes.Network", Network)
    shape = on_distant_hosts(shape_of_slaves(3), 50)
    with short_runs():
        run = run_once(
            Setting(load, Style.WALLETS, shape, factor=1, seconds=3, backlog=TRANSACTIONS)
        )
    assert run.counted.per_s > 0

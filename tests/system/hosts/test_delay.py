"""Three hosts with a round trip of 50 ms between them execute calls over all shards, and none fails.

With `pytest -s`, the rates and latencies are printed. QUARKPARSEC_DELAYED_TRANSACTIONS sets the size of each load.
"""

import pytest
from benchmarks.hindered import LOADS, TIMEOUT_S, show_loads
from benchmarks.local_cluster import Node
from benchmarks.results import Results

from cluster.commands.loadtest.command import funded_wallets
from tests.settings import amount
from tests.system.hosts.running_hosts import RunningHosts, url

TRANSACTIONS = amount("DELAYED_TRANSACTIONS", 80)
ROUND_TRIP_MS = 50


class Remote(Node):
    processes = {}  # noqa: RUF012 - in place of a property


@pytest.mark.processes
def test_swaps_and_a_spread_token_succeed_with_a_delay_between_the_hosts(tmp_path):
    plan = {"senders": min(100, TRANSACTIONS // 10), "probes": min(20, TRANSACTIONS // 80)}
    with RunningHosts(tmp_path) as hosts, hosts.network.delayed(ROUND_TRIP_MS):
        node = Remote(url(1), 0, funded_wallets())
        reports = {
            name: node.try_load(load, TRANSACTIONS, timeout_s=TIMEOUT_S, **plan)
            for name, load in LOADS.items()
        }
    show_loads(Results(), f"three hosts, {ROUND_TRIP_MS} ms apart", reports)
    for each in reports.values():
        assert (each.committed, each.failed, each.errors) == (TRANSACTIONS, 0, {})

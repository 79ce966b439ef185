"""A cluster for each file of attacks, and a check after each attack that it did no harm.

The files don't share one: how much a process's memory grows depends on what its allocator has been through.
"""

from collections.abc import Iterator

import pytest

from quarkparsec.jsonrpc.limits import RPC_BUDGET_PER_SECOND
from tests.system.attacks.target import Target
from tests.system.processes.call_places import until_gateway_runs_calls
from tests.system.processes.running_cluster import RunningCluster


@pytest.fixture(scope="module")
def running(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Target]:
    """A new cluster that has already executed a payment and a call. It treats its clients as a public chain does."""
    flags = ("--client-budget", str(RPC_BUDGET_PER_SECOND), "--rpc.allow-unprotected-txs=false")
    with RunningCluster(tmp_path_factory.mktemp("attacked") / "data", *flags) as cluster:
        target = Target(cluster)
        target.transfer()
        until_gateway_runs_calls(cluster.url)
        with target.watch:
            yield target


@pytest.fixture
def target(running: Target) -> Iterator[Target]:
    """The cluster. After the test, the same processes must be running, without errors or freezes."""
    before = running.pids()
    running.new_faults()
    running.watch.freezes.clear()
    yield running
    assert running.pids() == before
    assert running.new_faults() == []
    running.transfer()
    assert running.watch.freezes == []

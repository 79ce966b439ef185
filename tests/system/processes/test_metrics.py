"""An operator watches a cluster with three replicas, through its metrics and its log, while its processes fail."""

import json
import re
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from operator import gt
from pathlib import Path
from typing import Any

import pytest
import requests

from cluster.metrics.catalogue import Metric
from tests.cluster.metrics.queries import ALERTS, TARGETS, Scrape
from tests.patience import PATIENCE_S, wait_for
from tests.system.followers.clusters import cluster_in, devnet_with
from tests.system.followers.members import listed
from tests.system.processes.contracts import REMEMBERS_SENDER
from tests.system.processes.failover import gateways, leader, paused
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.web3_wallets import ALICE, BOB, CAROL, FEES, send

pytestmark = pytest.mark.processes

PROCESSES = {f"{kind}-{number}" for kind in ("master", "slave", "gateway") for number in range(3)}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RunningCluster]:
    folder = tmp_path_factory.mktemp("cluster") / "data"
    with RunningCluster(folder, "--replicas", "3", "--log-format", "json") as running:
        yield running


def until(url: str, holds: Callable[[Scrape], object]) -> Scrape:
    """The first scrape for which something holds."""

    def look() -> Scrape | None:
        found = Scrape(requests.get(f"{url}/metrics", timeout=PATIENCE_S).text)
        return found if holds(found) else None

    return wait_for(look, "the metrics never showed it", 0.2)


def is_whole(found: Scrape) -> bool:
    return (
        set(found.by("process", "process_start_time_seconds")) == PROCESSES
        and set(found.by("shard", "replica_up").values()) == {3}
        and all(found.by("shard", "shard_up").values())
    )


def with_transactions(url: str, count: float) -> Scrape:
    return until(url, lambda now: is_whole(now) and now.total("transactions_total") >= count)


def warnings_of(cluster: RunningCluster, words: str) -> int:
    """How many warnings on the console begin with some words. Once its packages are there, it has only JSON."""
    *lines, _ = (cluster.data_dir.parent / "launcher.log").read_text().split("\n")
    records = [json.loads(line) for line in lines if "Installed" not in line]
    return sum(
        each["level"] == "warning" and each["message"].startswith(words) for each in records
    )


def check_lanes(cluster: RunningCluster) -> None:
    """Send the first transactions of a chain. Every gateway shows each of them in its lane."""
    w3: Any = cluster.web3()
    until(cluster.url, is_whole)
    contract = send(w3, ALICE, data=REMEMBERS_SENDER, **FEES)["contractAddress"]
    before = with_transactions(cluster.url, 1)
    wanted = [(ALICE, BOB.address), *[(CAROL, contract)] * 2, *[(ALICE, CAROL.address)] * 3]
    gas = sum(send(w3, sender, to=to, value=1, **FEES)["gasUsed"] for sender, to in wanted)
    for url in gateways(cluster):
        after = with_transactions(url, 7)

        def more(label: str, name: str, after: Scrape = after) -> dict[str, float]:
            old = before.by(label, name)
            return {key: value - old.get(key, 0) for key, value in after.by(label, name).items()}

        assert more("lane", "transactions_total") == {"in_shard": 1, "tickets": 2, "transfers": 3}
        assert more("ending", "tickets_total")["executed"] == 2
        assert more("shard", "shard_gas_total")["2"] == gas
        assert more("shard", "shard_cpu_seconds_total")["2"] > 0
        assert more("method", "rpc_requests_total")["eth_sendRawTransaction"] == 6
        assert all(more("phase", "epoch_phase_seconds_sum").values())


def test_whatever_the_alerts_and_the_dashboard_name_is_exported(
    cluster: RunningCluster, tmp_path
) -> None:
    with cluster_in(tmp_path, "members", *devnet_with(tmp_path, members=listed("a"))) as other:
        of_members = until(other.url, lambda now: now.by("member", "member_signing")).samples
    samples = *of_members, *until(cluster.url, is_whole).samples
    labels = {each.name: set(each.labels) for each in samples}
    assert all({each.full_name, f"{each.full_name}_sum"} & set(labels) for each in Metric)
    for query in (*ALERTS, *TARGETS):
        names = re.findall(r"quarkparsec_\w+", query["expr"])
        known = {"job", "instance"}.union(*(labels[name] for name in names))
        used = re.findall(r"by \((.*?)\)|\$labels\.(\w+)|\{\{(\w+)\}\}|(\w+)=~?\"", str(query))
        assert {label for found in used for label in "".join(found).split(", ")} <= known, query
        # Otherwise, several gateways would count several times.
        assert not names or re.search(r"\b(?:max|min)\b", query["expr"]), query


def test_a_client_cannot_invent_a_label(cluster: RunningCluster) -> None:
    batch: Any = [
        {"jsonrpc": "2.0", "id": each, "method": f"invented_{each}"} for each in range(20)
    ]
    requests.post(cluster.url, json=batch, timeout=PATIENCE_S)
    found = until(cluster.url, lambda now: now.by("code", "rpc_errors_total").get("-32601") == 20)
    assert found.by("method", "rpc_requests_total")["unknown"] == 20
    assert "invented" not in str(found.samples)


def test_each_transaction_counts_once_across_a_split_and_a_slave_that_hangs(
    cluster: RunningCluster,
) -> None:
    check_lanes(cluster)
    operator, count = Operator(cluster), until(cluster.url, is_whole).total("transactions_total")
    operator.reshard(8)
    operator.wait_until_swept()
    until(cluster.url, lambda now: now.by("", "replica_up") == {"": 24})
    slave = operator.holders()[int(ALICE.address, 16) % 8]
    warned = warnings_of(cluster, f"{slave} disconnected")
    with paused(cluster, slave):
        found = until(cluster.url, lambda now: now.by("process", "process_up")[slave] == 0)
        assert slave not in found.by("process", "transactions_total")
        wait_for(lambda: warnings_of(cluster, f"{slave} disconnected") > warned, "no warning")
        wait_for(lambda: slave not in operator.holders(), "no other replica leads")
        send(cluster.web3(), ALICE, to=CAROL.address, value=1, **FEES)
    found = with_transactions(cluster.url, count + 1)
    assert (
        found.total("transactions_total") == found.total("shard_transactions_total") == count + 1
    )


def test_a_slave_that_is_restarted_between_two_scrapes_is_named(cluster: RunningCluster) -> None:
    def traces(found: Scrape) -> tuple[float, ...]:
        return (
            found.by("process", "process_start_time_seconds")["slave-1"],
            found.by("slave", "slave_disconnects_total")["slave-1"],
            warnings_of(cluster, "slave-1 disconnected"),
            warnings_of(cluster, "slave-1 was killed"),
        )

    before = traces(until(cluster.url, is_whole))
    cluster.kill("slave-1")
    until(
        cluster.url, lambda now: is_whole(now) and all(map(gt, traces(now), before, strict=False))
    )


def test_the_slaves_are_shown_while_all_masters_hang(cluster: RunningCluster) -> None:
    shown = {leader(cluster): 0, "gateway-0": 1, "slave-0": 1, "slave-1": 1, "slave-2": 1}
    with ExitStack() as pauses:
        for number in range(3):
            pauses.enter_context(paused(cluster, f"master-{number}"))
        found = until(cluster.url, lambda now: now.by("process", "process_up") == shown)
    assert found.total("chain_up") == 0


def test_metrics_can_be_switched_off(tmp_path: Path) -> None:
    with RunningCluster(tmp_path / "data", "--no-metrics", "--slaves", "1") as private:
        assert requests.get(f"{private.url}/metrics", timeout=PATIENCE_S).status_code == 404

"""The commands of docs/how-to/three-hosts.md make a cluster, add a host to it, and replace a lost one."""

import re
import shutil
from pathlib import Path

import msgspec
import pytest

from cluster.configuration.cluster_file import ClusterConfig, load_config
from cluster.disk.checkpoint import copy_to_inspect
from cluster.disk.durable import is_private
from tests.system.hosts.guide import HOSTS, LOST_HOST, MAIN_PART, OWN_ETCD, Guide, steps
from tests.system.hosts.network import Network, address
from tests.system.hosts.running_hosts import wait_until_whole
from tests.system.hosts.watching import (
    pay,
    payments,
    wait_to_hear,
    wait_until_paid,
    wait_until_repaired,
    web3,
)
from tests.system.processes.running_cluster import ROOT

pytestmark = [pytest.mark.processes, pytest.mark.timeout(1_800)]

LET_HOST_3_LEAD_ETCD = """
etcdctl="etcdctl --endpoints=10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379 --user=root:$(cat data/etcd/password)"
etcdctl="$etcdctl --cacert=data/etcd/cert.pem --cert=data/etcd/cert.pem --key=data/etcd/key.pem"
etcdctl="$etcdctl --dial-timeout=60s --command-timeout=60s"
$etcdctl move-leader $($etcdctl member list | grep -F //10.0.0.3: | cut -d, -f1)
"""
"""Losing etcd's leader is the harder case: the others answer nobody until they have elected another."""

WITHOUT_PASSWORD = """
etcdctl="etcdctl --endpoints=10.0.0.1:2379 --cacert=data/etcd/cert.pem --cert=data/etcd/cert.pem"
$etcdctl --key=data/etcd/key.pem --dial-timeout=60s --command-timeout=60s get x 2>&1 | grep -E 'user name|denied'
"""

AS_BEFORE_0_9 = """
cd data
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout etcd/key.pem -out etcd/cert.pem \\
  -days 36500 -subj /O=quarkparsec -addext subjectAltName=IP:10.0.0.1,IP:10.0.0.2,IP:10.0.0.3
cd .. && tar czf cluster.tgz data
scp cluster.tgz 10.0.0.2:quarkparsec/ && scp cluster.tgz 10.0.0.3:quarkparsec/
"""
"""The certificate and the archive of a cluster that an earlier release has made."""


def test_three_hosts_take_seven_commands() -> None:
    assert sum(len(step.hosts) * step.commands.count("\n") for step in steps(MAIN_PART)) == 7


def test_an_operator_can_follow_the_guide(tmp_path: Path) -> None:
    with Network(5) as network:
        guide = Guide(network, tmp_path)
        guide.follow(MAIN_PART, stop=1)
        for host in HOSTS:  # a slow operator, so the last host joins a running cluster
            guide.enter(host, "quarkparsec run-host --bundle cluster.tgz", keeps_running=True)
            wait_to_hear(guide, host, ("majority", "not connected yet", "JSON-RPC")[host - 1])
        wait_until_whole()
        for host in HOSTS:
            wait_to_hear(guide, host, "JSON-RPC")
            assert not re.search(
                "ERROR|Error|check the disk|Restarting|doesn't answer", guide.said(host)
            )
            assert is_private(guide.home(host) / "cluster.tgz")
        guide.enter(1, WITHOUT_PASSWORD)
        assert load_config(guide.home(2) / "data/cluster.json") == shown_config()
        guide.follow("A single slave")
        wait_until_whole(slaves=4)
        guide.enter(1, "scp cluster.tgz 10.0.0.5:quarkparsec/")
        guide.enter(5, "! quarkparsec run-host --bundle cluster.tgz --replace 10.0.0.3")
        assert "10.0.0.3 still answers" in guide.said(5)
        guide.enter(1, LET_HOST_3_LEAD_ETCD)
        others = [pids(guide, host) for host in (1, 2, 4)]

        with payments(host=2) as receipts:
            with network.cut_both_ways(3):
                guide.follow(LOST_HOST)
                wait_until_repaired(guide, 4, (1, 2, 5))
            wait_to_hear(guide, 3, "10.0.0.5 has replaced this host")
            wait_until_repaired(guide, 4, (1, 2, 5))
        assert [pids(guide, host) for host in (1, 2, 4)] == others
        guide.enter(3, "! quarkparsec run-host")
        assert "10.0.0.5 has replaced this host, so no address in" in guide.said(3)

        network.switch_off(1)  # the next loss
        wait_until_paid(host=5)
        network.switch_off(2)
        guide.enter(2, "quarkparsec run-host", keeps_running=True)
        wait_until_paid(host=2)  # it has kept the address, and needs that host for a majority
        for receipt in receipts:
            assert web3(5).eth.get_transaction_receipt(receipt["transactionHash"]) == receipt
        guide.enter(2, "tar xzOf cluster.tgz data/cluster.json | grep -F 10.0.0.5")
        assert load_config(guide.home(4) / "data/cluster.json").masters[2].host == "10.0.0.5"
        guide.interrupt()


@pytest.mark.skipif(not shutil.which("openssl"), reason="needs openssl")
def test_hosts_are_replaced_in_a_cluster_whose_operator_runs_etcd(tmp_path: Path) -> None:
    with Network(4) as network:
        guide = Guide(network, tmp_path)
        guide.follow(MAIN_PART, stop=1)
        guide.enter(1, AS_BEFORE_0_9)
        guide.follow(OWN_ETCD)
        wait_until_whole()
        assert not any("etcd-" in name for host in HOSTS for name in pids(guide, host))
        receipt = pay(host=2)
        for lost, new, hosts in ((1, 4, (2, 3, 4)), (2, 2, (2, 3, 4))):
            guide.lose(lost)
            guide.enter(3, f"scp cluster.tgz {address(new)}:quarkparsec/")
            command = f"quarkparsec run-host --bundle cluster.tgz --replace {address(lost)}"
            guide.enter(new, command, keeps_running=True)
            wait_until_repaired(guide, 3, hosts)
        network.switch_off(3)  # the last of the first hosts
        wait_until_paid(host=4)
        assert web3(2).eth.get_transaction_receipt(receipt["transactionHash"]) == receipt
        guide.enter(3, "quarkparsec run-host --etcd", keeps_running=True)
        wait_until_repaired(guide, 3, (2, 3, 4))
        guide.interrupt()


def test_new_hosts_go_on_from_what_the_last_old_one_has(tmp_path: Path) -> None:
    with Network(3) as network:
        guide = Guide(network, tmp_path)
        guide.follow(MAIN_PART)
        wait_until_whole()
        guide.enter(1, "quarkparsec backup earlier.qpbackup")
        copy_to_inspect(guide.home(1) / "data/master-0", guide.home(1) / "behind", is_locked=False)
        network.switch_off(3)  # so every commit needs host 1
        wait_until_paid(host=2)
        receipt = pay(host=2)
        pay(host=1)  # now its etcd member has stored that the block before is committed
        for host in (1, 2):
            network.switch_off(host)
        # As after a power cut, only etcd has the last root blocks.
        guide.enter(1, "rm -r data/master-0 && mv behind data/master-0")
        guide.enter(
            1, "quarkparsec backup x --retries 0 2>&1 | grep 'no master answers.*--salvage'"
        )
        guide.enter(1, "mv data/slave-0/shard-0001 . && ! quarkparsec backup --salvage x")
        assert "lacks shard 1 (slave-0 on 10.0.0.1, slave-1 on" in guide.said(1)
        guide.enter(1, "mv shard-0001 data/slave-0")
        guide.follow("A majority of the hosts is lost")
        assert "May be missing" in guide.said(1)
        for host in HOSTS:
            guide.enter(host, "rm -rf data cluster.tgz genesis.json")
        guide.follow("New hosts from a backup")
        guide.follow(MAIN_PART, first=1)
        wait_until_whole()
        pay(host=3)
        assert web3(3).eth.get_transaction_receipt(receipt["transactionHash"]) == receipt
        guide.interrupt()


def shown_config() -> ClusterConfig:
    """The cluster.json in the manual."""
    (text,) = re.findall(
        r"^```json\n(.+?)^```$",
        (ROOT / "docs/reference/cluster-json.md").read_text(),
        re.MULTILINE | re.DOTALL,
    )
    return msgspec.json.decode(text, type=ClusterConfig)


def pids(guide: Guide, host: int) -> dict[str, str]:
    return {path.stem: path.read_text() for path in (guide.home(host) / "data/run").iterdir()}

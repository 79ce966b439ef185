"""The commands of docs/how-to/three-hosts.md make a cluster, add a host to it, and replace a lost one."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import msgspec
import pytest
from web3 import HTTPProvider, Web3

from cluster.config import ClusterConfig, load_config
from tests.system.hosts.guide import HOSTS, MAIN_PART, Guide
from tests.system.hosts.network import Network
from tests.system.hosts.running_hosts import url, wait_until_whole
from tests.system.processes.running_cluster import ROOT
from tests.system.processes.web3_wallets import ALICE, CAROL, FEES, send

pytestmark = [pytest.mark.processes, pytest.mark.timeout(1_800)]

LET_HOST_3_LEAD_ETCD = """
etcdctl="etcdctl --endpoints=10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379 --user=root:$(cat data/etcd/password)"
etcdctl="$etcdctl --cacert=data/etcd/cert.pem --cert=data/etcd/cert.pem --key=data/etcd/key.pem"
etcdctl="$etcdctl --dial-timeout=60s --command-timeout=60s"
$etcdctl move-leader $($etcdctl member list | grep -F //10.0.0.3: | cut -d, -f1)
"""
"""Losing etcd's leader is the harder case: the others answer nobody until they have elected another."""


def test_an_operator_can_follow_the_guide(tmp_path: Path) -> None:
    with Network(4) as network:
        guide = Guide(network, tmp_path)
        guide.follow(MAIN_PART)
        wait_until_whole()
        assert load_config(guide.home(2) / "data/cluster.json") == shown_config()
        receipt = pay(host=2)
        guide.follow("A fourth host")
        wait_until_whole(slaves=4)
        guide.enter(1, LET_HOST_3_LEAD_ETCD)
        guide.replace(3, "A host that is lost for good")
        wait_until_whole(slaves=4)
        pay(host=3)
        found = web3(3).eth.get_transaction_receipt(receipt["transactionHash"])
        assert found == receipt
        guide.interrupt()


def test_new_hosts_go_on_from_a_backup_of_the_old_ones(tmp_path: Path) -> None:
    with Network(3) as network:
        guide = Guide(network, tmp_path)
        guide.follow(MAIN_PART)
        wait_until_whole()
        receipt = pay(host=2)
        guide.enter(1, "quarkparsec backup chain.qpbackup")
        guide.interrupt()
        guide.enter(1, "quarkparsec backup stale --retries 0 2>&1 | grep 'no master answers'")
        for host in HOSTS:
            guide.enter(host, "rm -rf data cluster.tgz genesis.json")
        guide.follow("New hosts from a backup")
        guide.follow(MAIN_PART, skipped=1)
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


def web3(host: int) -> Any:
    return Web3(HTTPProvider(url(host)))


def pay(host: int) -> Any:
    """Pay from the account that the guide gives money to. Returns the receipt."""
    return send(web3(host), CAROL, to=ALICE.address, value=1, **FEES)

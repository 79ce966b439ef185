"""Hosts join and retire as the guide says, and a chain goes from one machine to three hosts."""

import pytest

from cluster.bus.address_book import hosts_of
from cluster.configuration.cluster_file import load_config
from tests.patience import wait_for
from tests.system.hosts.guide import HOSTS, MAIN_PART, Guide, steps
from tests.system.hosts.network import Network
from tests.system.hosts.running_hosts import view, wait_until_whole
from tests.system.hosts.watching import (
    pay,
    payments,
    wait_to_hear,
    wait_until_paid,
    wait_until_repaired,
    web3,
)

pytestmark = [pytest.mark.processes, pytest.mark.timeout(1_800)]

RUN = "quarkparsec run-host --bundle cluster.tgz"


def check_has(host, receipts):
    for receipt in receipts:
        assert web3(host).eth.get_transaction_receipt(receipt["transactionHash"]) == receipt


def places(guide, host):
    return hosts_of(load_config(guide.home(host) / "data/cluster.json"))


def test_a_running_and_a_lost_host_retire_and_those_that_join_take_their_masters(tmp_path):
    with Network(5) as network:
        guide = Guide(network, tmp_path)
        guide.follow(MAIN_PART)
        guide.enter(1, "scp cluster.tgz 10.0.0.5:quarkparsec/")  # it will be out of date
        wait_until_repaired(guide, 3, HOSTS)
        guide.enter(2, "! quarkparsec retire-host --yes 10.0.0.3")
        assert "Add a host first" in guide.said(2)
        with payments(host=2) as receipts:
            guide.follow("Adding a host")
            wait_until_repaired(guide, 5, (1, 2, 3, 4))
            assert "gateway-3" in [each["name"] for each in view(2)["processes"]]
            guide.follow("Retiring a host")
            wait_to_hear(guide, 1, "This host was retired")
            wait_until_repaired(guide, 4, (2, 3, 4))
        assert "lowers" not in guide.said(1)
        guide.enter(2, "quarkparsec retire-host 10.0.0.1 | grep 'has left already'")

        network.switch_off(3)
        wait_until_paid(host=4)
        guide.enter(2, "quarkparsec retire-host --yes 10.0.0.3")
        assert "No host is free for master-2, etcd-2" in guide.said(2)
        wait_until_repaired(guide, 3, (2, 4))
        guide.enter(3, f"{RUN} --join 2>&1 | grep 'this host was retired'")
        guide.enter(5, f"{RUN} --join --slaves 1", keeps_running=True)
        wait_until_repaired(guide, 4, (2, 4, 5))
        wait_for(lambda: (view(5)["survives"] or {}).get("hosts") == "0x1", "no host may be lost")
        assert places(guide, 2) == places(guide, 4) == places(guide, 5)
        assert view(2)["hostCount"] == "0x3"

        network.switch_off(2)  # the last of the first hosts
        wait_until_paid(host=5)
        check_has(5, receipts)
        guide.interrupt()


def test_a_master_goes_to_a_new_zone_and_its_old_host_keeps_running(tmp_path):
    with Network(4) as network:
        guide = Guide(
            network,
            tmp_path,
            lambda it: it.replace("1 10.0.0.2 10.0.0.3", "1=a 10.0.0.2=b 10.0.0.3=b"),
        )
        guide.follow(MAIN_PART)
        wait_until_repaired(guide, 3, HOSTS)
        guide.enter(1, "scp cluster.tgz 10.0.0.4:quarkparsec/")
        guide.enter(4, f"{RUN} --join --zone c --slaves 1", keeps_running=True)
        wait_until_repaired(guide, 4, (1, 2, 3, 4))
        wait_for(lambda: (view(1)["survives"] or {}).get("zones") == "0x1", "no zone may be lost")
        guide.enter(1, "! quarkparsec retire-host 10.0.0.4 < /dev/null")
        assert "this lowers the cluster's fault tolerance" in guide.said(1)
        guide.enter(1, "quarkparsec retire-host --yes 10.0.0.4")  # the member goes back
        wait_until_repaired(guide, 3, HOSTS)
        network.switch_off(1)
        wait_until_paid(host=3)
        guide.interrupt()


def test_a_host_joins_and_retires_without_replicas(tmp_path):
    with Network(2) as network:
        guide = Guide(network, tmp_path)
        guide.enter(1, next(steps(MAIN_PART)).commands.splitlines()[0])
        guide.enter(
            1,
            "quarkparsec new-cluster --genesis genesis.json --bundle cluster.tgz --replicas 1 10.0.0.1",
        )
        guide.enter(1, f"scp cluster.tgz 10.0.0.2:quarkparsec/; {RUN}", keeps_running=True)
        wait_to_hear(guide, 1, "JSON-RPC")
        guide.enter(2, f"{RUN} --join --slaves 1", keeps_running=True)
        wait_until_paid(host=2)
        wait_for(
            lambda: "slave-1" in [it["slave"] for it in view(1)["shards"]], "it gets no shard"
        )
        guide.enter(1, "quarkparsec retire-host 10.0.0.1 2>&1 | grep 'has the only master'")
        guide.enter(1, "quarkparsec retire-host 10.0.0.2")
        network.switch_off(2)
        wait_until_whole(1, [1])
        wait_until_paid(host=1)
        guide.interrupt()


def test_a_chain_goes_from_one_machine_to_three_hosts_with_its_key(tmp_path):
    title = "From one machine to three hosts"
    with Network(4) as network:
        producer = ""
        guide = Guide(network, tmp_path, lambda it: it.replace("$PRODUCER", producer))
        guide.enter(4, next(steps(MAIN_PART)).commands.splitlines()[0])
        guide.enter(
            4, "quarkparsec run --genesis genesis.json --host 10.0.0.4", keeps_running=True
        )
        wait_until_paid(host=4)
        first, producer = pay(host=4), view(4)["network"]["producer"]
        guide.follow(title, 0, 4)
        wait_until_whole()
        with payments(host=2) as receipts:
            guide.follow(title, 4, 5)
            wait_for(lambda: view(2)["network"]["role"] == "producer", "the hosts still follow")
            assert view(2)["network"]["producer"] != producer
        network.switch_off(4)
        guide.follow(title, 5)
        network.switch_off(1)
        wait_until_paid(host=3)
        now = view(3)["network"]
        assert (now["role"], now["producer"], now["trouble"]) == ("producer", producer, None)
        check_has(3, [first, *receipts])
        guide.interrupt()

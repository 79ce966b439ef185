"""A machine with this release replaces a lost host among those of the last release, which are then upgraded."""

import pytest

from quarkparsec.versions import RELEASE
from tests.patience import wait_for
from tests.releases.last_release import LAST
from tests.system.hosts.guide import LOST_HOST, MAIN_PART, Guide
from tests.system.hosts.network import Network
from tests.system.hosts.running_hosts import view, wait_until_whole
from tests.system.hosts.watching import (
    pay,
    wait_until_paid,
    wait_until_repaired,
    web3,
)

pytestmark = [pytest.mark.processes, pytest.mark.timeout(1_800)]


def wait_until_one_may_be_lost():
    wait_for(
        lambda: ((view(5) or {}).get("survives") or {}).get("hosts") == "0x1",
        "no host may be lost",
    )


def releases():
    return {
        process["name"]: process["release"] for process in (view(5) or {}).get("processes", ())
    }


def test_a_host_is_replaced_while_a_master_of_the_last_release_leads(tmp_path, last_code):
    launch = "from cluster.commands.entry import main; main()"
    last = f"quarkparsec() {{ PYTHONPATH={last_code} python -P -c '{launch}' \"$@\"; }}\n"
    with Network(5) as network:
        guide = Guide(network, tmp_path, lambda commands: last + commands)
        guide.follow(MAIN_PART)
        wait_until_whole()
        last, receipt = "", pay(host=1)
        guide.lose(3)
        guide.follow(LOST_HOST)
        wait_for(lambda: releases().get("master-2"), "the new master doesn't start")
        wait_until_repaired(guide, 3, (1, 2, 5))
        wait_until_one_may_be_lost()
        wait_for(lambda: {*releases().values()} == {None, LAST, RELEASE}, "a release is missing")
        network.switch_off(1)
        wait_until_paid(host=5)
        guide.enter(1, "quarkparsec run-host", keeps_running=True)
        wait_until_one_may_be_lost()
        assert web3(5).eth.get_transaction_receipt(receipt["transactionHash"]) == receipt
        guide.interrupt()

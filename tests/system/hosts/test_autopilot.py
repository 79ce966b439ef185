"""Under load, a fourth host joins and another one is lost. Nobody steps in."""

import threading
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from quarkparsec.crypto.keccak import keccak
from tests.needs import skip_without_etcd
from tests.patience import wait_for
from tests.system.hosts.running_hosts import RunningHosts, url, view
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.payers import ETHER, ask, pay, sign
from tests.system.processes.wallet import rich, somebody

SHARDS = range(4)


def keep_paying(host, receipts, stop):
    rpc = JsonRpc(url(host))
    while not stop.wait(0.1):
        shard = len(receipts) % len(SHARDS)
        payee = somebody("payee", (shard + 1) % len(SHARDS))
        raw = sign(somebody("payer", shard), payee.address, 1, len(receipts) // len(SHARDS))
        ask(rpc, "eth_sendRawTransaction", raw)
        name = "0x" + keccak(bytes.fromhex(raw[2:])).hex()
        receipts.append(
            wait_for(partial(ask, rpc, "eth_getTransactionReceipt", name), "no receipt")
        )


def attached(host):
    """The slaves whose replicas work, for each shard."""
    shards = (view(host) or {}).get("shards", ())
    return [
        {it["name"] for it in one["replicas"] if it["state"] in ("leading", "following")}
        for one in shards
    ]


def survives(host):
    return ((view(host) or {}).get("survives") or {}).get("hosts")


@pytest.mark.processes
def test_a_new_host_is_filled_and_a_lost_one_is_replaced_without_a_lost_receipt(tmp_path):
    skip_without_etcd()
    receipts, stop = [], threading.Event()
    with RunningHosts(tmp_path, spare=1) as hosts, ThreadPoolExecutor() as threads:
        guide, lost = hosts.guide, hosts.master()
        own = lost % 3 + 1
        for shard in SHARDS:
            pay(JsonRpc(url(own)), rich(), somebody("payer", shard).address, ETHER)
        paying = threads.submit(keep_paying, own, receipts, stop)
        try:
            guide.enter(1, "scp cluster.tgz 10.0.0.4:quarkparsec/")
            guide.enter(
                4,
                "quarkparsec run-host --bundle cluster.tgz --join --slaves 1",
                keeps_running=True,
            )
            for count in 1, 2, 3:
                wait_for(
                    lambda count=count: sum("slave-3" in each for each in attached(own)) >= count,
                    "the new host isn't filled",
                )
            wait_for(lambda: survives(own) == "0x1", "no host may be lost")
            guide.enter(own, "quarkparsec autopilot --replace-after 10s")
            guide.lose(lost)
            others = {f"slave-{each}" for each in range(4) if each != lost - 1}
            for count in 2, 3, 4:
                wait_for(
                    lambda count=count: attached(own).count(others) >= count,
                    "a replica isn't replaced",
                )
            before = len(receipts)
            wait_for(lambda: paying.done() or len(receipts) > before + 4, "payments have stopped")
        finally:
            stop.set()
        paying.result()
        for each in receipts:
            assert (
                ask(JsonRpc(url(4)), "eth_getTransactionReceipt", each["transactionHash"]) == each
            )
        guide.enter(own, "quarkparsec autopilot; ! quarkparsec status")
        assert f"because slave-{lost - 1} stays away" in guide.said(own)
        assert "No host may be lost now" in guide.said(own)  # etcd lacks a member

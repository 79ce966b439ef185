"""Under load, hosts join and are lost. Nobody steps in."""

import json
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from random import Random

import psutil
import pytest

from quarkparsec.crypto.keccak import keccak
from tests.needs import skip_without_etcd
from tests.patience import wait_for
from tests.pausing import paused
from tests.system.hosts.guide import MAIN_PART, Guide
from tests.system.hosts.network import Network, address
from tests.system.hosts.running_hosts import (
    NEW_GENESIS,
    RunningHosts,
    backed_up_block,
    url,
    view,
    wait_until_whole,
)
from tests.system.hosts.watching import wait_to_hear
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.payers import ETHER, ask, pay, sign
from tests.system.processes.running_cluster import ROOT
from tests.system.processes.wallet import rich, somebody

pytestmark = [pytest.mark.processes, pytest.mark.timeout(1_800)]

SHARDS = range(4)
RUN = "quarkparsec run-host --bundle cluster.tgz"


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


def is_away(name, host):
    processes = (view(host) or {}).get("processes", ())
    return any(one["name"] == name and one["awaySince"] for one in processes)


def join(guide, host):
    guide.enter(1, f"scp cluster.tgz {address(host)}:quarkparsec/")
    guide.enter(host, f"{RUN} --join --slaves 1", keeps_running=True)
    wait_to_hear(guide, host, "This host has joined")


def wait_until_healed(own, lost):
    """Each wait is for one step, because all of them together may take long on a busy machine."""
    gone = {f"slave-{host - 1}" for host in lost}
    for count in range(1, len(SHARDS) + 1):
        wait_for(
            lambda count=count: sum(len(names - gone) == 3 for names in attached(own)) >= count,
            "a replica isn't replaced",
        )
    wait_for(lambda: survives(own) == "0x1", "no host may be lost")


@contextmanager
def load(own):
    """Pay across shards at one host. Yields a function that waits for further receipts, and checks all in the end."""
    receipts, stop = [], threading.Event()
    for shard in SHARDS:
        pay(JsonRpc(url(own)), rich(), somebody("payer", shard).address, ETHER)

    def wait_for_receipts():
        before = len(receipts)
        wait_for(lambda: paying.done() or len(receipts) > before + 4, "payments have stopped")

    with ThreadPoolExecutor() as threads:
        paying = threads.submit(keep_paying, own, receipts, stop)
        try:
            yield wait_for_receipts
        finally:
            stop.set()
        paying.result()
    for receipt in receipts:
        assert (
            ask(JsonRpc(url(own)), "eth_getTransactionReceipt", receipt["transactionHash"])
            == receipt
        )


def test_five_hosts_lose_three_and_the_chain_goes_on_without_a_person(tmp_path):
    skip_without_etcd()
    (place := tmp_path / "backup").mkdir()
    with RunningHosts(tmp_path, spare=2, flags=f"--backup-to {place}") as hosts:
        guide = hosts.guide
        join(guide, 4), join(guide, 5)
        first = hosts.master()
        guide.enter(4, "quarkparsec autopilot --replace-after 15s")
        with load(own=4) as wait_for_receipts:
            wait_for(lambda: any("slave-4" in names for names in attached(4)), "no host is filled")
            lost = []
            for host in (first, *{1, 2, 3} - {first}):
                wait_until_healed(4, lost)
                guide.lose(host)
                lost.append(host)
                wait_for(lambda: survives(4) == "0x0", "the loss isn't noticed")
                wait_for_receipts()
        guide.enter(5, "quarkparsec autopilot; ! quarkparsec status")
        assert "No host may be lost now" in guide.said(5)
        head = int(wait_for(lambda: view(4), "the gateway doesn't answer")["epoch"], 16)
        wait_for(lambda: backed_up_block(4) >= head, "the backup hasn't moved with the masters")
        guide.interrupt()
        guide.enter(5, f"quarkparsec restore {place} --data-dir restored --to-block {head}")


def test_a_host_that_starts_from_a_snapshot_of_its_disk_rebuilds_its_etcd_member(tmp_path):
    skip_without_etcd()
    with RunningHosts(tmp_path) as hosts, load(own=1) as wait_for_receipts:
        guide = hosts.guide
        for commands in ("cp -a data snapshot", "rm -r data && mv snapshot data"):
            hosts.network.switch_off(3)
            wait_for(lambda: survives(1) == "0x0", "the absence isn't noticed")
            # Members are polled, so until then the report from before the loss would count.
            wait_for(lambda: is_away("etcd-2", 1), "the member's absence isn't noticed")
            guide.enter(3, commands)
            guide.enter(3, "quarkparsec run-host", keeps_running=True)
            wait_for(lambda: survives(1) == "0x1", "the host doesn't come back")
            wait_for_receipts()
        hosts.network.switch_off(2)
        wait_for_receipts()
        # After an election, etcd doesn't notice what the member has forgotten, and simply sends it again.
        log = (guide.home(3) / "data/logs/etcd-2.log").read_text()
        assert ("is out of range" in log) == ("gets a copy from the others" in log)


def test_one_command_gives_five_replicas_and_a_copy_outlasts_its_master(tmp_path):
    skip_without_etcd()
    with Network(5) as network:
        guide = Guide(network, tmp_path, lambda commands: NEW_GENESIS.sub("", commands))
        (guide.home(1) / "genesis.json").write_text(json.dumps(with_a_large_first_shard()))
        guide.follow(MAIN_PART)
        wait_until_whole()
        guide.enter(
            1, "quarkparsec autopilot pause --copy-rate 1; ! quarkparsec change-replicas 5"
        )
        assert "5 replicas need 5 running hosts" in guide.said(1)
        join(guide, 4), join(guide, 5)
        guide.enter(4, "quarkparsec change-replicas 5; echo ended with $?", keeps_running=True)
        wait_for(lambda: copied_bytes(guide, 4) > 4 * 2**20, "nothing is copied")
        master = view(4)["master"]
        let_another_master_take_over(guide, master)
        for count in range(13, 21):
            wait_for(
                lambda count=count: sum(map(len, attached(4))) >= count, "no replica is added"
            )
        wait_to_hear(guide, 4, "ended with 0")
        log = (guide.home(4) / "data/logs/slave-3.log").read_text()
        assert log.count("copying shard 0 from slave-0") == 1
        guide.enter(4, "quarkparsec status | grep 'Any 2 hosts may be lost'")
        with load(own=3) as wait_for_receipts:
            network.switch_off(1), network.switch_off(2)
            wait_for_receipts()


def let_another_master_take_over(guide, master):
    """Kill `master`. Its launcher is paused meanwhile, because a restarted master could win again."""
    pid_file = guide.home(int(master[-1]) + 1) / f"data/run/{master}.pid"
    process = psutil.Process(int(pid_file.read_text().split()[0]))
    with paused(process.ppid()):
        process.kill()
        wait_for(lambda: (view(4) or {}).get("master") not in (None, "", master), "no other leads")


def with_a_large_first_shard():
    """The development chain, and 20 MB of code in shard 0."""
    genesis, chance = json.loads((ROOT / "genesis/devnet.json").read_text()), Random(0)
    for number in range(1, 850):
        code = "0x00" + chance.randbytes(24_000).hex()
        genesis["alloc"][f"0xc0de{number:028x}00000000"] = {"balance": "0", "code": code}
    return genesis


def copied_bytes(guide, host):
    return sum(
        path.stat().st_size
        for path in guide.home(host).glob("data/slave-*/shard-0000.copy-*/*.ldb")
    )

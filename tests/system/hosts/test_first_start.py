"""Hosts without data start beside a continuous backup that has blocks."""

import shutil
import tarfile
from functools import partial

import pytest

from tests.needs import skip_without_etcd
from tests.patience import wait_for
from tests.system.hosts.guide import HOSTS
from tests.system.hosts.network import address
from tests.system.hosts.running_hosts import RunningHosts, backed_up_block, url, view
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.payers import ask, sign
from tests.system.processes.wallet import rich, somebody

pytestmark = [pytest.mark.processes, pytest.mark.timeout(900)]

RUN = "quarkparsec run-host --bundle cluster.tgz"
ADDRESSES = " ".join(map(address, HOSTS))


def receipt_of(name):
    return ask(JsonRpc(url(1)), "eth_getTransactionReceipt", name)


def knows_of_backup(bundle):
    with tarfile.open(bundle) as archive:
        return "data/backup-place.txt" in archive.getnames()


def test_an_emptied_host_gets_the_chain_from_the_others_and_never_begins_it_anew(tmp_path):
    skip_without_etcd()
    (place := tmp_path / "backup").mkdir()
    with RunningHosts(tmp_path, flags=f"--backup-to {place}") as hosts:
        guide = hosts.guide

        def empty(host):
            hosts.network.switch_off(host)
            shutil.rmtree(guide.home(host) / "data")

        payment = sign(rich(), somebody("payee", 1).address, 1, 0)
        name = ask(JsonRpc(url(1)), "eth_sendRawTransaction", payment)
        receipt = wait_for(partial(receipt_of, name), "no receipt")
        block = int(receipt["blockNumber"], 16)
        wait_for(lambda: backed_up_block(1) >= block, "the payment isn't backed up")
        for host in HOSTS:
            wait_for(partial(knows_of_backup, guide.home(host) / "cluster.tgz"), "no note")

        empty(3)
        guide.enter(3, RUN, keeps_running=True)
        hosts.until_whole()

        for host in HOSTS:
            empty(host)
        guide.enter(1, f"! {RUN}")
        assert "a new chain would be behind its backup" in " ".join(guide.said(1).split())
        assert (view(1), (guide.home(1) / "data").exists()) == (None, False)

        mounted = place.rename(tmp_path / "unmounted")
        # The bundle that new-cluster has written lacks the note.
        guide.enter(1, "tar xzf cluster.tgz --exclude data/backup-place.txt")
        guide.enter(1, "! quarkparsec run-host")
        assert "nothing shows whether the chain has begun" in " ".join(guide.said(1).split())
        shutil.rmtree(guide.home(1) / "data")
        place.mkdir()
        guide.enter(1, f"! {RUN}")
        assert "this cluster has stored a chain in" in " ".join(guide.said(1).split())
        mounted.replace(place)

        for host in HOSTS:
            guide.lose(host)
        guide.enter(1, f"quarkparsec restore {place} --print-genesis > genesis.json")
        guide.enter(
            1,
            f"quarkparsec new-cluster --for-restore --genesis genesis.json --bundle cluster.tgz {ADDRESSES}",
        )
        for host in HOSTS[1:]:
            guide.enter(1, f"scp cluster.tgz {address(host)}:quarkparsec/")
        guide.enter(1, f"! {RUN}")
        assert "this host has restored nothing" in " ".join(guide.said(1).split())
        for host in HOSTS:
            guide.enter(host, f"tar xzf cluster.tgz; quarkparsec restore {place}")
        for host in HOSTS:
            guide.enter(host, RUN, keeps_running=True)
        hosts.until_whole()
        assert receipt_of(name) == receipt

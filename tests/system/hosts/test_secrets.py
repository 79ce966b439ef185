"""Three hosts replace their secrets as docs/how-to/secrets.md says, while clients pay."""

import tarfile
import threading
from concurrent.futures import ThreadPoolExecutor
from itertools import product

import pytest

from cluster import ROOT
from tests.needs import skip_without_etcd
from tests.patience import wait_for
from tests.system.hosts.guide import HOSTS
from tests.system.hosts.running_hosts import RunningHosts, url
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.payers import ETHER, ask, pay
from tests.system.processes.wallet import rich, somebody

PAGES, PART = [ROOT / "docs/how-to/secrets.md"], "On several hosts"


def keep_paying(host, paid, stop):
    rpc, payer, payee = JsonRpc(url(host)), somebody("payer", host), somebody(f"of {host}", 0)
    while not stop.wait(0.02):
        pay(rpc, payer, payee.address, 1)
        paid[host] += 1
    assert int(ask(rpc, "eth_getBalance", payee.address, "latest"), 16) == paid[host]


def files_of(hosts, pattern):
    found = (hosts.guide.home(host).glob(pattern) for host in HOSTS)
    return [{path.name: path.read_bytes() for path in paths} for paths in found]


def bundled_secret(hosts, host):
    with tarfile.open(hosts.guide.home(host) / "cluster.tgz") as bundle:
        return bundle.extractfile("data/secret").read()


@pytest.mark.processes
def test_three_hosts_replace_their_secrets_without_a_restart_or_a_lost_payment(tmp_path):
    skip_without_etcd()
    paid, stop = dict.fromkeys(HOSTS, 0), threading.Event()
    with RunningHosts(tmp_path) as hosts, ThreadPoolExecutor() as threads:
        guide, old = hosts.guide, files_of(hosts, "data/[sj][ew][ct]*")
        for host in HOSTS:
            pay(JsonRpc(url(1)), rich(), somebody("payer", host).address, ETHER)
        pids = files_of(hosts, "data/run/*.pid")
        payers = [threads.submit(keep_paying, host, paid, stop) for host in HOSTS]

        def until_all_have_paid():
            before = dict(paid)
            wait_for(
                lambda: (
                    any(each.done() for each in payers)
                    or all(paid[host] > before[host] + 1 for host in HOSTS)
                ),
                "payments have stopped",
            )

        try:
            guide.follow(PART, 0, 1, PAGES)
            guide.enter(1, "quarkparsec replace-secrets add new-secrets")
            with pytest.raises(AssertionError, match="isn't ready: run add there first"):
                guide.enter(1, "quarkparsec replace-secrets promote new-secrets")
            for step in (1, 2, 3):
                guide.follow(PART, step, step + 1, PAGES)
                until_all_have_paid()
            wait_for(  # of a connection's two ends, only the first to notice says so
                lambda: (
                    "a secret that has been replaced" in str(files_of(hosts, "data/logs/*.log"))
                ),
                "the connections of the old secret stay open",
            )
            until_all_have_paid()
        finally:
            stop.set()
        for each in payers:
            each.result()
        hosts.until_whole()
        new = files_of(hosts, "data/[sj][ew][ct]*")
        assert new[0] == new[1] == new[2]
        assert {name: len(text) for name, text in new[0].items()} == {"secret": 32, "jwt.hex": 65}
        assert not new[0].items() & old[0].items()
        assert files_of(hosts, "data/run/*.pid") == pids
        guide.enter(2, "quarkparsec rebalance --dry-run")  # the admin port takes the new token
        wait_for(lambda: bundled_secret(hosts, 3) == new[0]["secret"], "the bundle stays old")


@pytest.mark.processes
def test_a_host_that_was_off_takes_all_steps_afterwards(tmp_path):
    skip_without_etcd()
    with RunningHosts(tmp_path) as hosts:
        guide = hosts.guide
        hosts.network.switch_off(3)
        guide.follow(PART, 0, 1, PAGES)
        for some in ((1, 2), (3,)):
            for step, host in product(("add", "promote", "remove"), some):
                guide.enter(host, f"quarkparsec replace-secrets {step} new-secrets")
        guide.enter(3, "quarkparsec run-host --bundle cluster.tgz", keeps_running=True)
        hosts.until_whole()
        new = (guide.home(1) / "data/secret").read_bytes()
        wait_for(lambda: bundled_secret(hosts, 3) == new, "the bundle stays old")

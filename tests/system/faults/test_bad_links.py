"""Three real hosts with a link that stays bad: the leaders go where the network is good, and all who can are served.

tests/simulation/test_liveness.py tries all sets of broken links, and judges the time. These run on real sockets.
"""

from contextlib import ExitStack

import pytest
import requests
from click.testing import CliRunner

from cluster.commands.operating import status
from tests.patience import PATIENCE_S, wait_for
from tests.system.faults.rounds import PROBERS
from tests.system.hosts.guide import HOSTS
from tests.system.hosts.running_hosts import RunningHosts, url, view
from tests.system.processes.json_rpc import JsonRpc, Refused
from tests.system.processes.payers import pay

pytestmark = pytest.mark.processes

BUS_PORTS = (18_545, 18_546)


@pytest.fixture
def hosts(tmp_path):
    with RunningHosts(tmp_path) as running:
        yield running


def health(host):
    return requests.get(f"{url(host)}/health", timeout=PATIENCE_S).status_code


def check_is_served(host):
    wait_for(lambda: health(host) == 200, f"host {host} doesn't become healthy")
    for payer, payee in zip(PROBERS, PROBERS[1:] + PROBERS[:1], strict=True):
        pay(JsonRpc(url(host)), payer, payee.address, 1)


def until_status_says(hosts, words):
    def says():
        done = CliRunner().invoke(status.main, ["--data-dir", str(hosts.data())])
        return done.exit_code == 1 and words in " ".join(done.output.split())

    wait_for(says, f"status doesn't say {words!r}")


def leaders(host):
    """The hosts of the leading master, of etcd's leader, and of the shards' leaders, as a gateway sees them."""
    found = view(host)
    names = [each["name"] for each in found["processes"] if each["leads"]]
    names += [shard["slave"] for shard in found["shards"]]
    return {
        kind: {int(name[-1]) + 1 for name in names if name.startswith(kind)}
        for kind in ("master", "etcd", "slave")
    }


def test_a_master_with_etcd_but_without_the_bus_gives_way(hosts):
    lone, account = hosts.master(), PROBERS[0].address
    check_is_served(lone)
    with ExitStack() as cuts:
        for port in BUS_PORTS:
            cuts.enter_context(hosts.network.cut_both_ways(lone, port=port))
        for host in set(HOSTS) - {lone}:
            wait_for(lambda h=host: lone not in leaders(h)["master"], "the lone master stays")
            check_is_served(host)
        assert health(lone) == 503
        with pytest.raises(Refused, match="no master leads"):
            JsonRpc(url(lone)).request("eth_getTransactionCount", account, "pending")
        until_status_says(
            hosts, f"The gateway at {url(lone)} runs, but can't reach the leading master"
        )
    check_is_served(lone)


def test_all_three_hosts_are_served_while_the_masters_host_has_no_link_to_another(hosts):
    one = hosts.master()
    other, middle = set(HOSTS) - {one}
    with hosts.network.cut_both_ways(one, other):
        wait_for(
            lambda: (it := leaders(middle))["master"] == it["slave"] == {middle},
            "the host between the two doesn't take over",
        )
        for host in HOSTS:
            check_is_served(host)
        until_status_says(
            hosts, "slave-{} has no link to slave-{}".format(*sorted((one - 1, other - 1)))
        )


def test_nothing_leads_on_a_host_that_loses_packets(hosts):
    (lossy,) = wait_for(lambda: leaders(1)["etcd"], "etcd has no leader")
    good = next(each for each in HOSTS if each != lossy)

    def has_left():
        check_is_served(good)  # only packets that are sent can be seen to be lost
        return all(each and lossy not in each for each in leaders(good).values())

    with hosts.network.lossy(lossy):
        wait_for(has_left, "the lossy host still leads")
        until_status_says(hosts, f"slave-{lossy - 1} loses packets")


def test_no_host_may_be_lost_while_an_etcd_member_lacks_a_link_or_is_cut_off(hosts):
    def survives(host, count):
        return (view(host)["survives"] or {}).get("hosts") == hex(count)

    wait_for(lambda: survives(1, 1), "no host may be lost")
    (middle,) = wait_for(lambda: leaders(1)["etcd"], "etcd has no leader")
    one, other = sorted(set(HOSTS) - {middle})
    with hosts.network.cut_both_ways(one, other, port=2_380):
        until_status_says(hosts, "No host may be lost now, because of the etcd members")
        with hosts.network.cut_both_ways(one, middle, port=2_380):
            until_status_says(hosts, f"etcd-{one - 1} is stalled: it commits no writes")
            wait_for(lambda: survives(middle, 0), "a host may still be lost")
    wait_for(lambda: survives(middle, 1), "the member doesn't count again")

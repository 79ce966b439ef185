"""A host is only replaced if it is lost, and by an address that the others can reach."""

from pathlib import Path

import pytest

from cluster.access.rpc_client import RpcClient
from cluster.bus.address_book import hosts_of
from cluster.hosts import joining, replacing
from cluster.hosts.joining import NewHost
from cluster.local.directory.hosts import config_of_hosts
from cluster.local.directory.shape import RpcPorts
from cluster.master.consensus.roster import Roster
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.jsonrpc.answers.cluster import ClusterState
from tests.jsonrpc.answers.samples import whole

HOSTS, NEW = ("10.0.0.1", "10.0.0.2", "10.0.0.3"), "10.0.0.5"
CONFIG = config_of_hosts(HOSTS, 3, RpcPorts(8545, 8546))


@pytest.fixture
def replace_third(monkeypatch):
    """Replaces the third host while some answer this machine, and the master hears the third one or not."""

    def run(answering, *, is_heard=False, own=NEW):
        async def view(*_):
            slave = {"name": "slave-2", "awaySince": None if is_heard else "0x1"}
            return whole(ClusterState, {"processes": [slave, {"name": "slave-0"}]})

        monkeypatch.setattr(replacing, "answers", lambda host, _: host in answering)
        monkeypatch.setattr(joining, "is_ours", lambda host: host == own)
        monkeypatch.setattr(replacing, "NOTICED_MS", -1)
        monkeypatch.setattr(RpcClient, "call", view)
        own = replacing._checked_address(Path(), CONFIG, HOSTS[2], NewHost(own, None, None, 1))
        return replacing.replaced(Roster(), CONFIG, HOSTS[2], own, None)

    return run


def test_a_host_that_nobody_hears_is_replaced(replace_third):
    roster = replace_third(HOSTS[:2])
    config = roster.applied_to(CONFIG)
    assert [name for name, host in hosts_of(config).items() if host == NEW] == [
        "slave-2",
        "gateway-2",
    ]
    assert (config.vacant, roster.desired.joining) == (("master-2", "etcd-2"), (NEW,))
    assert roster.awaited(config) == {"master-2": HOSTS[2], "etcd-2": HOSTS[2]}


def test_a_host_that_only_the_new_machine_cannot_reach_stays(replace_third):
    with pytest.raises(Rejected, match="the other hosts are connected to slave-2"):
        replace_third(HOSTS[:2], is_heard=True)


def test_a_host_that_still_answers_stays(replace_third):
    with pytest.raises(Rejected, match="still answers"):
        replace_third(HOSTS)


def test_a_loopback_address_is_refused(replace_third):
    with pytest.raises(InvalidInput, match="the other hosts can't reach"):
        replace_third(HOSTS[:2], own="127.0.0.1")

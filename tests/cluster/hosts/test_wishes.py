"""What a new cluster gets, and what the commands wish for and say when hosts join, retire or get five replicas."""

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from cluster.bus.address_book import hosts_of
from cluster.commands.entry import main
from cluster.commands.operating import change_replicas, retire_host
from cluster.configuration.cluster_file import EtcdConfig, load_config
from cluster.hosts.forecast import described
from cluster.hosts.joining import NewHost, new_processes
from cluster.hosts.presence import check_all_follow_roster
from cluster.local.directory.hosts import config_of_hosts
from cluster.local.directory.shape import RpcPorts
from cluster.master.consensus.roster import Roster
from quarkparsec.errors import Rejected
from quarkparsec.jsonrpc.answers.admin import AdminStatus, ShardUsage
from quarkparsec.root.topology import first_topology
from tests.jsonrpc.answers.samples import sample

LOADS = [ShardUsage(shard_id, 0, 2**30) for shard_id in range(4)]


def cluster(count, lost="", slaves=1, free_gb=100):
    """The configuration, the roster and the status of hosts a, b, …"""
    hosts = "abcdefg"[:count]
    config = config_of_hosts(hosts, 3, RpcPorts(8545, 8546), slaves)
    places = hosts_of(config)
    view = {
        "master": "master-0",
        "places": {
            name: {"host": host, "zone": None, "freeBytes": hex(int(free_gb * 2**30))}
            for name, host in places.items()
        },
        "slaves": [{"name": slave.name} for slave in config.slaves],
        "processes": [
            {
                "name": name,
                "kind": name.split("-")[0],
                "awaySince": "0x1" if host in lost else None,
                "release": None,
            }
            for name, host in places.items()
        ],
        "shards": [
            {
                "slave": next(name for name in group.replicas if places[name] not in lost),
                "replicas": [{"name": name, "state": "following"} for name in group.replicas],
            }
            for group in first_topology(config.places(), 4, 3).groups
        ],
    }
    return config, Roster(launchers=dict.fromkeys(hosts, True)), sample(AdminStatus, view)


def said(proposal):
    return "\n".join([*proposal.headlines, *described(proposal.forecast)])


def new_cluster(folder, words):
    line = (
        f"new-cluster --genesis devnet --data-dir {folder}/data {words.replace('@', '127.0.0.')}"
    )
    return CliRunner().invoke(main, line.split())


@pytest.mark.parametrize(
    ("words", "masters", "said"),
    [
        ("@1 @2 @3", "123", "Any 1 host may be lost."),
        ("@1 @2 @3 @4 @5", "123", "Any 1 host may be lost. With --replicas 5"),
        ("--replicas 5 --slaves 2 @1 @2 @3 @4 @5", "12345", "Any 2 hosts may be lost."),
        ("--replicas 1 @1 @2", "1", "No host may be lost."),
        ("@1=a @2=a @3=b @4=b @5=c", "135", "or any 1 zone"),
        ("@1=a @2=a @3=b", "132", "but not every zone"),
    ],
)
def test_a_new_cluster_keeps_them_apart_and_says_what_it_survives(tmp_path, words, masters, said):
    assert said in new_cluster(tmp_path, words).output
    config = load_config(tmp_path / "data/cluster.json")
    for some in (config.masters, config.etcd.endpoints if config.etcd else config.masters):
        assert "".join(each.host[-1] for each in some) == masters


@pytest.mark.parametrize(
    ("words", "said"), [("@1= @2 @3", "not a valid zone name"), ("@1=a @1=b @2 @3", "only once")]
)
def test_a_mistake_in_the_zones_writes_nothing(tmp_path, words, said):
    assert said in new_cluster(tmp_path, words).output
    assert not [*tmp_path.iterdir()]


def test_a_new_host_gets_slaves_for_its_cores_under_unused_names():
    change = new_processes(
        cluster(3)[0], "z", NewHost(None, None, None, 6), 16, ["slave-9", "etcd-20"]
    )
    assert [(it.name, it.port) for it in change.slaves] == [
        (f"slave-1{i}", 18_546 + i) for i in range(4)
    ]
    assert [(it.name, it.admin.host, it.processes) for it in change.gateways] == [
        ("gateway-10", "z", 3)
    ]


def test_two_retirements_do_not_both_promise_that_a_host_may_be_lost():
    config, roster, view = cluster(4, slaves=2)
    first = retire_host.proposal(config, roster, view, LOADS, "c")
    assert "d takes over master-2, etcd-2" in said(first)
    assert "Afterwards: Any 1 host may be lost" in said(first)
    second = retire_host.proposal(config, first.roster, view, LOADS, "b")
    assert "c is leaving, too" in said(second)
    assert "Afterwards: No host may be lost.\nWarning: this lowers" in said(second)


def test_a_retirement_warns_of_a_disk():
    wish = retire_host.proposal(*cluster(4, free_gb=1.5), LOADS, "c")
    assert "Warning: this fills the disk of d to 94%" in said(wish)


def test_an_etcd_of_the_operators_own_stays_where_it_is():
    config, roster, view = cluster(5)
    config = replace(config, etcd=EtcdConfig(config.etcd.endpoints))
    assert [*retire_host.proposal(config, roster, view, LOADS, "c").forecast.moved] == ["master-2"]
    growth = change_replicas.proposal(config, roster, view, LOADS)
    assert [*growth.forecast.moved] == ["master-3", "master-4"]
    assert "Your own etcd stays as it is" in said(growth)


def test_five_replicas_are_wished_for_once():
    config, roster, view = cluster(5)
    wish = change_replicas.proposal(config, roster, view, LOADS)
    assert "8 replicas will be copied" in said(wish)
    assert "Afterwards: Any 2 hosts may be lost" in said(wish)
    config = wish.roster.applied_to(config)
    assert config.replicas == 5
    assert change_replicas.proposal(config, wish.roster, view, LOADS).roster == wish.roster


def test_a_disconnected_host_that_cannot_follow_a_wish_is_named():
    check_all_follow_roster(cluster(4, lost="d")[2], "abcd")
    with pytest.raises(Rejected, match="slave-3 is disconnected"):
        check_all_follow_roster(cluster(4, lost="d")[2], "abc")

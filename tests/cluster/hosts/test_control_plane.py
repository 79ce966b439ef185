"""Which hosts have a master and an etcd member, in a new cluster and as hosts join and retire."""

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from cluster.bus.address_book import hosts_of
from cluster.commands.entry import main
from cluster.configuration.cluster_file import load_config
from cluster.hosts import control_plane
from cluster.hosts.joining import NewHost, new_processes, taken_over
from cluster.hosts.retiring import plan
from cluster.local.directory.hosts import config_of_hosts
from cluster.local.directory.shape import RpcPorts
from quarkparsec.errors import InvalidInput, Rejected, Unavailable
from quarkparsec.root.topology import first_topology


@pytest.fixture
def cluster(monkeypatch):
    """Makes the configuration and the status of hosts a, b, …, with a letter for each one's zone. Host z is new."""

    def make(zones, lost="", slaves=1, new_zone="-"):
        hosts = "abcdefg"[: len(zones)]
        named = zip(f"{hosts}z", zones + new_zone, strict=True)
        config = config_of_hosts(hosts, 3, RpcPorts(8545, 8546), slaves)
        config = replace(config, zones={host: zone for host, zone in named if zone != "-"})
        monkeypatch.setattr(control_plane, "answers", lambda host, _: host not in lost)
        places = hosts_of(config).items()
        return config, {
            "master": "master-0",
            "places": {name: {"host": it, "zone": config.zone_of(it)} for name, it in places},
            "slaves": [{"name": each.name} for each in config.slaves],
            "processes": [
                {
                    "name": name,
                    "kind": name.split("-")[0],
                    "awaySince": it in lost,
                    "release": None,
                }
                for name, it in places
            ],
            "shards": [
                {
                    "slave": next(it for it in each.replicas if hosts_of(config)[it] not in lost),
                    "replicas": [{"name": name} for name in each.replicas],
                }
                for each in first_topology(config.places(), 4, 3).groups
            ],
        }

    return make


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
    ("words", "said"), [("@1= @2 @3", "no zone's name"), ("@1=a @1=b @2 @3", "only once")]
)
def test_a_mistake_in_the_zones_writes_nothing(tmp_path, words, said):
    assert said in new_cluster(tmp_path, words).output
    assert not [*tmp_path.iterdir()]


@pytest.mark.parametrize(
    ("zones", "new_zone", "lost", "taken"),
    [
        ("---", "x", "", []),
        ("xxy", "y", "", []),
        ("xxy", "w", "", ["master-1", "etcd-1"]),
        ("---", "-", "c", ["master-2", "etcd-2"]),
        ("----", "-", "d", []),
    ],
)
def test_a_new_host_takes_those_of_a_lost_host_or_a_crowded_zone(
    cluster, zones, new_zone, lost, taken
):
    config, view = cluster(zones, lost, new_zone=new_zone)
    assert taken_over(config, "z", view) == taken


def test_a_new_host_gets_vacant_ones_and_first_those_that_were_at_its_address(cluster):
    config, view = cluster("---")
    config = replace(config, vacant=("master-1", "etcd-1", "master-2", "etcd-2"))
    assert taken_over(config, "z", view) == ["master-1", "etcd-1"]
    assert taken_over(config, "c", view) == ["master-2", "etcd-2"]


def test_no_working_member_moves_while_another_is_silent(cluster):
    config, view = cluster("xxy", new_zone="w")
    cluster("xxy", lost="c")
    with pytest.raises(Unavailable, match="doesn't answer on c"):
        taken_over(config, "z", view)


def test_a_new_host_gets_slaves_for_its_cores_under_unused_names(cluster):
    change = new_processes(
        cluster("---")[0], "z", NewHost(None, None, None, 6), 16, ["slave-9", "etcd-20"]
    )
    assert [(it.name, it.port) for it in change.slaves] == [
        (f"slave-1{i}", 18_546 + i) for i in range(4)
    ]
    assert [(it.name, it.admin.host, it.processes) for it in change.gateways] == [
        ("gateway-10", "z", 2)
    ]


@pytest.mark.parametrize(
    ("zones", "lost", "successors", "lowers"),
    [
        ("----", "", {"d"}, False),
        ("----", "c", {"d"}, False),
        ("xywxw", "", {"e"}, False),
        ("xywx", "", {"d"}, True),
        ("---", "", set(), True),
    ],
)
def test_a_retirement_names_its_successor_and_its_price(cluster, zones, lost, successors, lowers):
    retirement = plan(*cluster(zones, lost, slaves=2), "c")
    assert ({*retirement.moved.values()}, retirement.lowers_survival) == (successors, lowers)
    assert retirement.change.vacant == (None if successors else ("master-2", "etcd-2"))


def test_a_retirement_that_cannot_work_is_refused(cluster):
    with pytest.raises(InvalidInput, match="those are a, b, c"):
        plan(*cluster("---"), "q")
    with pytest.raises(Rejected, match="Add a host first"):
        plan(*cluster("---"), "c")
    with pytest.raises(Rejected, match="etcd doesn't answer on b"):
        plan(*cluster("-----", lost="b"), "c")
    config, view = cluster("----")
    view["processes"][1]["release"] = "0.9.0"
    with pytest.raises(Rejected, match="upgrade it first"):
        plan(config, view, "c")

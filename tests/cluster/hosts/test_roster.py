"""A change of the hosts reaches the configuration, and from there the running processes."""

from contextlib import closing, nullcontext

import pytest
from msgspec.structs import replace

from cluster.bus.address_book import hosts_of
from cluster.bus.identity import load_identity
from cluster.configuration.cluster_file import SlaveConfig, load_config, save_config
from cluster.master.consensus.etcd_client import etcd_access
from cluster.master.consensus.roster import Change, Roster, RosterStore, new_hosts, with_hosts
from quarkparsec.errors import Corrupt, Unavailable
from quarkparsec.replication.placement.control_plane import FinishMove, Learner, MoveMaster
from tests.cluster.one_loop import make_identity
from tests.cluster.running_etcd import running_etcd

THIRD = ("master-2", "slave-2", "gateway-2", "etcd-2")


@pytest.mark.parametrize(
    ("history", "moved"),
    [
        (["127.0.0.3", "127.0.0.4"], {"slave-2": "127.0.0.4"}),
        (["127.0.0.3", "127.0.0.4", "127.0.0.4", "127.0.0.5"], {"slave-2": "127.0.0.5"}),
        (["127.0.0.3", "127.0.0.4", "127.0.0.4", "127.0.0.3"], {}),
        (["127.0.0.8", "127.0.0.9"], {}),
    ],
)
def test_only_a_former_address_gives_way_to_the_present_one(made, history, moved):
    assert new_hosts(load_config(made.config), {"slave-2": history}) == moved


def test_all_ports_of_a_host_move_and_no_others(made):
    config = with_hosts(load_config(made.config), dict.fromkeys(THIRD, "127.0.0.4"))
    assert {name for name, host in hosts_of(config).items() if host == "127.0.0.4"} == {*THIRD}
    assert [one.admin.host for one in config.gateways] == ["127.0.0.1", "127.0.0.2", "127.0.0.4"]


def test_a_running_process_follows_its_file_and_outlives_a_mistake_in_it(made):
    identity = load_identity(made.config)
    masters, member = identity.masters(without="master-0"), etcd_access(identity).endpoints[2]

    def hosts():
        return [each.host for each in (*masters, member)]

    assert hosts() == ["127.0.0.2", "127.0.0.3", "127.0.0.3"]
    save_config(made.config, with_hosts(identity.config, dict.fromkeys(THIRD, "127.0.0.4")))
    assert hosts() == ["127.0.0.2", "127.0.0.4", "127.0.0.4"]
    made.config.write_text("{")
    assert hosts() == ["127.0.0.2", "127.0.0.4", "127.0.0.4"]


def test_a_host_that_was_off_gets_each_change_once(made):
    changes = [
        Change(1, [SlaveConfig("slave-3", "127.0.0.4", 1)], zones={"127.0.0.4": "a"}),
        Change(2, retired="127.0.0.3", removed=THIRD[1:3], vacant=THIRD[::3]),
    ]
    history = {"slave-3": ["127.0.0.4", "127.0.0.5"]}
    config = Roster(history, changes).applied_to(load_config(made.config))
    assert {*hosts_of(config).values()} == {"127.0.0.1", "127.0.0.2", "127.0.0.5"}
    edited = replace(config, slaves=config.slaves[:2], zones={})
    assert Roster(history, changes).applied_to(edited) == edited


def test_a_running_process_finds_a_further_master_and_a_further_member(made):
    identity = load_identity(made.config)
    masters, access = identity.masters(), etcd_access(identity)
    roster = Roster().changed(identity.config, {}, Change(replicas=5))
    for change in (
        FinishMove(Learner("etcd-3", "127.0.0.4")),
        MoveMaster("master-3", "127.0.0.4", ""),
    ):
        roster = roster.after(roster.applied_to(identity.config), change)
    (made.path / "master-0").mkdir()  # the chain has begun
    save_config(made.config, roster.applied_to(identity.config))
    for places in (masters, access.further()):
        assert sorted(place.host[-1] for place in places) == ["1", "2", "3", "4"]


@pytest.mark.parametrize("has_etcd", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_of_two_wishes_that_were_made_for_the_same_roster_only_one_is_recorded(tmp_path, has_etcd):
    identity = make_identity(tmp_path)
    with (
        running_etcd(identity, 1) if has_etcd else nullcontext((identity, None)) as (identity, _),
        closing(RosterStore(identity)) as first,
        closing(RosterStore(identity)) as second,
    ):
        before = first.read()
        assert second.read() == before == Roster()
        wished = [replace(before, desired=before.desired.with_joining(host)) for host in "ab"]
        first.write(before, wished[0])
        with pytest.raises(Unavailable, match="changed concurrently"):
            second.write(before, wished[1])
        assert second.read() == wished[0]


def test_a_damaged_roster_is_named(tmp_path):
    identity = make_identity(tmp_path)
    (identity.folder / "roster.json").write_text("{")
    with pytest.raises(Corrupt, match=r"roster\.json is damaged"):
        RosterStore(identity).read()

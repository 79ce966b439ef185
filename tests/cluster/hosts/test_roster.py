"""A change of the hosts reaches the configuration, and from there the running processes."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from cluster.bus.address_book import hosts_of
from cluster.bus.identity import load_identity
from cluster.configuration.cluster_file import SlaveConfig, load_config, save_config
from cluster.hosts.roster import Change, new_hosts, updated, with_hosts
from cluster.master.process import etcd_access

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
    config = updated(load_config(made.config), history, changes)
    assert {*hosts_of(config).values()} == {"127.0.0.1", "127.0.0.2", "127.0.0.5"}
    edited = replace(config, slaves=config.slaves[:2], zones={})
    assert updated(edited, history, changes) == edited

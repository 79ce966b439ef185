"""A cluster on several hosts has a master, a slave and a gateway on each, and every host runs its own."""

from pathlib import Path

import msgspec
import pytest

from cluster.configuration.cluster_file import ClusterConfig, MasterConfig, save_config
from cluster.local.directory.first_keys import first_keys
from cluster.local.directory.hosts import config_of_hosts, is_ours, names_here
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.rollback import Rollback
from cluster.local.directory.shape import RpcPorts
from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.errors import InvalidInput
from tests.cluster.devnet import DEVNET, ORDINARY
from tests.system.hosts.network import Network

HOSTS = ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4"]
RPC_PORTS = RpcPorts(8545, 8546)


def config() -> ClusterConfig:
    return config_of_hosts(HOSTS, 3, RPC_PORTS)


def test_further_hosts_have_no_master_and_no_member_of_etcd() -> None:
    found = config()
    assert [len(found.masters), len(found.slaves), len(found.gateways)] == [3, 4, 4]
    assert found.etcd is not None
    assert [endpoint.host for endpoint in found.etcd.endpoints] == HOSTS[:3]


def test_a_host_runs_the_processes_with_its_address() -> None:
    with Network(4) as network:
        with network.on(2):
            assert names_here(config()) == {"master-1", "slave-1", "gateway-1"}
        with network.on(4):
            assert names_here(config()) == {"slave-3", "gateway-3"}
        assert names_here(config()) == set()


def test_a_host_that_may_bind_any_address_still_knows_its_own() -> None:
    with Network(2) as network, network.on(2):
        for setting in Path("/proc/sys/net").glob("ipv?/ip_nonlocal_bind"):
            setting.write_text("1")
        assert names_here(config()) == {"master-1", "slave-1", "gateway-1"}
        assert all(map(is_ours, ("127.0.0.9", "0.0.0.0")))  # noqa: S104 - nothing listens here


def test_an_unknown_host_name_is_refused() -> None:
    unknown = msgspec.structs.replace(config(), masters=[MasterConfig("m", "no.such.invalid", 1)])
    with pytest.raises(InvalidInput, match=r"the host no\.such\.invalid is unknown"):
        names_here(unknown)


def test_replicas_need_as_many_different_hosts() -> None:
    with pytest.raises(InvalidInput, match="3 replicas need at least 3 hosts"):
        config_of_hosts(HOSTS[:2], 3, RPC_PORTS)
    with pytest.raises(InvalidInput, match="only once"):
        config_of_hosts([HOSTS[0]] * 3, 3, RPC_PORTS)


def test_the_launcher_for_one_machine_leaves_a_cluster_on_several_hosts_alone(
    tmp_path: Path,
) -> None:
    directory = DataDirectory(tmp_path)
    genesis = parse_genesis(DEVNET.read_bytes())
    directory.create(DEVNET.read_bytes(), genesis, first_keys(genesis), Rollback())
    save_config(directory.config, config())
    with pytest.raises(InvalidInput, match="quarkparsec run-host"):
        directory.prepare(ORDINARY._replace(slaves=None))

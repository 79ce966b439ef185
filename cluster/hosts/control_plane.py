"""Anti-affinity for the control plane: which hosts have a master and an etcd member.

There are as many of each as replicas. They keep their names when they go to another host, and are kept apart by zone,
then by host. A host without a zone shares it with no other.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence

from cluster.bus.address_book import hosts_of
from cluster.configuration.cluster_file import ClusterConfig
from cluster.etcd.member import is_of_new_cluster
from cluster.local.directory.hosts import answers
from quarkparsec.errors import Rejected


def apart_first(hosts: Sequence[str], zones: Mapping[str, str]) -> list[str]:
    """The hosts in an order in which the first ones are in as many zones as possible."""
    return sorted(hosts, key=lambda host: _in_zone_of(host, hosts[: hosts.index(host)], zones))


def names_on(config: ClusterConfig, host: str) -> list[str]:
    """A host's master and etcd member. An etcd of the operator's own stays where it is."""
    names = [each.name for each in config.masters]
    if config.etcd is not None and is_of_new_cluster(config.etcd):
        names += config.etcd.names
    return [name for name in names if hosts_of(config).get(name) == host]


def first_vacant(config: ClusterConfig) -> list[str]:
    """A master and an etcd member that no host has, if there are any."""
    kinds = [each.name for each in config.masters], config.etcd.names if config.etcd else []
    vacant = [[name for name in names if name in (config.vacant or ())] for names in kinds]
    return [names[0] for names in vacant if names]


def crowded_host(config: ClusterConfig, new: str, leading: str) -> str | None:
    """The host whose master would be further from the others on a new host. The `leading` master stays if it can."""
    hosts, zones = _hosts(config), config.zones or {}
    leader = hosts_of(config).get(leading)
    worst = max(reversed(hosts), key=lambda it: (_in_zone_of(it, hosts, zones), it != leader))
    return worst if _in_zone_of(worst, hosts, zones) > _in_zone_of(new, hosts, zones) + 1 else None


def successor(config: ClusterConfig, leaving: str, running: Iterable[str]) -> str | None:
    """The running host that should get the master and the etcd member of one that leaves, if any has none."""
    staying = [host for host in _hosts(config) if host != leaving]
    free = [host for host in running if host != leaving and not names_on(config, host)]
    return min(free, key=lambda it: _in_zone_of(it, staying, config.zones or {}), default=None)


def silent_etcd_members(config: ClusterConfig, without: str) -> list[str]:
    """The hosts whose etcd member doesn't answer this machine, apart from one."""
    hosts, etcd = hosts_of(config), config.etcd
    return [
        each.host
        for name, each in (zip(etcd.names, etcd.endpoints, strict=True) if etcd else ())
        if name in hosts and each.host != without and not answers(each.host, each.port)
    ]


def check_others_are_a_majority(config: ClusterConfig, host: str) -> None:
    """Raise Rejected unless etcd goes on without a host. That one may run, and be silent only to this machine."""
    hosts, silent = hosts_of(config), silent_etcd_members(config, host)
    members = [hosts[name] for name in (config.etcd.names if config.etcd else ()) if name in hosts]
    if 2 * (len(members) - members.count(host) - len(silent)) > len(members):
        return
    if not silent:
        raise Rejected(f"etcd has no majority without {host}; add a host first")
    raise Rejected(
        f"a majority of the hosts must run without {host}, but etcd doesn't answer on {', '.join(silent)}; "
        "check which host is lost, and that the firewalls let this machine in"
    )


def _hosts(config: ClusterConfig) -> list[str]:
    return [each.host for each in config.masters if each.name in hosts_of(config)]


def _in_zone_of(host: str, hosts: Collection[str], zones: Mapping[str, str]) -> int:
    return sum(each == host or zones.get(each, "") == zones.get(host) for each in hosts)

"""The address at which the hosts of a cluster reach a new machine."""

from __future__ import annotations

from cluster.bus.address_book import hosts_of
from cluster.configuration.cluster_file import ALL_ADDRESSES, ClusterConfig
from cluster.etcd.certificates import certified_name
from cluster.local.directory.hosts import address_of, address_towards, is_ours
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.policy import is_loopback


def processes_here(config: ClusterConfig) -> dict[str, str]:
    """The hosts of this machine's processes. The name of a lost host may be unknown by now."""
    return {name: host for name, host in hosts_of(config).items() if is_ours(host)}


def own_address(config: ClusterConfig, wanted: str | None) -> str:
    """The `wanted` address, or the one from which this machine reaches the hosts. Raises InvalidInput, OSError."""
    hosts = hosts_of(config).values()
    own = wanted or address_towards(next(filter(address_of, hosts), config.masters[0].host))
    certified_name(own)
    if not is_ours(own) or own in ALL_ADDRESSES:
        raise InvalidInput(f"{own} is not an address of this machine; choose another --host")
    if is_loopback(own) and not all(map(is_loopback, hosts)):
        raise InvalidInput(f"the other hosts can't reach {own}; choose another --host")
    return own

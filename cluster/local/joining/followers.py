"""`--clusters`: further clusters on this machine, which follow the first one.

Each has a data directory inside the first one's, one replica, and ports that are ten higher than those before it.
All have the first one's users and certificate.
"""

from __future__ import annotations

from contextlib import ExitStack
from typing import Final

from cluster.configuration.cluster_file import ClusterConfig
from cluster.local.directory.layout import DataDirectory, Options, Plan
from cluster.local.directory.own_urls import public_url
from cluster.local.directory.ports import PortReservations, reserve_client_ports, reserve_ports
from cluster.local.directory.rollback import Rollback
from cluster.local.directory.shape import LOOPBACK, RpcPorts
from cluster.local.joining.chain import Joining, check_followable
from cluster.local.options.access_options import sharing_access
from cluster.local.settings.starts import record_start
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput
from quarkparsec.interfaces.progress import untracked

PORT_STEP: Final = 10
"""A cluster with five replicas has ten ports for clients."""

TOKEN_S: Final = 10 * 365 * 86_400
"""A follower gets a new token at each start, and that must last until the next."""


def check_can_have_followers(options: Options, count: int, members: int) -> None:
    """Raise InvalidInput if the options forbid so many followers, of which some are to be members."""
    if count and options.dev:
        raise InvalidInput(
            "a development chain can go back, so it can't be followed; leave out --dev"
        )
    if members and options.joining.urls:
        raise InvalidInput("only a chain's producer can give it members; leave out --follow")


def check_followers(first: Plan, options: Options, count: int, ports: PortReservations) -> None:
    """Reserve their ports for clients, before the first cluster is written. Raises InvalidInput, Rejected."""
    if count:
        check_followable(first.genesis, first.config.trusted)
    if max(options.rpc_ports) + PORT_STEP * count > 65_535:
        raise InvalidInput(
            "the ports of the followers would be above 65535; choose a lower --port"
        )
    for number in range(1, count + 1):
        rpc_port, admin_port = _ports_of(number, options)
        reserve_client_ports(ports, options.host or LOOPBACK, rpc_port, LOOPBACK, admin_port)


def _ports_of(number: int, options: Options) -> RpcPorts:
    return RpcPorts(*(port and port + PORT_STEP * number for port in options.rpc_ports))


def _is_passed_on(field: str) -> bool:
    """Whether the flag for a field of cluster.json also holds for the followers."""
    own = "slaves", "replicas", "gateways.processes", "follow", "anchor"
    return field not in own and not field.startswith("backup.")


def prepare_followers(
    first: DataDirectory,
    config: ClusterConfig,
    options: Options,
    count: int,
    ports: PortReservations,
    locks: ExitStack,
    rollback: Rollback,
) -> list[tuple[DataDirectory, ClusterConfig]]:
    """The data directories and configurations. They stay locked in `locks`. Raises InvalidInput, Rejected,
    OSError."""
    found = []
    changes = {field: it for field, it in options.changes.items() if _is_passed_on(field)}
    changes |= {"authentication": False, "tls": False}  # the first one's take their place
    changes |= {"trust": data(config.trusted)} if config.trusted else {}
    for number in range(1, count + 1):
        name = f"follower-{number}"
        url = public_url(first.path, config, config.gateways[0], name, lasts_s=TOKEN_S)
        directory = DataDirectory(first.path / name)
        lock = directory.lock_alone(locks, rollback)
        rpc_port, admin_port = _ports_of(number, options)
        own = options._replace(
            genesis=first.genesis,
            shards=None,
            slaves=None,
            replicas=None,
            rpc_port=rpc_port,
            admin_port=admin_port,
            joining=Joining((url,), config.trusted, is_local=True),
            changes=changes | {"follow": (url,)},
        )
        plan = directory.plan(own, ports, untracked)
        plan = plan._replace(config=sharing_access(plan.config, config))
        reserve_ports(plan.config, ports)
        directory.write(plan, own.joining, rollback)
        found.append((directory, plan.config))
        lock.share()
    for directory, _ in found:
        record_start("run", directory, locks, rollback, applies=_is_passed_on)
    return found

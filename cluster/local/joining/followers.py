"""`--clusters` and `--members`: further clusters on this machine, which follow the first one and may be its members.

Each has a data directory inside the first one's, one replica, and ports that are ten higher than those before it.
All have the first one's users and certificate.
"""

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from typing import Any, Final

from rich.console import Console

from cluster.configuration.cluster_file import ClusterConfig
from cluster.local.directory.admin_port import admin_client
from cluster.local.directory.layout import DataDirectory, Options, Plan
from cluster.local.directory.own_urls import public_url
from cluster.local.directory.ports import PortReservations, reserve_client_ports, reserve_ports
from cluster.local.directory.rollback import Rollback
from cluster.local.directory.shape import LOOPBACK, RpcPorts
from cluster.local.joining.chain import Joining, check_followable
from cluster.local.options.access_options import with_parent_access
from cluster.local.settings.starts import record_start
from cluster.network.keys import MEMBER_KEY_FILE, add_key, read_keys
from quarkparsec.chain.members.quorum import usual_threshold
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput, Rejected, Unavailable
from quarkparsec.jsonrpc.answers.admin import AdminStatus, ChangedRules
from quarkparsec.primitives.progress import untracked

PORT_STEP: Final = 10
"""A cluster with five replicas has ten ports for clients."""

TOKEN_S: Final = 10 * 365 * 86_400
"""A follower gets a new token at each start, and that must last until the next."""

_RETRY_S: Final = 0.2


def check_can_have_followers(options: Options, count: int, members: int) -> None:
    """Raise InvalidInput if `options` rule out `count` local followers, `members` of which are to be members."""
    if count and options.dev:
        raise InvalidInput(
            "a development chain can be reverted, so it can't be followed; leave out --dev"
        )
    if members and options.joining.urls:
        raise InvalidInput("only a chain's producer can give it members; leave out --follow")


def check_followers(first: Plan, options: Options, count: int, ports: PortReservations) -> None:
    """Check that the `first` cluster can have `count` followers, and reserve their client ports, before anything is
    written. Raises InvalidInput, Rejected."""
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


def _applies_to_followers(field: str) -> bool:
    """Return whether the flag for this `field` of cluster.json also applies to the followers."""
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
    """Write the data directories of `count` followers, and return them with their configurations. They stay locked
    until `locks` is closed. Raises InvalidInput, Rejected, OSError."""
    found = []
    changes = {
        field: value for field, value in options.changes.items() if _applies_to_followers(field)
    }
    changes |= {"authentication": False, "tls": False}  # the first one's take their place
    changes |= {"trust": data(config.trusted)} if config.trusted else {}
    for number in range(1, count + 1):
        name = f"follower-{number}"
        url = public_url(first.path, config, config.gateways[0], name, lasts_s=TOKEN_S)
        directory = DataDirectory(first.path / name)
        lock = directory.lock_exclusively(locks, rollback)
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
        plan = plan._replace(config=with_parent_access(plan.config, config))
        reserve_ports(plan.config, ports)
        directory.write(plan, own.joining, rollback)
        found.append((directory, plan.config))
        lock.share()
    for directory, _ in found:
        record_start("run", directory, locks, rollback, applies=_applies_to_followers)
    return found


async def announce_members(
    console: Console, first: DataDirectory, followers: Sequence[DataDirectory], timeout_s: float
) -> None:
    """Make `followers` the members of the `first` cluster's chain, unless it has members, and print who they are."""
    try:
        lines = [*_lines(await _rules_with_members(first, followers, timeout_s), followers)]
    except (InvalidInput, Rejected, Unavailable, OSError) as error:
        lines = [f"Warning: couldn't add members to the chain: {error}"]
    console.print("\n".join(lines), soft_wrap=True, highlight=False, markup=False)


async def _rules_with_members(
    first: DataDirectory, followers: Sequence[DataDirectory], timeout_s: float
) -> Any:
    """Return the chain's rules with members. If it has none, do what operators would: give each follower a key, and
    name them in a change of rules."""
    rules = AdminStatus.read(await _call_with_retries(first, timeout_s, "admin_status")).rules
    for version in (rules, *rules["upcoming"]):
        if version.get("members"):
            return rules | version
    members = []
    for follower in followers:
        path = follower.path / MEMBER_KEY_FILE
        address = data(next(iter(read_keys(path)), None) or add_key(path))
        await _call_with_retries(follower, timeout_s, "admin_beginAttesting", address)
        members.append({"address": address, "label": follower.path.name})
    change = {"members": members, "threshold": usual_threshold(len(members))}
    return ChangedRules.read(
        await _call_with_retries(first, timeout_s, "admin_changeRules", change)
    ).after


def _lines(rules: Any, followers: Sequence[DataDirectory]) -> Iterator[str]:
    paths = [follower.path / MEMBER_KEY_FILE for follower in followers]
    files = {data(address): path for path in paths for address in read_keys(path)}
    for member in sorted(rules["members"], key=lambda member: member["label"]):
        where = files.get(member["address"], "none of these clusters")
        yield f"member     {member['label']} {member['address']} (key in {where})"
    yield f"threshold  {int(rules['threshold'], 16)} of {len(rules['members'])} must sign"


async def _call_with_retries(
    directory: DataDirectory, timeout_s: float, method: str, *params: object
) -> Any:
    """Call an admin `method`, retrying for `timeout_s`, because a cluster refuses while it starts or catches up."""
    clock = asyncio.get_running_loop()
    deadline_s = clock.time() + timeout_s
    async with admin_client(directory.path) as admin:
        while True:
            try:
                return await admin.call(method, *params)
            except Rejected, Unavailable:
                if clock.time() > deadline_s:
                    raise
            await asyncio.sleep(_RETRY_S)

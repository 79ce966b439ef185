"""The control plane in the leading master's process: reads the roster and etcd's membership, and changes them.

quarkparsec/replication/placement/control_planner.py decides which. The launchers start and stop the processes to
match.
"""

import asyncio
import dataclasses
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Final, Protocol

from msgspec.structs import replace

from cluster.bus.identity import Identity
from cluster.bus.tcp import PortState, probe_port
from cluster.configuration.cluster_file import ClusterConfig, Endpoint
from cluster.master.consensus import etcd_membership
from cluster.master.consensus.etcd_client import Etcd
from cluster.master.consensus.etcd_membership import ListedMember
from cluster.master.consensus.roster import (
    Roster,
    RosterStore,
    etcd_port,
    is_placed_by_planner,
    master_port,
)
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.replication.placement.control_plane import (
    AddLearner,
    BeginMove,
    ControlPlane,
    Member,
    MembershipChange,
    MoveMaster,
    Promote,
    RosterChange,
)


class PortBlocked(Rejected):
    """A firewall drops what is sent to a port that a master or an etcd member would need."""


class EtcdMonitor(Protocol):
    """The part of the health monitor that knows which etcd members work."""

    def follow(self, config: ClusterConfig, members: Mapping[str, Endpoint] | None) -> None:
        """Watch the processes of `config`. `members`: etcd's voters by their names, if they are known."""

    def etcd_works_on(self, host: str) -> bool:
        """Return whether the etcd member on `host` commits writes, and reaches the others."""


class MasterControlPlane:
    """Reads and changes the control plane for one leading master. Each change builds on the last `read`."""

    def __init__(
        self, identity: Identity, health: EtcdMonitor, left_ms: Callable[[], int]
    ) -> None:
        """`left_ms` returns how long this master's lease lasts."""
        self._identity: Final = identity
        self._health: Final = health
        self._left_ms: Final = left_ms
        self._store: Final = RosterStore(identity)
        self._thread: Final = ThreadPoolExecutor(1, "roster")
        self._roster = Roster()
        self._config = identity.config
        self._listed: dict[str, ListedMember] = {}
        """etcd's members by their hosts."""

    def close(self) -> None:
        """Close the connection to etcd."""
        self._thread.submit(self._store.close)
        self._thread.shutdown(wait=False)

    async def read(self) -> ControlPlane:
        """Return the control plane as it is now, and tell the health monitor. Raises QuarkparsecError, OSError."""
        self._roster = await self._in_thread(self._store.read)
        self._config = self._roster.applied_to(self._identity.present_config())
        control = self._roster.control_plane(self._config)
        voters, awaited = None, self._roster.awaited(self._config)
        if is_placed_by_planner(self._config):
            # The member that has just served a linearizable read knows all earlier changes.
            listed = await self._in_thread(etcd_membership.list_members, self._etcd)
            spelled = {host.lower(): host for host in (*control.former_hosts, *control.launchers)}
            self._listed = {
                spelled.get(member.endpoint.host, member.endpoint.host): member
                for member in listed
            }
            membership = {
                host: Member(member.has_vote, await self._works(host, member), member.has_started)
                for host, member in self._listed.items()
            }
            control = dataclasses.replace(control, membership=membership)
            places = {name: host for name, host in awaited.items() if name in control.members}
            places |= control.voters
            voters = {
                name: Endpoint(host, etcd_port(self._config)) for name, host in places.items()
            }
        vacant = tuple(name for name in self._config.vacant or () if name not in awaited)
        self._health.follow(replace(self._config, vacant=vacant), voters)
        return control

    async def make(self, change: MembershipChange | RosterChange) -> None:
        """Make `change`. Raises PortBlocked, or another QuarkparsecError if the planner should decide again."""
        if isinstance(change, BeginMove):
            await _check_ports(
                change.learner.host, etcd_port(self._config), etcd_port(self._config) + 1
            )
        elif isinstance(change, MoveMaster):
            await _check_ports(change.host, master_port(self._config, change.name))
        if not self._left_ms():
            raise Unavailable("this master doesn't lead any more")
        if isinstance(change, MembershipChange):
            await self._change_membership(change)
        else:
            await self._in_thread(
                self._store.write, self._roster, self._roster.after(self._config, change)
            )

    # --- within

    async def _works(self, host: str, member: ListedMember) -> bool:
        if member.has_vote:
            return self._health.etcd_works_on(host)
        # A learner answers no request with a login. And it can catch up behind a firewall that lets nobody in.
        ends = (host, member.endpoint.port), (host, member.endpoint.port + 1)
        return member.has_started and {*await asyncio.gather(*map(probe_port, ends))} == {
            PortState.OPEN
        }

    async def _change_membership(self, change: MembershipChange) -> None:
        if isinstance(change, AddLearner):
            url = Endpoint(change.host, etcd_port(self._config) + 1).url.replace(
                "http", "https", 1
            )
            await self._in_thread(
                lambda: etcd_membership.add_member(self._etcd, url, is_learner=True)
            )
        elif isinstance(change, Promote):
            await self._in_thread(etcd_membership.promote, self._etcd, self._listed[change.host])
        else:
            staying = [
                member
                for host, member in self._listed.items()
                if host != change.host and member.has_vote and self._health.etcd_works_on(host)
            ]
            if not staying:
                raise Unavailable("no other etcd member is known to work")
            await self._in_thread(
                etcd_membership.dismiss, self._etcd, self._listed[change.host], staying[0]
            )

    @property
    def _etcd(self) -> Etcd:
        if (etcd := self._store.etcd) is None:
            raise Rejected("this cluster has no etcd")
        return etcd

    async def _in_thread[Result](self, work: Callable[..., Result], *arguments: object) -> Result:
        return await asyncio.get_running_loop().run_in_executor(self._thread, work, *arguments)


async def _check_ports(host: str, *ports: int) -> None:
    """Raise PortBlocked unless `host` answers at `ports`. Nothing listens there yet, so a refusal is an answer."""
    for port in ports:
        if await probe_port((host, port)) is PortState.SILENT:
            raise PortBlocked(
                f"nothing answers at port {port} there; open it in that host's firewall"
            )

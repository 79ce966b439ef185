"""During a rolling upgrade, a launcher runs the planner for its own host, while a master without one leads.

It makes only the changes that can't wait: it takes a vacant master and etcd member, and gives a learner its vote.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from contextlib import closing, suppress
from dataclasses import replace

from cluster.access.rpc_client import RpcClient
from cluster.bus.address_book import hosts_of
from cluster.bus.identity import Identity
from cluster.configuration.cluster_file import ClusterConfig, Endpoint
from cluster.hosts.presence import grants_wishes, has_earlier_release
from cluster.limits import REPORT_MS
from cluster.local.directory.admin_port import read_status
from cluster.master.control_plane import MasterControlPlane
from quarkparsec.errors import QuarkparsecError
from quarkparsec.jsonrpc.answers.admin import AdminStatus
from quarkparsec.replication.placement.control_plane import MembershipChange, RosterChange
from quarkparsec.replication.placement.control_planner import Circumstances, next_change
from quarkparsec.replication.placement.survey import Survey
from quarkparsec.replication.placement.wishes import Wishes
from quarkparsec.root.topology import Topology


class _Hearsay:
    """An `EtcdWatch` that repeats what the leading master has said."""

    def __init__(self, config: ClusterConfig) -> None:
        self.config = config
        self.working: set[str] = set()

    def follow(self, config: ClusterConfig, members: Mapping[str, Endpoint] | None) -> None:
        self.config = config

    def etcd_works_on(self, host: str) -> bool:
        hosts, etcd = hosts_of(self.config), self.config.etcd
        return any(
            hosts.get(name) == host
            for name in self.working.intersection(etcd.names if etcd else ())
        )


async def stand_in(identity: Identity, admin: RpcClient, host: str) -> None:
    """Plan for `host` whenever the leading master can't. Returns once no process of an earlier release is heard."""
    hearsay = _Hearsay(identity.config)
    with closing(MasterControlPlane(identity, hearsay, lambda: REPORT_MS)) as control_plane:
        while True:
            with suppress(QuarkparsecError, OSError):  # the next look decides anew
                view = await read_status(admin)
                is_known = view.processes and not view.trouble
                if is_known and not has_earlier_release(view):
                    return
                if is_known and not grants_wishes(view):
                    await _look(control_plane, hearsay, view, host)
            await asyncio.sleep(REPORT_MS / 1000)


async def _look(
    control_plane: MasterControlPlane, hearsay: _Hearsay, view: AdminStatus, host: str
) -> None:
    hearsay.working = {process.name for process in view.processes if not process.away_since}
    control = await control_plane.read()
    if host not in control.launchers or (control.learner and control.learner.host != host):
        return
    reached = {slave.name for slave in view.slaves if slave.connected}
    slaves = tuple(place for place in hearsay.config.places() if place.name in reached)
    control = replace(control, launchers={host: control.launchers[host]}, wishes=Wishes())
    idle = {*control.masters, *control.members} - hearsay.working
    change = next_change(Survey(Topology(0, slaves, ())), control, Circumstances(idle=idle))
    if isinstance(change, MembershipChange | RosterChange):
        await control_plane.make(change)

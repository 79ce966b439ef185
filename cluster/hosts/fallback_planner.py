"""Fallback planner: during a rolling upgrade, a launcher plans for its own host while a master without a planner
leads.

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
from cluster.hosts.presence import has_earlier_release, supports_desired_state
from cluster.limits import REPORT_MS
from cluster.local.directory.admin_port import read_status
from cluster.master.control_plane import MasterControlPlane
from quarkparsec.errors import QuarkparsecError
from quarkparsec.jsonrpc.answers.admin import AdminStatus
from quarkparsec.replication.placement.cluster_snapshot import ClusterSnapshot
from quarkparsec.replication.placement.control_plane import MembershipChange, RosterChange
from quarkparsec.replication.placement.control_planner import ObservedHealth, next_change
from quarkparsec.replication.placement.desired_state import DesiredState
from quarkparsec.root.topology import Topology


class _ReportedEtcdHealth:
    """An `EtcdMonitor` that takes the etcd members' health from the leading master's status."""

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


async def run_fallback_planner(identity: Identity, admin: RpcClient, host: str) -> None:
    """Plan for `host` whenever the leading master can't. Returns once no process reports an earlier release."""
    etcd_health = _ReportedEtcdHealth(identity.config)
    with closing(MasterControlPlane(identity, etcd_health, lambda: REPORT_MS)) as control_plane:
        while True:
            with suppress(QuarkparsecError, OSError):  # the next iteration tries again
                view = await read_status(admin)
                is_known = view.processes and not view.trouble
                if is_known and not has_earlier_release(view):
                    return
                if is_known and not supports_desired_state(view):
                    await _plan_once(control_plane, etcd_health, view, host)
            await asyncio.sleep(REPORT_MS / 1000)


async def _plan_once(
    control_plane: MasterControlPlane,
    etcd_health: _ReportedEtcdHealth,
    view: AdminStatus,
    host: str,
) -> None:
    """Make the next urgent change of the roster or of etcd's members for `host`, if there is one."""
    etcd_health.working = {process.name for process in view.processes if not process.away_since}
    control = await control_plane.read()
    if host not in control.launchers or (control.learner and control.learner.host != host):
        return
    reached = {slave.name for slave in view.slaves if slave.connected}
    slaves = tuple(place for place in etcd_health.config.places() if place.name in reached)
    control = replace(control, launchers={host: control.launchers[host]}, desired=DesiredState())
    idle = {*control.masters, *control.members} - etcd_health.working
    change = next_change(
        ClusterSnapshot(Topology(0, slaves, ())), control, ObservedHealth(idle=idle)
    )
    if isinstance(change, MembershipChange | RosterChange):
        await control_plane.make(change)

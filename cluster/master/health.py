"""Health monitor: the status of each process. The leading master keeps it, and tells gateways and standbys.

quarkparsec/root/health.py puts together what is known. This module brings it the reports of slaves and standbys,
the gateways that follow this master, and the answers of the etcd members (etcd_health.py).
"""

import asyncio
import logging
import time
from collections.abc import Callable, Mapping, Set
from typing import Final

from msgspec.structs import replace

from cluster.bus.connection import Connection
from cluster.configuration.cluster_file import ClusterConfig, Endpoint
from cluster.disk.faults import DISK_RESERVE_BYTES
from cluster.limits import SCRAPE_RELAY_MS
from cluster.master.consensus.etcd_client import Access
from cluster.master.consensus.etcd_health import EtcdHealth
from cluster.master.loss_monitor import PacketLossMonitor
from cluster.metrics.measuring import measure_peer
from cluster.runtime.driver import now_ms
from quarkparsec.root.failover.leader_transfer import hosts_to_avoid
from quarkparsec.root.health import NOBODY, HealthTracker, ProcessId, Site
from quarkparsec.root.topology import Topology
from quarkparsec.types import Epoch
from quarkparsec.versions import RELEASE
from quarkparsec.wire.autopilot import AutopilotView
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.health import (
    ClusterHealth,
    Measurement,
    SlaveReport,
    StandbyReport,
)
from quarkparsec.wire.session import Role

log = logging.getLogger("master")


class HealthMonitor:
    """The leading master's view of the health of all other processes."""

    def __init__(
        self,
        present_config: Callable[[], ClusterConfig],
        master: str,
        access: Access | None = None,
        before: ClusterHealth = NOBODY,
        watch: PacketLossMonitor | None = None,
        etcd_prefix: str = "",
    ) -> None:
        """`access`: how to reach etcd, if there is one. `before`: the previous leading master's last status.

        `watch`: the packet loss that this master has measured so far. `etcd_prefix`: the prefix of the chain's keys.
        """
        self._tracker: Final = HealthTracker(
            now_ms(), before, disk_reserve_bytes=DISK_RESERVE_BYTES
        )
        self._master: Final = ProcessId("master", master)
        self._present_config: Final = present_config
        config = present_config()
        self._followed: ClusterConfig | None = None
        """The configuration with the roster as this master has read it last. cluster.json gets that later."""
        self._members = _members_of(config)
        self._reporters: Final[dict[Connection, ProcessId]] = {}
        """The process that has reported over each connection. A replaced host that reconnects uses its successor's
        names.
        """
        self.record_links: Final = self._tracker.record_links
        self.record_maintenance_report: Final = self._tracker.record_maintenance_report
        self._loss_monitor: Final = watch or PacketLossMonitor()
        host = config.master(master).host
        self._etcd: Final = access and EtcdHealth(self._tracker, access, host, etcd_prefix)
        if self._etcd:
            self._etcd.follow(self._members)

    @property
    def config(self) -> ClusterConfig:
        """The newest configuration that this master knows."""
        return self._followed or self._present_config()

    def follow(self, config: ClusterConfig, members: Mapping[str, Endpoint] | None) -> None:
        """Expect the processes of `config`. `members`: etcd's voters by their names, if they are known."""
        self._followed, self._members = config, members or _members_of(config)
        if self._etcd:
            self._etcd.follow(self._members)

    def etcd_works_on(self, host: str) -> bool:
        """Return whether the etcd member on `host` commits writes, and reaches the others."""
        return self._etcd is not None and self._etcd.works_on(host)

    def close(self) -> None:
        """Stop probing etcd."""
        if self._etcd:
            self._etcd.close()

    @property
    def latest(self) -> ClusterHealth:
        """The status as of the last `tick`."""
        return self._tracker.latest

    def shows_as_away(self, name: str) -> bool:
        """Return whether the latest status has the process `name` as disconnected."""
        return any(
            process.name == name and process.away_since_s is not None
            for process in self.latest.processes
        )

    def record_report(
        self, connection: Connection, message: Message, head: Epoch, time_ms: int = 0
    ) -> None:
        """Record a report of a slave or a standby, or a gateway's `Follow`. `head` is the last root block.

        A standby gets the latest status in return, with `time_ms`, the chain's time that it continues from if it
        takes over.
        """
        role, name = connection.peer
        process = ProcessId("gateway", name)
        if isinstance(message, SlaveReport) and role is Role.SLAVE:
            process = ProcessId("slave", name)
            self._tracker.record_replicas(name, head, message.replicas, connection.release)
        elif isinstance(message, StandbyReport) and role is Role.MASTER:
            process = ProcessId("master", name)
            lag = max(0, head - message.epoch)
            self._tracker.record_process(
                process,
                lag=lag,
                release=connection.release,
                behind_at=message.epoch if lag else None,
            )
            connection.notify(replace(self.latest, time_ms=time_ms))
        else:
            self._tracker.record_process(process, release=connection.release)
        self._reporters[connection] = process

    def lose(self, connection: Connection) -> None:
        """Mark the process of a closed `connection` as disconnected, unless it has reported over another one."""
        process = self._reporters.pop(connection, None)
        if process is not None and process not in self._reporters.values():
            self._tracker.lose(process)

    def is_lossy(self, connection: Connection) -> bool:
        """Sample a slave's `connection`, and return whether it loses packets. Call this at each of the slave's
        reports.
        """
        self._loss_monitor.loss.add_sample(
            now_ms(), connection.peer.name, connection.take_packets()
        )
        return connection.peer.name in self._loss_monitor.loss.lossy

    def avoid(self, topology: Topology, lossy: Set[str]) -> None:
        """Keep etcd's leader away from lossy links: those of these connected slaves, and those seen before.

        A slave behind one may need seconds to connect to a new leading master.
        """
        self._loss_monitor.topology = topology
        if self._etcd:
            self._etcd.avoided = hosts_to_avoid(topology, self._loss_monitor.lossy() | lossy)

    def tick(self, topology: Topology, autopilot: AutopilotView | None = None) -> bool:
        """Update the status of all processes, and log new outages. Returns whether the status has changed."""
        before = self.latest
        self._tracker.latest = replace(before, autopilot=autopilot)
        self._tracker.record_process(self._master, leads=True, release=RELEASE)
        slaves = {
            ProcessId("slave", slave.name): Site(slave.host, slave.zone)
            for slave in topology.slaves
        }
        if self._followed is None:
            self._members = _members_of(self.config)
        if self._etcd:
            self._etcd.follow(self._members)
        sites = _sites(self.config, self._members) | slaves
        now = self._tracker.tick(now_ms(), int(time.time()), sites, topology.groups)
        _log_disconnects(before, now)
        _log_faults(before, now)
        return now != before

    async def measure_others(self, asker: Connection) -> list[Measurement]:
        """Collect the metrics of the standbys and the other gateways, which the gateway `asker` can't reach
        itself."""
        latest = {process: connection for connection, process in self._reporters.items()}
        others = [
            measure_peer(connection.request, SCRAPE_RELAY_MS)
            for process, connection in latest.items()
            if process.kind != "slave" and connection is not asker
        ]
        return [
            measurement for answer in await asyncio.gather(*others) for measurement in answer or ()
        ]


def _members_of(config: ClusterConfig) -> Mapping[str, Endpoint]:
    """Return the endpoints of the etcd members that aren't vacant, by name."""
    members = zip(config.etcd.names, config.etcd.endpoints, strict=True) if config.etcd else ()
    return {name: place for name, place in members if name not in (config.vacant or ())}


def _sites(config: ClusterConfig, members: Mapping[str, Endpoint]) -> dict[ProcessId, Site]:
    """Return the host and zone of each master, gateway and etcd member."""
    masters = [master for master in config.masters if master.name not in (config.vacant or ())]
    hosts = {ProcessId("master", master.name): master.host for master in masters}
    hosts |= {ProcessId("etcd", name): place.host for name, place in members.items()}
    hosts |= {
        ProcessId("gateway", name): config.gateway(name).host for name in config.gateway_names
    }
    return {process: Site(host, config.zone_of(host)) for process, host in hosts.items()}


def _log_faults(before: ClusterHealth, now: ClusterHealth) -> None:
    """Log the processes that have stopped making progress. Their own logs may be on the faulty disks."""
    known = {process.name: process.fault for process in before.processes}
    for process in now.processes:
        if process.fault and process.fault != known.get(process.name):
            log.warning("%s doesn't work: %s; run quarkparsec status", process.name, process.fault)


def _log_disconnects(before: ClusterHealth, now: ClusterHealth) -> None:
    """Log the processes that have disconnected, except slaves, which the master logs at once."""
    were_connected = {process.name for process in before.processes if process.away_since_s is None}
    for process in now.processes:
        if (
            process.kind != "slave"
            and process.name in were_connected
            and process.away_since_s is not None
        ):
            log.warning(
                "%s disconnected; unless it reconnects, read its log and restart it", process.name
            )

"""`GET /metrics`: scatter-gather of the whole cluster's metrics, as this gateway sees them.

The gateway asks the slaves and the leading master at the same time, and that master asks the standbys and the other
gateways. All requests have short timeouts. A slave or a leading master that doesn't answer is shown as down, without
its other figures. What only the master knows is left out while it is unreachable, because it would be stale.

Anybody may scrape. So all scrapes share one collection, and its result is cached for a moment. Without scrapes,
nothing is collected.
"""

import asyncio
import contextlib
import time
from collections.abc import Iterator, Mapping
from functools import partial
from typing import Final

from cluster.gateway.range_server import RangeServer
from cluster.gateway.router import Router
from cluster.limits import SCRAPE_WAIT_MS
from cluster.metrics.catalogue import Metric
from cluster.metrics.gateway_meter import GatewayMeter
from cluster.metrics.measuring import measure_peer
from cluster.runtime.driver import now_ms
from quarkparsec.chain.live_spreading import STAGE_NAMES, Spreading
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.method import Client
from quarkparsec.jsonrpc.service import check_budget
from quarkparsec.wire.health import BackupStatus, ClusterHealth, Measurement, Measurements
from quarkparsec.wire.network import NetworkStatus

SCRAPE_KEPT_MS: Final = 1_000
"""How long the metrics are cached, so that no number of scrapes is a load for the cluster."""


class Scrapes:
    """Answers the scrapes of one gateway."""

    def __init__(
        self, router: Router, meter: GatewayMeter, ranges: RangeServer, gateway: str = ""
    ) -> None:
        """`gateway`: the name for figures of the whole port, if it isn't the name of this process."""
        self._gateway: Final = gateway or meter.name
        self._root: Final = router.root
        self._slaves: Final = router.slaves
        self._meter: Final = meter
        self._ranges: Final = ranges
        self._collection: asyncio.Task[bytes] | None = None
        self._expires_ms = 0

    async def handle(self, body: bytes, client: Client) -> bytes:
        """Return all metrics in Prometheus's text format. They cost `client` as much as any answer of that size.

        Raises Unavailable if they exceed the memory budget.
        """
        if self._collection is None or (self._collection.done() and now_ms() >= self._expires_ms):
            self._collection = asyncio.create_task(self._collect())
        text = await asyncio.shield(self._collection)  # other clients share the task
        client.add_bytes(len(text))
        check_budget(client)
        return text

    async def _collect(self) -> bytes:
        try:
            return await asyncio.to_thread(_expose, await self._measure())
        finally:
            self._expires_ms = now_ms() + SCRAPE_KEPT_MS

    async def _measure(self) -> list[Measurement]:
        """Collect the measurements of the master, all slaves and this gateway."""
        slaves: list[str] = []
        with contextlib.suppress(Unavailable):  # no master has named them yet
            slaves = self._slaves.names
        requests = [partial(self._slaves.request, name, kind=Measurements) for name in slaves]
        of_master, *of_slaves = await asyncio.gather(
            measure_peer(self._root.request, SCRAPE_WAIT_MS),
            *(measure_peer(request, SCRAPE_WAIT_MS) for request in requests),
        )
        is_up = {
            name: measured is not None and self._slaves.is_connected(name)
            for name, measured in zip(slaves, of_slaves, strict=True)
        }
        return [
            *self._measure_processes(is_up, is_led=of_master is not None),
            *self._measure_chain(is_up),
            *self._measure_following(is_led=of_master is not None),
            *(
                measurement
                for measurements in (of_master, *of_slaves)
                for measurement in measurements or ()
            ),
            *self._meter.measure(),
        ]

    def _measure_processes(
        self, is_up: Mapping[str, bool], *, is_led: bool
    ) -> Iterator[Measurement]:
        """Yield which processes are up. `is_up` is by slave, and `is_led` says whether a leading master has
        answered.
        """
        yield Metric.CHAIN_UP.at(is_led and not self._root.trouble.chain)
        if is_led:
            yield from _measure_health(self._root.cluster_health, is_up)
            yield from measure_upkeep(self._root.cluster_health, self._root.network)
        if self._root.master:
            yield Metric.PROCESS_UP.at(is_led, self._root.master, "master")
        yield Metric.PROCESS_UP.at(1, self._meter.name, "gateway")
        for name, answers in is_up.items():
            yield Metric.PROCESS_UP.at(answers, name, "slave")

    def _measure_chain(self, is_up: Mapping[str, bool]) -> Iterator[Measurement]:
        """Yield the head's figures, and which shards take part."""
        with contextlib.suppress(Unavailable):
            header, unavailable = self._root.head().header, self._root.trouble.shards
            yield Metric.BLOCK_NUMBER.at(header.number)
            yield Metric.BLOCK_TIMESTAMP_SECONDS.at(header.timestamp)
            yield Metric.BASE_FEE_WEI.at(header.base_fee)
            yield from _measure_spreading(
                self._root.head().spreading_under_way, self._root.cluster_health
            )
            for shard_id, group in enumerate(self._slaves.topology.groups):
                takes_part = is_up.get(group.leader, False) and shard_id not in unavailable
                yield Metric.SHARD_UP.at(takes_part, shard_id, group.leader)

    def _measure_following(self, *, is_led: bool) -> Iterator[Measurement]:
        yield Metric.FOLLOWERS.at(self._ranges.follower_count, self._gateway)
        if is_led:
            with contextlib.suppress(Unavailable):
                yield from measure_network(self._root.network, self._root.head().number)
            if self._root.network.certification is not None:
                yield Metric.UNFINALIZED_BYTES.at(self._root.cluster_health.unfinalized_bytes)


def _measure_spreading(progress: Spreading | None, health: ClusterHealth) -> Iterator[Measurement]:
    for stage in STAGE_NAMES:
        yield Metric.SPREADING.at(progress is not None and progress.stage_name == stage, stage)
    percent = progress.percent(health.stored_slots(progress.contract)) if progress else 0
    yield Metric.SPREADING_PERCENT.at(percent)


def measure_network(status: NetworkStatus, head: int) -> Iterator[Measurement]:
    """Yield the metrics of following and of the members, given this cluster's `head`. A follower's metrics are 0 on a
    producer.
    """
    yield Metric.FOLLOWING.at(status.follows)
    yield Metric.NETWORK_TROUBLE.at(bool(status.trouble))
    yield Metric.FOLLOWER_LAG_BLOCKS.at(max(0, status.highest - head))
    yield Metric.FOLLOWER_SYNCING.at(status.is_syncing)
    yield Metric.FOLLOWER_PAUSED.at(status.is_paused)
    yield Metric.SOURCES_USABLE.at(sum(not source.trouble for source in status.sources))
    yield Metric.PRODUCER_LIED.at(status.has_evidence)
    yield Metric.LOST_BLOCKS.at(max(0, head + 1 - status.lost_from) if status.lost_from else 0)
    if (certification := status.certification) is not None:
        yield Metric.FINALIZED_BLOCK.at(min(head, certification.certified))
        yield Metric.MEMBERS_THRESHOLD.at(certification.threshold)
        for member in certification.members:
            if member.is_missing is not None:
                yield Metric.MEMBER_SIGNING.at(not member.is_missing, member.label)
            yield Metric.MEMBER_LIED.at(member.is_accused, member.label)


def measure_upkeep(status: ClusterHealth, network: NetworkStatus) -> Iterator[Measurement]:
    """Yield the metrics of backups, of the gateways' certificates, and of the masters' producer keys."""
    backup = status.backup or BackupStatus()
    # However old its full backup is, a continuous backup is as recent as its last block.
    is_whole = backup.full_block is not None and not (backup.gap_end or backup.fault)
    continuous_s = int(time.time()) - backup.lag_s if is_whole else 0
    yield Metric.BACKUP_TIMESTAMP_SECONDS.at(max(status.backed_up_s, continuous_s))
    yield Metric.BACKUP_LAG_SECONDS.at(backup.lag_s)
    has_stopped = any(master.leads for master in status.masters_lacking_backup)
    yield Metric.BACKUP_FAILING.at(bool(backup.fault or backup.gap_end or has_stopped))
    for process in status.processes:
        if process.kind == "gateway":
            yield Metric.CERTIFICATE_EXPIRY_SECONDS.at(
                process.upkeep.certificate_until_s or 0, process.name
            )
        elif process.kind == "master":
            yield Metric.PRODUCER_KEY_MISSING.at(process.lacks_key(network.signs_as), process.name)


def _measure_health(
    cluster_health: ClusterHealth, is_up: Mapping[str, bool]
) -> Iterator[Measurement]:
    """Yield the metrics of hosts, processes and replicas in the leading master's report."""
    if (survival := cluster_health.survival) is not None:
        yield Metric.HOSTS.at(
            len(
                {process.host for process in cluster_health.processes if process.kind != "gateway"}
            )
        )
        yield Metric.SURVIVABLE_HOSTS.at(survival.hosts)
        zones = survival.hosts if survival.zones is None else survival.zones
        yield Metric.SURVIVABLE_ZONES.at(zones)
    for process in cluster_health.processes:
        is_connected = process.away_since_s is None
        yield Metric.PROCESS_UP.at(is_connected, process.name, process.kind)
        yield Metric.PROCESS_STALLED.at(bool(process.fault), process.name, process.kind)
        if is_connected and process.kind != "etcd":
            yield Metric.LOG_FAILING.at(bool(process.upkeep.log_fault), process.name)
        if process.kind in ("master", "etcd"):
            yield Metric.PROCESS_LEADS.at(process.leads, process.name, process.kind)
        if process.kind == "master" and is_connected:
            yield Metric.STANDBY_LAG_BLOCKS.at(process.lag, process.name)
    for shard_id, replicas in enumerate(cluster_health.replicas):
        for replica in replicas:
            is_working = replica.stage.is_working and is_up.get(replica.slave, False)
            yield Metric.REPLICA_UP.at(is_working, shard_id, replica.slave)
            if is_working:
                yield Metric.REPLICA_LAG_BLOCKS.at(replica.lag, shard_id, replica.slave)


def _expose(measurements: list[Measurement]) -> bytes:
    from cluster.metrics.exposition import expose  # its library would delay every start

    return expose(measurements)

"""What operators see of a development chain: its processes and its metrics."""

from __future__ import annotations

from typing import Final

from cluster.bus.identity import Identity
from cluster.metrics.master_meter import MasterMeter
from cluster.metrics.slave_meter import SlaveMeter
from quarkparsec.broker.broker import TicketCounts
from quarkparsec.development.chain import DevChain
from quarkparsec.development.sequencer import Sealed
from quarkparsec.shard.events import BlockCommitted, RunsUndone
from quarkparsec.versions import RELEASE
from quarkparsec.wire.health import (
    ClusterHealth,
    Measurements,
    ProcessView,
    ReplicaStage,
    ReplicaView,
)


class Status:
    """Everybody is always there, because one process answers for all."""

    def __init__(self, identity: Identity, chain: DevChain) -> None:
        self._identity: Final = identity
        self._chain: Final = chain
        self._meters: Final[dict[str, SlaveMeter]] = {}

    def health(self) -> ClusterHealth:
        config, topology = self._identity.config, self._chain.databases.topology
        processes = [
            *(ProcessView("master", each.name, True, 0, None, RELEASE) for each in config.masters),
            *(
                ProcessView("gateway", each.name, False, 0, None, RELEASE)
                for each in config.gateways
            ),
            *(
                ProcessView("slave", each.name, False, 0, None, RELEASE)
                for each in topology.slaves
            ),
        ]
        replicas = [
            [ReplicaView(each, ReplicaStage.LEADING, 0, None, "")] for each in topology.holders
        ]
        return ClusterHealth(processes, replicas)

    def count(self, sealed: Sealed) -> None:
        """Count a committed block."""
        for shard_id, built in sealed.shards.items():
            meter = self._meter(self._chain.databases.topology.holder(shard_id))
            meter.count(shard_id, BlockCommitted(built.block, (), (), TicketCounts()), 0)
            meter.count_faults(shard_id, RunsUndone(built.faults))

    def measure(self, name: str) -> Measurements:
        """The metrics of a slave's shards. The master has those of the process."""
        databases = self._chain.databases
        if databases.topology.slave(name) is None:
            master = self._identity.folder / self._identity.config.masters[0].name
            return Measurements(list(MasterMeter(master).measure()))
        held = databases.topology.held_by(name)
        sizes_bytes = {each: databases.stores[each].size_bytes() for each in held}
        pools = {each: self._chain.pools.of_shard[each] for each in held}
        return Measurements(list(self._meter(name).measure_shards(sizes_bytes, pools)))

    def _meter(self, slave: str) -> SlaveMeter:
        if slave not in self._meters:
            self._meters[slave] = SlaveMeter(self._identity.folder / slave)
        return self._meters[slave]

"""What a slave counts, once for each committed block of a shard that it leads, and for each fault.

Secondaries count nothing, and aborted epochs have no committed blocks. A block that had to be replayed isn't
counted either, because the process that built it may have done so. The counts stay here when a shard moves away.

Prometheus sees no increase in the first value of a series. So the totals have no label for the shard: they exist from
the start, and lose nothing when shards are split or moved.
"""

import logging
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from cluster.metrics.catalogue import Metric
from cluster.metrics.measuring import measure_disk, measure_process
from cluster.runtime.driver import is_fault
from cluster.runtime.engine import start_engine
from cluster.runtime.logs import REPORT_BUG
from quarkparsec.broker.broker import TicketEnding
from quarkparsec.broker.causes import Rerun, TicketCause
from quarkparsec.shard.events import BlockCommitted, RoundFailed, RunsUndone
from quarkparsec.shard.txpool.pool import Pool
from quarkparsec.types import Lane, ShardId
from quarkparsec.wire.health import Measurement

log = logging.getLogger("shard")

_FAULT: Final = (
    "shard %d has undone a run of transaction 0x%s after an internal error (%r), which costs the sender "
    "nothing. Unless memory is short, %s"
)

_FAILED: Final = (
    "shard %d has discarded its unsealed block with %s after an internal error (%r), and retries. "
    "Unless memory is short, %s"
)


@dataclass(slots=True)
class _ShardCounts:
    transactions: int = 0
    gas: int = 0
    worked_ms: float = 0.0


class SlaveMeter:
    """The counts of one slave's process."""

    def __init__(self, folder: Path) -> None:
        self._folder: Final = folder
        self._lanes: Final = dict.fromkeys((Lane.IN_SHARD, Lane.TICKETS, Lane.TRANSFERS), 0)
        self._endings: Final = Counter[TicketEnding]()
        self._retries = self._unpaid_ms = 0
        self._reruns: Final = Counter[Rerun]()
        self._causes: Final = Counter[TicketCause]()
        self._faults = 0
        self._shards: Final = defaultdict[ShardId, _ShardCounts](_ShardCounts)

    def count(self, shard_id: ShardId, committed: BlockCommitted, worked_ms: float) -> None:
        """Count a block. `worked_ms`: the CPU time of the shard's jobs since its last one."""
        block, tickets, shard = committed.block, committed.tickets, self._shards[shard_id]
        shard.worked_ms += worked_ms
        if tickets is None:
            return
        shard.transactions += len(block.entries)
        shard.gas += block.header.gas_used
        self._lanes[Lane.IN_SHARD] += block.in_shard_count
        self._lanes[Lane.TICKETS] += block.legs.call_count
        self._lanes[Lane.TRANSFERS] += block.legs.transfer_count
        self._endings.update(tickets.endings)
        self._retries += tickets.retries
        self._reruns.update(tickets.reruns)
        self._causes.update(tickets.causes)
        self._unpaid_ms += tickets.unpaid_ms

    def count_faults(self, shard_id: ShardId, event: RunsUndone | RoundFailed) -> None:
        """Count and log errors that a shard has survived."""
        if isinstance(event, RunsUndone):
            self._faults += len(event.faults)
            for transaction_hash, error in event.faults:
                log.error(
                    _FAULT, shard_id, transaction_hash.hex(), error, REPORT_BUG, exc_info=error
                )
            return
        self._faults += 1
        names = [f"transaction 0x{suspect.hex()}" for suspect in event.suspects]
        tried = names[0] if len(names) == 1 else f"{len(names)} transactions"
        log.error(_FAILED, shard_id, tried, event.error, REPORT_BUG, exc_info=event.error)

    def count_stop(self, error: BaseException) -> None:
        """Count the error that has stopped a shard, if it is a fault. The shard's driver has logged it."""
        self._faults += is_fault(error)

    def measure(
        self,
        sizes_bytes: Mapping[ShardId, int],
        pools: Mapping[ShardId, Pool],
        waits_ms: Mapping[ShardId, int],
    ) -> Iterator[Measurement]:
        """Yield this slave's metrics, given the sizes of its open replicas, the pools of those that lead, and the
        longest wait in each pool."""
        name = self._folder.name
        yield from measure_process(name)
        yield from measure_disk(self._folder)
        yield from self.measure_shards(sizes_bytes, pools)
        for shard_id, wait_ms in waits_ms.items():
            yield Metric.POOL_WAIT_SECONDS.at(wait_ms / 1000, name, shard_id)

    def measure_shards(
        self, sizes_bytes: Mapping[ShardId, int], pools: Mapping[ShardId, Pool]
    ) -> Iterator[Measurement]:
        """Yield the metrics of the shards' execution, databases and txpools. `measure` adds those of the process, the
        disk and the transactions' waiting times, which a development chain omits: it mines on demand."""
        name = self._folder.name
        yield Metric.ENGINE_INFO.at(1, name, start_engine().name)
        for lane, count in self._lanes.items():
            yield Metric.TRANSACTIONS_TOTAL.at(count, name, lane.name.lower())
        for ending in TicketEnding:
            yield Metric.TICKETS_TOTAL.at(self._endings[ending], name, ending.name.lower())
        yield Metric.TICKET_RETRIES_TOTAL.at(self._retries, name)
        for rerun in Rerun:
            yield Metric.RERUNS_TOTAL.at(self._reruns[rerun], name, rerun.name.lower())
        for cause in TicketCause:
            yield Metric.TICKET_CAUSES_TOTAL.at(self._causes[cause], name, cause.name.lower())
        yield Metric.UNPAID_SECONDS_TOTAL.at(self._unpaid_ms / 1000, name)
        yield Metric.EXECUTION_FAULTS_TOTAL.at(self._faults, name)
        for shard_id in sorted({*self._shards, *sizes_bytes}):
            shard = self._shards[shard_id]
            yield Metric.SHARD_TRANSACTIONS_TOTAL.at(shard.transactions, name, shard_id)
            yield Metric.SHARD_GAS_TOTAL.at(shard.gas, name, shard_id)
            yield Metric.SHARD_CPU_SECONDS_TOTAL.at(shard.worked_ms / 1000, name, shard_id)
        for shard_id, size_bytes in sizes_bytes.items():
            yield Metric.DATABASE_BYTES.at(size_bytes, name, shard_id)
        for shard_id, pool in pools.items():
            queued = pool.count_queued()
            yield Metric.POOL_TRANSACTIONS.at(len(pool) - queued, name, shard_id, "pending")
            yield Metric.POOL_TRANSACTIONS.at(queued, name, shard_id, "queued")
            yield Metric.POOL_FULL_RATIO.at(pool.fullness, name, shard_id)

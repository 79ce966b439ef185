"""Records what a shard asks of its store while it makes blocks. Reads that its own caches answer never get there."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from benchmarks.engine.ours import ShardPipeline, create_accounts
from benchmarks.engine.scenario import Block, Scenario
from cluster.disk.leveldb import LevelDBStore
from quarkparsec.errors import invariant
from quarkparsec.shard.blocks.building import BuiltBlock
from quarkparsec.shard.blocks.rows import sealed_batch
from quarkparsec.shard.blocks.sealed_record import SealedRecord
from quarkparsec.store import Batch
from quarkparsec.wire.epoch import Round


@dataclass
class StoreTraffic:
    """The requests of one block, with their answers. All reads come before the writes."""

    keys: list[bytes] = field(default_factory=list)
    values: list[bytes | None] = field(default_factory=list)
    ranges: list[tuple[bytes, bytes]] = field(default_factory=list)
    rows: list[list[tuple[bytes, bytes]]] = field(default_factory=list)
    """As many of each range as the shard took."""
    writes: list[tuple[Batch, bool]] = field(default_factory=list)
    """Each batch, and whether it is synced."""


class StoreRecording(NamedTuple):
    """The requests of a scenario."""

    set_up: list[StoreTraffic]
    loads: dict[str, list[StoreTraffic]]


def record(folder: Path, scenario: Scenario) -> StoreRecording:
    """Execute all blocks of a scenario."""
    with closing(_RecordingStore(folder)) as store:
        create_accounts(store, scenario.recipients)
        genesis = store.traffic
        store.traffic = StoreTraffic()
        shard = _DurablePipeline(store)

        def run(block: Block) -> StoreTraffic:
            store.traffic = StoreTraffic()
            invariant(shard.run(block).gas_used > 0, "every transaction of the benchmark succeeds")
            return store.traffic

        set_up = [genesis, *map(run, scenario.set_up)]
        loads = {"transfers": scenario.transfers, "ERC-20 transfers": scenario.token_transfers}
        return StoreRecording(set_up, {name: list(map(run, each)) for name, each in loads.items()})


class _DurablePipeline(ShardPipeline):
    """Syncs the sealed record before it writes a block, as a slave does."""

    def _write(self, built: BuiltBlock) -> None:
        sealed = SealedRecord(Round(built.state.epoch, 1, 0), built.block, built.summary)
        self._store.write(sealed_batch(sealed), sync=True)
        super()._write(built)


class _RecordingStore(LevelDBStore):
    def __init__(self, path: Path) -> None:
        self.traffic = StoreTraffic()
        super().__init__(path)

    def get(self, key: bytes) -> bytes | None:
        value = super().get(key)
        self.traffic.keys.append(key)
        self.traffic.values.append(value)
        return value

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        taken: list[tuple[bytes, bytes]] = []
        self.traffic.ranges.append((start, stop))
        self.traffic.rows.append(taken)
        for row in super().scan(start, stop):
            taken.append(row)
            yield row

    def write(self, batch: Mapping[bytes, bytes | None], *, sync: bool) -> None:
        self.traffic.writes.append((dict(batch), sync))
        super().write(batch, sync=sync)

"""Replays recorded blocks on both stores in turn, so that other work on the machine slows down both alike."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from contextlib import closing
from itertools import islice
from pathlib import Path
from typing import NamedTuple

from benchmarks.cpu_time import LapTimer, wait_for_compactions
from benchmarks.store.recording import StoreRecording, StoreTraffic
from benchmarks.store.rocks import RocksStore
from cluster.disk.leveldb import LevelDBStore
from quarkparsec.errors import invariant

Database = LevelDBStore | RocksStore


class StoreTimes(NamedTuple):
    """Seconds of CPU time, except for the last."""

    reads: float
    writes: float
    compactions: float
    total: float
    elapsed: float
    """How long the shard waits, including the syncs."""


def replay(folder: Path, recording: StoreRecording) -> dict[str, dict[str, StoreTimes]]:
    """The times of all blocks together, by load and by store."""
    with (
        closing(LevelDBStore(folder / "leveldb")) as level,
        closing(RocksStore(folder / "rocksdb")) as rocks,
    ):
        stores: dict[str, Database] = {"LevelDB": level, "RocksDB": rocks}
        _in_turn(stores, recording.set_up)
        for store in stores.values():
            store.flush()  # or the first reads would find everything in the write buffer
        wait_for_compactions()
        return {name: _in_turn(stores, blocks) for name, blocks in recording.loads.items()}


def _in_turn(
    stores: Mapping[str, Database], blocks: Sequence[StoreTraffic]
) -> dict[str, StoreTimes]:
    times: dict[str, list[StoreTimes]] = {name: [] for name in stores}
    order = list(stores)
    for block in blocks:
        for name in order:
            times[name].append(_replay_block(stores[name], block))
        order.reverse()
    # A median would hide the compactions, which few blocks cause.
    return {name: StoreTimes(*map(sum, zip(*each, strict=True))) for name, each in times.items()}


def _replay_block(store: Database, block: StoreTraffic) -> StoreTimes:
    wall, process, thread = LapTimer(), LapTimer(time.process_time), LapTimer(time.thread_time)
    values = [store.get(key) for key in block.keys]
    rows = [
        list(islice(store.scan(*bounds), max(1, len(taken))))
        for bounds, taken in zip(block.ranges, block.rows, strict=True)
    ]
    reads = thread.lap()
    for batch, sync in block.writes:
        store.write(batch, sync=sync)
    writes, elapsed = thread.lap(), wall.lap()
    wait_for_compactions()
    waiting = thread.lap()
    total = process.lap() - waiting
    invariant((values, rows) == (block.values, block.rows), "a store gives the recorded answers")
    return StoreTimes(reads, writes, total - reads - writes, total, elapsed)

"""A cluster under a steady load whose shards are doubled, one time after the other.

The load comes from another process, so that this one only has to watch the clock.
"""

from __future__ import annotations

import asyncio
import contextlib
import sys
from collections.abc import Iterable
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any, Final, NamedTuple

from benchmarks.local_cluster import LocalCluster, running
from benchmarks.reshard.gaps import SETTLING_BLOCKS, SplitGaps, split_gaps
from benchmarks.reshard.watching import Watch
from benchmarks.results import console
from cluster import ROOT
from cluster.bus.identity import load_identity
from cluster.disk.shard_folders import shard_folder
from cluster.local.directory.admin_port import admin_client
from quarkparsec.codec.quantities import data
from quarkparsec.types import ShardId

LOADTEST: Final = ROOT / "scripts" / "loadtest.py"
LOAD_TIMEOUT_S: Final = 120.0
"""The time that a load may take for its first hundred blocks."""
BUSY_BLOCKS: Final = 20
"""The blocks with load before anything is measured."""


class ReshardPlan(NamedTuple):
    """What to measure, and for how long."""

    transactions: int
    """As many as the load may need."""
    cross_shard: int
    """Percent of them."""
    backlog: int
    normal_s: float
    """Watched before each split."""
    settle_s: float
    """The pause after each sweep, before the databases are looked at."""
    timeout_s: float
    """The time that one sweep may take."""


class Doubling(NamedTuple):
    """One split and what it left on the disk."""

    gaps: SplitGaps
    bytes_before: int
    bytes_swept: int
    bytes_settled: int

    def as_json(self) -> dict[str, Any]:
        sizes = self._asdict()
        gaps: SplitGaps = sizes.pop("gaps")
        return {**gaps.as_json(), **sizes}


async def measure(local: LocalCluster, times: int, plan: ReshardPlan) -> list[Doubling]:
    """Double the shards so many times under load. Raises Rejected, Unavailable."""
    watch = Watch(load_identity(local.data_dir / "cluster.json"))
    task = asyncio.create_task(watch.run())
    try:
        with _load(local, plan):
            await watch.until(lambda: _busy_blocks(watch) > BUSY_BLOCKS, LOAD_TIMEOUT_S)
            return [await _double(local, watch, plan) for _ in range(times)]
    finally:
        task.cancel()


async def _double(local: LocalCluster, watch: Watch, plan: ReshardPlan) -> Doubling:
    first = len(watch.heard) - 1
    before = watch.heard[-1].shard_count
    console.print(f"{before} → {2 * before} shards", style="dim")
    await asyncio.sleep(plan.normal_s)
    bytes_before = bytes_of(_databases(local.data_dir, watch))
    async with admin_client(local.data_dir) as admin:
        await admin.call("admin_reshard", 2 * before)
    split = len(watch.heard)
    await watch.until(lambda: len(watch.heard) > split + SETTLING_BLOCKS + 1, plan.timeout_s)
    gaps = split_gaps(watch.heard, first)
    console.print(
        f"the split: {gaps.split_max_ms:,.0f} ms, {gaps.split_ratio:.1f} normal gaps", style="dim"
    )
    await watch.until(lambda: watch.heard[-1].is_swept, plan.timeout_s)
    bytes_swept = bytes_of(_databases(local.data_dir, watch))
    await asyncio.sleep(plan.settle_s)
    bytes_settled = bytes_of(_databases(local.data_dir, watch))
    return Doubling(split_gaps(watch.heard, first), bytes_before, bytes_swept, bytes_settled)


def _databases(data_dir: Path, watch: Watch) -> list[Path]:
    return [
        data_dir / holder / shard_folder(ShardId(number))
        for number, holder in enumerate(watch.holders)
    ]


def _busy_blocks(watch: Watch) -> int:
    return sum(block.transactions > 0 for block in watch.heard[-2 * BUSY_BLOCKS :])


def _load(local: LocalCluster, plan: ReshardPlan) -> AbstractContextManager[object]:
    """A load test that runs as long as the context."""
    command = [sys.executable, LOADTEST, "--url", local.url, "--transactions", plan.transactions]
    command += ["--cross-shard", plan.cross_shard, "--backlog", plan.backlog]
    command += ["--batch", 100, "--probes", 0, "--timeout-s", 3_600]
    command += [f"--private-key={data(each.private_key)}" for each in local.payers]
    return running("the load test", command)


def bytes_of(databases: Iterable[Path]) -> int:
    """The room that some databases take together: a table that two of them share counts once."""
    sizes: dict[int, int] = {}
    for database in databases:
        for path in database.iterdir():
            with contextlib.suppress(FileNotFoundError):  # a compaction has just deleted it
                status = path.stat()
                sizes[status.st_ino] = status.st_size
    return sum(sizes.values())

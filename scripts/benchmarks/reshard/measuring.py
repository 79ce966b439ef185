"""A cluster under a steady load whose shards are doubled, one time after the other.

The load comes from another process, so that this one only has to watch the clock.
"""

from __future__ import annotations

import asyncio
import contextlib
import sys
from collections.abc import Iterable, Sequence
from contextlib import AbstractContextManager
from itertools import pairwise
from pathlib import Path
from statistics import median
from typing import Any, Final, NamedTuple

from benchmarks.local_cluster import LocalCluster, running
from benchmarks.reshard.watching import Heard, Watch
from benchmarks.results import console
from cluster import ROOT
from cluster.bus.identity import load_identity
from cluster.disk.shard_folders import shard_folder
from cluster.local.directory.admin_port import admin_client
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Unavailable
from quarkparsec.types import ShardId

LOADTEST: Final = ROOT / "scripts" / "loadtest.py"
LOAD_TIMEOUT_S: Final = 120.0
"""The time that a load may take for its first hundred blocks."""
BUSY_BLOCKS: Final = 20
"""The blocks with load before anything is measured."""

SETTLING_BLOCKS: Final = 10
"""The blocks that are measured after the one that splits."""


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
    command += [f"--private-key={data(payer.private_key)}" for payer in local.payers]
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


# What the times of root blocks say of a split.
#
# The *normal* gap between two root blocks is the median of those before, under the same load. The split is the
# block that splits and some more, until its halves have come up and taken part; then they are swept.


class SplitGaps(NamedTuple):
    """One doubling, in milliseconds between two root blocks."""

    shard_count: int
    """The number of shards after the doubling."""
    normal_ms: float
    normal_max_ms: float
    split_max_ms: float
    sweep_max_ms: float
    sweep_s: float
    """The time from the block that splits to the one after which everything is swept."""
    sweep_blocks: int
    transactions_per_s: float
    """Committed during the split and the sweep, as long as the load lasted."""

    @property
    def split_ratio(self) -> float:
        """How many times the normal gap the longest one in the split is."""
        return self.split_max_ms / self.normal_ms

    @property
    def sweep_ratio(self) -> float:
        return self.sweep_max_ms / self.normal_ms

    def as_json(self) -> dict[str, Any]:
        return self._asdict() | {"split_ratio": self.split_ratio, "sweep_ratio": self.sweep_ratio}


def split_gaps(heard: Sequence[Heard], first: int) -> SplitGaps:
    """What became of the split after the normal blocks from number `first` of those that were heard.

    Of a sweep that is still under way, so far. Raises Unavailable if there are too few blocks.
    """
    before = heard[first].shard_count
    split = next(i for i, block in enumerate(heard) if i >= first and block.shard_count > before)
    swept = (i for i, block in enumerate(heard) if i >= split and block.is_swept)
    end, settled = next(swept, len(heard) - 1), split + SETTLING_BLOCKS
    if split - first < 2 or len(heard) <= max(settled, end):
        raise Unavailable("too few blocks to compare")
    normal = _gaps_ms(heard[first:split])
    sweep_s = heard[end].at_s - heard[split].at_s
    busy = [block for block in heard[split + 1 : end + 1] if block.transactions]
    busy_s = busy[-1].at_s - heard[split].at_s if busy else 0.0
    return SplitGaps(
        heard[split].shard_count,
        median(normal),
        max(normal),
        max(_gaps_ms(heard[split - 1 : settled + 1])),
        max(_gaps_ms(heard[split : max(settled, end) + 1])),
        sweep_s,
        end - split,
        sum(block.transactions for block in busy) / busy_s if busy_s else 0.0,
    )


def _gaps_ms(blocks: Sequence[Heard]) -> list[float]:
    return [(later.at_s - earlier.at_s) * 1_000 for earlier, later in pairwise(blocks)]

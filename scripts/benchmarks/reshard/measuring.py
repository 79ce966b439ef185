"""A cluster under a steady load whose shards are doubled, one time after the other.

The load comes from another process, so that this one only has to watch the clock.
"""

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
from benchmarks.reshard.watching import BlockArrival, BlockRecorder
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
    """The most transactions that the load may need."""
    cross_shard: int
    """The percentage of the transactions that go to another shard."""
    backlog: int
    normal_s: float
    """The time for which normal gaps are measured before each split."""
    settle_s: float
    """The pause after garbage collection, before the databases' size is measured."""
    timeout_s: float
    """The time that the garbage collection after one split may take."""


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
    """Double the shards `times` times under load. Raises Rejected, Unavailable."""
    recorder = BlockRecorder(load_identity(local.data_dir / "cluster.json"))
    task = asyncio.create_task(recorder.run())
    try:
        with _load(local, plan):
            await recorder.until(lambda: _busy_blocks(recorder) > BUSY_BLOCKS, LOAD_TIMEOUT_S)
            return [await _double(local, recorder, plan) for _ in range(times)]
    finally:
        task.cancel()


async def _double(local: LocalCluster, recorder: BlockRecorder, plan: ReshardPlan) -> Doubling:
    first = len(recorder.arrivals) - 1
    before = recorder.arrivals[-1].shard_count
    console.print(f"{before} → {2 * before} shards", style="dim")
    await asyncio.sleep(plan.normal_s)
    bytes_before = bytes_of(_databases(local.data_dir, recorder))
    async with admin_client(local.data_dir) as admin:
        await admin.call("admin_reshard", 2 * before)
    split = len(recorder.arrivals)
    await recorder.until(
        lambda: len(recorder.arrivals) > split + SETTLING_BLOCKS + 1, plan.timeout_s
    )
    gaps = split_gaps(recorder.arrivals, first)
    console.print(
        f"the split: {gaps.split_max_ms:,.0f} ms, {gaps.split_ratio:.1f} normal gaps", style="dim"
    )
    await recorder.until(lambda: recorder.arrivals[-1].is_swept, plan.timeout_s)
    bytes_swept = bytes_of(_databases(local.data_dir, recorder))
    await asyncio.sleep(plan.settle_s)
    bytes_settled = bytes_of(_databases(local.data_dir, recorder))
    return Doubling(split_gaps(recorder.arrivals, first), bytes_before, bytes_swept, bytes_settled)


def _databases(data_dir: Path, recorder: BlockRecorder) -> list[Path]:
    return [
        data_dir / holder / shard_folder(ShardId(number))
        for number, holder in enumerate(recorder.holders)
    ]


def _busy_blocks(recorder: BlockRecorder) -> int:
    return sum(block.transactions > 0 for block in recorder.arrivals[-2 * BUSY_BLOCKS :])


def _load(local: LocalCluster, plan: ReshardPlan) -> AbstractContextManager[object]:
    """Run a load test for the time of a `with` block."""
    command = [sys.executable, LOADTEST, "--url", local.url, "--transactions", plan.transactions]
    command += ["--cross-shard", plan.cross_shard, "--backlog", plan.backlog]
    command += ["--batch", 100, "--probes", 0, "--timeout-s", 3_600]
    command += [f"--private-key={data(payer.private_key)}" for payer in local.payers]
    return running("the load test", command)


def bytes_of(databases: Iterable[Path]) -> int:
    """Return the total size of `databases`. A table that two of them share counts once."""
    sizes: dict[int, int] = {}
    for database in databases:
        for path in database.iterdir():
            with contextlib.suppress(FileNotFoundError):  # a compaction has just deleted it
                status = path.stat()
                sizes[status.st_ino] = status.st_size
    return sum(sizes.values())


class SplitGaps(NamedTuple):
    """The gaps between consecutive root blocks around one split, in milliseconds.

    The *normal* gap is the median before the split, under the same load. The split comprises the splitting block and
    SETTLING_BLOCKS more, until both halves take part. The *sweep* is the garbage collection that follows.
    """

    shard_count: int
    """The number of shards after the doubling."""
    normal_ms: float
    normal_max_ms: float
    split_max_ms: float
    sweep_max_ms: float
    sweep_s: float
    """The time from the block that splits to the one that ends garbage collection."""
    sweep_blocks: int
    transactions_per_s: float
    """The rate during the split and the garbage collection, as long as the load lasted."""

    @property
    def split_ratio(self) -> float:
        """How many times the normal gap the longest one in the split is."""
        return self.split_max_ms / self.normal_ms

    @property
    def sweep_ratio(self) -> float:
        return self.sweep_max_ms / self.normal_ms

    def as_json(self) -> dict[str, Any]:
        return self._asdict() | {"split_ratio": self.split_ratio, "sweep_ratio": self.sweep_ratio}


def split_gaps(arrivals: Sequence[BlockArrival], first: int) -> SplitGaps:
    """Return the gaps of the first split after `arrivals[first]`. Raises Unavailable if there are too few blocks.

    If garbage collection is still running, its figures are those so far.
    """
    before = arrivals[first].shard_count
    split = next(
        i for i, block in enumerate(arrivals) if i >= first and block.shard_count > before
    )
    swept = (i for i, block in enumerate(arrivals) if i >= split and block.is_swept)
    end, settled = next(swept, len(arrivals) - 1), split + SETTLING_BLOCKS
    if split - first < 2 or len(arrivals) <= max(settled, end):
        raise Unavailable("too few blocks to compare")
    normal = _gaps_ms(arrivals[first:split])
    sweep_s = arrivals[end].at_s - arrivals[split].at_s
    busy = [block for block in arrivals[split + 1 : end + 1] if block.transactions]
    busy_s = busy[-1].at_s - arrivals[split].at_s if busy else 0.0
    return SplitGaps(
        arrivals[split].shard_count,
        median(normal),
        max(normal),
        max(_gaps_ms(arrivals[split - 1 : settled + 1])),
        max(_gaps_ms(arrivals[split : max(settled, end) + 1])),
        sweep_s,
        end - split,
        sum(block.transactions for block in busy) / busy_s if busy_s else 0.0,
    )


def _gaps_ms(blocks: Sequence[BlockArrival]) -> list[float]:
    return [(later.at_s - earlier.at_s) * 1_000 for earlier, later in pairwise(blocks)]

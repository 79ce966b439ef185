"""Chooses the stretches of a long run, and measures each from the samples of its blocks."""

import asyncio
import os
from collections.abc import Sequence
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from typing import Final, NamedTuple, override

import psutil
import uvloop

from benchmarks.cpu_time import US_PER_S, own_memory_kib
from benchmarks.growth.clients import Clients
from benchmarks.growth.counting import Sample, count
from benchmarks.growth.nodes import Nodes
from benchmarks.growth.setting import Setting
from benchmarks.growth.watching import Watcher
from benchmarks.local_cluster import LocalCluster
from benchmarks.results import console
from cluster.disk.leveldb import NICENESS

MILLION: Final = 1_000_000
FIRST: Final = range(20_000, 120_000)
"""The first stretch. The transfers before it compile machine code and fill caches."""
AT_A_MILLION: Final = range(800_000, MILLION)
LATER_LENGTH, LATER_STEP = 500_000, 2 * MILLION
"""Later stretches are longer, because large compactions come in bursts."""
FULL_SIZE: Final = 2 * MILLION
"""In a run of fewer transfers, all stretches shrink in proportion."""


class Stretch(NamedTuple):
    """The figures of some consecutive transfers."""

    first: int
    last: int
    """The numbers of transfers between which it lies. It is measured between the blocks that reach them."""
    per_s: float
    slave_us: float
    compaction_us: float | None
    """The part of `slave_us` that LevelDB's thread has used, or None if that thread isn't known."""
    client_us: float
    longest_gap_ms: float
    memory_mb: float
    """The most anonymous resident memory that the slave had at any block."""
    disk_mb_per_million: float
    """The size of the data directory in the end, for each million of all transfers until then."""


def scaled(number: int, transactions: int) -> int:
    """Return what `number` transfers of a full run correspond to in a run of `transactions`."""
    return number * min(transactions, FULL_SIZE) // FULL_SIZE


def stretches_of(transactions: int) -> list[range]:
    """Return the stretches that a run of so many `transactions` compares. They don't overlap."""
    early = [
        range(scaled(own.start, transactions), scaled(own.stop, transactions))
        for own in (FIRST, AT_A_MILLION)
    ]
    last = range(transactions - scaled(LATER_LENGTH, transactions), transactions)
    ends = range(MILLION + LATER_STEP, last.start + 1, LATER_STEP)
    return [*early, *(range(end - LATER_LENGTH, end) for end in ends), last]


class AgingWatcher(Watcher):
    """Lets the client send up to a number of transfers, and measures each stretch when its last block has come."""

    def __init__(
        self, setting: Setting, local: LocalCluster, clients: Clients, transactions: int
    ) -> None:
        super().__init__(setting, Nodes([local]), clients)
        self.stretches: Final[list[Stretch]] = []
        self.progress: Final[list[Stretch]] = []
        """What the progress lines have shown. It also covers the transfers between the stretches."""
        self._data_dir: Final = local.data_dir
        self._slave: Final = local.processes["slave-0"]
        self._planned: Final = stretches_of(transactions)
        self._progress_step: Final = scaled(LATER_LENGTH, transactions)
        self._limit = 0
        self._progress_from = 0
        """The index of the sample at which the next progress line begins. None spans a pause."""

    def send_until(self, transactions: int) -> None:
        """Return when so many `transactions` are in blocks, and none waits. Raises Rejected, Unavailable."""
        self._limit, self._progress_from = transactions, len(self.samples)
        uvloop.run(self.run())

    @override
    def _report(self, committed: int) -> None:
        # The client stays a backlog ahead of what it is told, so this stops it exactly at the limit.
        super()._report(min(committed, self._limit - self._setting.waiting))

    @override
    def _is_over(self) -> bool:
        return bool(self.samples) and self.samples[-1].committed >= self._limit

    @override
    def _sample_now(self, block: int) -> Sample:
        sample = super()._sample_now(block)
        return sample._replace(
            compaction_s=compaction_seconds(self._slave), memory_kib=own_memory_kib(self._slave)
        )

    @override
    async def _add(self, sample: Sample) -> None:
        await super()._add(sample)
        for planned in self._planned[len(self.stretches) :]:
            if sample.committed >= planned.stop:
                own = [each for each in self.samples if each.committed >= planned.start]
                self.stretches.append(stretch_of(planned, own, await self._disk_bytes()))
        own = self.samples[self._progress_from :]
        if sample.committed // self._progress_step > own[0].committed // self._progress_step:
            transfers = range(own[0].committed, sample.committed)
            self.progress.append(stretch_of(transfers, own, await self._disk_bytes()))
            self._progress_from = len(self.samples) - 1
            console.print(_progress_line(self.progress[-1]), style="dim", soft_wrap=True)

    async def _disk_bytes(self) -> int:
        # Thousands of files would delay the next block's sample, which would look like a gap.
        return await asyncio.to_thread(_bytes_under, self._data_dir)


def stretch_of(transfers: range, samples: Sequence[Sample], disk_bytes: int) -> Stretch:
    """Return the figures of `transfers`, from the `samples` of their blocks and the data's size after them."""
    start, end, counted = samples[0], samples[-1], count(samples, 0)
    compaction_us = None
    if start.compaction_s is not None and end.compaction_s is not None:
        spent_s = end.compaction_s - start.compaction_s
        compaction_us = US_PER_S * spent_s / (end.committed - start.committed)
    return Stretch(
        first=transfers.start,
        last=transfers.stop,
        per_s=counted.per_s,
        slave_us=counted.slave_us,
        compaction_us=compaction_us,
        client_us=US_PER_S * counted.client_busy / counted.per_s,
        longest_gap_ms=1_000 * max(later.at_s - own.at_s for own, later in pairwise(samples)),
        memory_mb=max(sample.memory_kib for sample in samples) * 1_024 / MILLION,
        disk_mb_per_million=disk_bytes / end.committed,
    )


def compaction_seconds(slave: int) -> float | None:
    """Return the CPU time of LevelDB's thread in the process `slave`, or None if no niceness tells it apart."""
    times_s = []
    with suppress(OSError, psutil.Error):  # the next sample says that the slave has ended
        if os.getpriority(os.PRIO_PROCESS, slave) == NICENESS:
            return None
        for thread in psutil.Process(slave).threads():
            with suppress(ProcessLookupError):
                if os.getpriority(os.PRIO_PROCESS, thread.id) == NICENESS:
                    times_s.append(float(thread.user_time + thread.system_time))
    return sum(times_s) if times_s else None


def _bytes_under(folder: Path) -> int:
    total = 0
    for parent, _, names in folder.walk():
        for name in names:
            with suppress(FileNotFoundError):  # a compaction has removed it
                total += (parent / name).stat().st_size
    return total


def _progress_line(stretch: Stretch) -> str:
    compaction = "?" if stretch.compaction_us is None else f"{stretch.compaction_us:,.0f}"
    return (
        f"{stretch.first:,} to {stretch.last:,}: {stretch.per_s:,.0f} a second; "
        f"{stretch.slave_us:,.0f} µs in the slave, {compaction} of them in compaction, "
        f"and {stretch.client_us:,.0f} in the client; longest gap {stretch.longest_gap_ms:,.0f} ms; "
        f"{stretch.memory_mb:,.0f} MB of memory; {stretch.disk_mb_per_million:,.0f} MB of disk per million"
    )

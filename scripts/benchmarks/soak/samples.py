"""What the processes of a cluster use over time, and whether that is flat."""

import asyncio
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import pairwise
from statistics import median
from typing import Final, NamedTuple

import psutil

from benchmarks.cpu_time import US_PER_S, own_memory_kib
from benchmarks.results import Results, console
from benchmarks.soak.cost import RISE_MAX, CpuMeter, lasting_rise
from benchmarks.soak.ledger import Ledger
from benchmarks.soak.visitors import Visitors

PARTS: Final = 8
"""A run is judged by the medians of this many equal parts."""
SAMPLES: Final = 15 * PARTS
GROWTH_MAX: Final = 0.02
"""The share by which a level may grow in the last quarter of a run, beyond a slack for small values."""
SLACK_MIB, SLACK_FILES = 2, 4
CACHE_SIZE: Final = "64MB"
"""The smallest allowed size. The default would take hours to fill, and so hide a leak."""
QUARTERS: Final = ("first quarter", "second", "third", "fourth")

Processes = Mapping[str, int]
"""Ids by name. Names that differ only in a last part in brackets are of one kind, whose largest process counts."""


class Sample(NamedTuple):
    """A moment of a run. The levels have an entry for each kind of process, and one for a slave's largest sandbox.

    Sandboxes start when they are needed, up to four, so their sum may rise at any time.
    """

    at_s: float
    committed: int
    cpu_s: float
    """The time of all of the node's processes since the first sample."""
    clients_cpu_s: float
    pids: Processes
    memory_mib: Mapping[str, float]
    open_files: Mapping[str, int]


async def sample_for(
    seconds: int,
    processes: Callable[[], Processes],
    meter: CpuMeter,
    ledger: Ledger,
    samples: list[Sample],
) -> None:
    """Add to `samples` at even intervals, and print each. So a run that ends early has those until then."""
    began, count = time.monotonic(), min(SAMPLES, seconds)
    before_s, clients_before_s = meter.total_s(), time.process_time()
    for number in range(count + 1):
        await asyncio.sleep(began + seconds * number / count - time.monotonic())
        at_s, pids = time.monotonic() - began, processes()
        cpu_s, clients_s = meter.total_s() - before_s, time.process_time() - clients_before_s
        samples.append(
            last := Sample(at_s, ledger.committed, cpu_s, clients_s, pids, *_levels(pids))
        )
        memory = ", ".join(f"{name} {mib:.0f}" for name, mib in last.memory_mib.items())
        counts = (
            f"{last.committed:,} committed, {ledger.errors.total():,} errors, {cpu_s:,.0f} CPU s"
        )
        counts += f" and {clients_s:,.1f} of the clients"
        console.print(f"{last.at_s:,.0f} s: {counts}; MiB: {memory}", style="dim", soft_wrap=True)


def _levels(processes: Processes) -> tuple[dict[str, float], dict[str, int]]:
    memory_mib: dict[str, float] = {}
    open_files: dict[str, int] = {}
    for name, pid in sorted(processes.items()):
        kind = name.partition(" (")[0]
        with suppress(OSError, psutil.Error):  # it has just ended
            process = psutil.Process(pid)
            sandboxes = process.children(recursive=True) if "slave" in name else []
            for member in (process, *sandboxes):
                group = kind if member is process else f"{kind}'s largest sandbox"
                files, mib = member.num_fds(), own_memory_kib(member.pid) / 1_024
                open_files[group] = max(open_files.get(group, 0), files)
                memory_mib[group] = max(memory_mib.get(group, 0), mib)
    return memory_mib, open_files


def show(
    results: Results, visitors: Visitors, samples: Sequence[Sample], *, had_faults: bool = False
) -> None:
    """Save a run and its flaws, and judge its samples if there are enough."""
    ledger = visitors.ledger
    counts = {"sent": ledger.sent, "committed": ledger.committed, "reads": ledger.reads}
    results.saved["soak"] = counts | {"samples": samples}
    results.flaws.extend(ledger.flaws())
    if len(samples) > PARTS:
        done = f"{ledger.committed:,} transactions and {ledger.reads:,} reads"
        title = f"{done} in {samples[-1].at_s:,.0f} s"
        show_levels(results, title, samples, visitors.per_s, had_faults=had_faults)
        show_cost(results, samples)


def by_quarter(values: Sequence[float]) -> list[float]:
    """Return the level at the end of each quarter: the median of its second half. It takes at least PARTS values."""
    return _by_part(values)[1::2]


def _by_part(values: Sequence[float]) -> list[float]:
    """Return the median of each of PARTS equal parts of `values`."""
    ends = [len(values) * part // PARTS for part in range(PARTS + 1)]
    return [median(values[start:end]) for start, end in pairwise(ends)]


def is_flat(quarters: Sequence[float], slack: float) -> bool:
    """Return whether the last quarter is hardly above the highest of the others."""
    return quarters[-1] <= slack + (1 + GROWTH_MAX) * max(quarters[:-1])


def show_levels(
    results: Results,
    title: str,
    samples: Sequence[Sample],
    sent_per_s: int,
    *,
    had_faults: bool = False,
) -> None:
    """Print each quarter's rate, and the levels at its end. One that isn't flat is a miss.

    The last quarter is compared with the third. After faults, it is compared with all others, because levels rise
    and fall with the number of shards that a host leads. Its rate is compared with the load's, because a quarter that
    catches up after a delay has more than any other can.
    """
    first = 0 if had_faults else 2
    rates = [(b.committed - a.committed) / (b.at_s - a.at_s) for a, b in _spans(samples, 4)]
    lines = {"committed/s": (rates, rates[-1] >= (1 - GROWTH_MAX) * sent_per_s)}
    for name in sorted({name for sample in samples for name in sample.memory_mib}):
        memory = by_quarter([sample.memory_mib.get(name, 0) for sample in samples[1:]])
        files = by_quarter([sample.open_files.get(name, 0) for sample in samples[1:]])
        lines[f"{name}: memory, MiB"] = memory, is_flat(memory[first:], SLACK_MIB)
        lines[f"{name}: open files"] = files, is_flat(files[first:], SLACK_FILES)
    rows = [(name, *levels, "yes" if flat else "no") for name, (levels, flat) in lines.items()]
    results.show(title, ("", *QUARTERS, "flat"), rows)
    results.misses.extend(f"not flat: {name}" for name, (_, flat) in lines.items() if not flat)


def show_cost(results: Results, samples: Sequence[Sample]) -> None:
    """Print the CPU time for a transaction in each part of a run. If it keeps rising, that is a miss.

    The machine's speed drifts, so the node's time is judged in units of the clients', whose work is constant.
    """
    costs = [
        (b.cpu_s - a.cpu_s) / (b.clients_cpu_s - a.clients_cpu_s) for a, b in pairwise(samples)
    ]
    rows = []
    for part, ((a, b), level) in enumerate(
        zip(_spans(samples, PARTS), _by_part(costs), strict=True)
    ):
        node_s, clients_s = b.cpu_s - a.cpu_s, b.clients_cpu_s - a.clients_cpu_s
        each_us = (
            US_PER_S * cpu_s / max(1, b.committed - a.committed) for cpu_s in (node_s, clients_s)
        )
        cores = (node_s + clients_s) / (b.at_s - a.at_s)
        rows.append((f"{part + 1} of {PARTS}", *each_us, f"{level:.2f}", f"{cores:.2f}"))
    rise = results.saved["cost_rise"] = lasting_rise(costs)
    verdict = f"{rise:+.1%} a quarter, where {RISE_MAX:+.0%} is allowed"
    headings = "part", "node, µs", "clients, µs", "node / clients, median", "cores used"
    results.show(
        f"CPU time for a transaction, with its reads: its trend is {verdict}", headings, rows
    )
    if rise > RISE_MAX:
        results.misses.append(f"the cost of a transaction keeps rising: {verdict}")


def _spans(samples: Sequence[Sample], count: int) -> Iterator[tuple[Sample, Sample]]:
    """Return the first and the last sample of each of `count` equal parts of a run."""
    return pairwise(samples[(len(samples) - 1) * part // count] for part in range(count + 1))

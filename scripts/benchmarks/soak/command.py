"""A mixed load with reads at a fixed rate, for a long time and with a split in the middle."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Sequence
from itertools import pairwise
from typing import Final

import uvloop

from benchmarks.cpu_time import US_PER_S, cpu_meter
from benchmarks.local_cluster import LocalCluster, connect, running_cluster
from benchmarks.options import count_option, shards_option, slaves_option
from benchmarks.ordinary.keys import addresses
from benchmarks.ordinary.loads import LOADS, Traffic
from benchmarks.results import Results, benchmark, console
from benchmarks.soak.samples import GROWTH_MAX, PARTS, Sample, by_quarter, is_flat, take_sample
from benchmarks.soak.visitors import Visitors
from cluster.local.directory.admin_port import admin_client

SAMPLES: Final = 15 * PARTS
DRAIN_S: Final = 60
"""The time that the last transactions may take."""
CACHE_SIZE: Final = "100MB"
"""The default would take hours to fill, and so hide a leak."""
SLACK_MIB, SLACK_FILES = 2, 4
QUARTERS: Final = ("first quarter", "second", "third", "fourth")


@benchmark("soak")
@count_option("--seconds", 3_600, "seconds that the load lasts", least=PARTS)
@count_option("--rate", 300, "transactions a second")
@count_option("--users", 20_000, "users, who take turns", least=100)
@shards_option()
@slaves_option
def soak(results: Results, seconds: int, rate: int, users: int, shards: int, slaves: int) -> None:
    """Send a mixed load with reads for a long time, and double the shards in the middle.

    It fails unless the rate and each process's memory and open files are flat in the last quarter. The slaves get
    small caches, so that those are full by then.
    """
    traffic = Traffic(LOADS["mix"], shards, addresses(users))
    genesis = traffic.genesis(shards)
    with running_cluster(None, slaves, "--cache.size", CACHE_SIZE, genesis=genesis) as local:
        visitors = Visitors(local.url, traffic, rate)
        samples = uvloop.run(_run(local, visitors, seconds, shards))
        shards_after = len(local.call("qp_getCluster")["shards"])
    results.saved["soak"] = {
        "sent": visitors.sent,
        "committed": visitors.committed,
        "reads": visitors.reads,
        "shards": shards_after,
        "samples": samples,
    }
    results.flaws.extend(f"{count:,} × {words}" for words, count in visitors.errors.items())
    if visitors.committed != visitors.sent:
        results.flaws.append(f"{visitors.committed:,} of {visitors.sent:,} were committed")
    if samples[0].pids != samples[-1].pids:
        results.flaws.append("a process was started again")
    title = f"{visitors.committed:,} transactions and {visitors.reads:,} reads in {seconds:,} s"
    show(results, title, samples)


async def _run(local: LocalCluster, visitors: Visitors, seconds: int, shards: int) -> list[Sample]:
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(visitors.run(seconds))
        tasks.create_task(_split(local, seconds / 2, 2 * shards))
        sampling = tasks.create_task(_sample(local, visitors, seconds))
    end = time.monotonic() + DRAIN_S
    async with connect(local.url) as client:
        while visitors.committed < visitors.sent and time.monotonic() < end:
            await asyncio.sleep(0.1)
            await visitors.read_blocks(client)
    return sampling.result()


async def _split(local: LocalCluster, after_s: float, shards: int) -> None:
    await asyncio.sleep(after_s)
    async with admin_client(local.data_dir) as admin:
        await admin.call("admin_reshard", shards)


async def _sample(local: LocalCluster, visitors: Visitors, seconds: int) -> list[Sample]:
    began, spent_s, count = time.monotonic(), cpu_meter(local.processes), min(SAMPLES, seconds)
    samples = []
    for number in range(count + 1):
        await asyncio.sleep(began + seconds * number / count - time.monotonic())
        at_s, cpu_s = time.monotonic() - began, sum(spent_s().values())
        samples.append(take_sample(local.processes, at_s, visitors.committed, cpu_s))
        memory = ", ".join(f"{name} {mib:.0f}" for name, mib in samples[-1].memory_mib.items())
        line = f"{at_s:,.0f} s: {visitors.committed:,} committed; MiB: {memory}"
        console.print(line, style="dim", soft_wrap=True)
    return samples


def show(results: Results, title: str, samples: Sequence[Sample]) -> None:
    """Print the levels at the end of each quarter. One that isn't flat is a miss."""
    steps = [
        (b.committed - a.committed, b.at_s - a.at_s, b.cpu_s - a.cpu_s)
        for a, b in pairwise(samples)
    ]
    rates = by_quarter([count / seconds for count, seconds, _ in steps])
    costs = by_quarter([US_PER_S * cpu_s / max(1, count) for count, _, cpu_s in steps])
    lines = {"committed/s": (rates, rates[-1] >= (1 - GROWTH_MAX) * max(rates[:-1]))}
    for name in samples[-1].memory_mib:
        memory = by_quarter([each.memory_mib.get(name, 0) for each in samples[1:]])
        files = by_quarter([each.open_files.get(name, 0) for each in samples[1:]])
        lines[f"{name}: memory, MiB"] = memory, is_flat(memory, SLACK_MIB)
        lines[f"{name}: open files"] = files, is_flat(files, SLACK_FILES)
    rows = [(name, *levels, "yes" if flat else "no") for name, (levels, flat) in lines.items()]
    # The machine's speed drifts, so the CPU time isn't judged.
    rows.insert(1, ("CPU µs for a transaction, with the reads", *costs, ""))
    results.show(title, ("", *QUARTERS, "flat"), rows)
    results.misses.extend(f"not flat: {name}" for name, (_, flat) in lines.items() if not flat)

"""`scripts/bench page` measures the live page, and `scripts/bench picture` takes the README's picture of it.

A small machine can't commit 5,000 transactions a second beside a browser. So the page gets a real load that is as
high as the machine allows, and then made-up reports at that rate.
"""

from __future__ import annotations

import asyncio
import time
from base64 import b64decode
from collections.abc import Awaitable, Mapping
from pathlib import Path
from statistics import fmean, median
from tempfile import TemporaryDirectory
from typing import Final

import click
from rich.console import Console

from benchmarks.cpu_time import cpu_times_s
from benchmarks.funded_chain import run_funded, write_funded_genesis
from benchmarks.load.command import workload_of
from benchmarks.load.plan import LoadPlan
from benchmarks.load.report import LoadReport
from benchmarks.local_cluster import LocalCluster, running_cluster
from benchmarks.options import count_option, json_option, shards_option, transactions_option
from benchmarks.page.browser import HEIGHT_PX, WIDTH_PX, Tab, open_tab
from benchmarks.results import figures, print_machine, save
from cluster.local.admin_port import admin_client
from cluster.options import UserPath

PAYMENTS: Final = 30
PRETENDED_PER_S: Final = 5_000
SETTLING_S: Final = 10
"""A browser has things of its own to do after its start."""

PICTURE: Final = Path(__file__).parents[3] / "docs" / "pictures" / "live-page.webp"


@click.command()
@json_option
@shards_option(2)
@transactions_option(20_000)
@count_option("--seconds", 20, "seconds for each measurement of CPU time")
def page(json_path: Path | None, shards: int, transactions: int, seconds: int) -> None:
    """Measure the live page in Chromium: its delay, and its cost when idle and under load."""
    console = Console()
    print_machine(console)
    with TemporaryDirectory(prefix="quarkparsec-bench-") as folder:
        genesis = write_funded_genesis(Path(folder), shards)
        with running_cluster(["--genesis", str(genesis)]) as local:
            local.wait_until_at_rest()
            results = asyncio.run(_measure(local, shards, transactions, seconds))
    rows = [(name, f"{value:,.1f}") for name, value in results.items()]
    console.print(figures(f"The live page with {shards} shards", ("", "measured"), rows))
    save(json_path, {"page": results})


@click.command()
@click.option(
    "--output",
    type=UserPath(),
    default=PICTURE,
    help="The WebP file.",
    show_default="the README's",
)
def picture(output: Path) -> None:
    """Take a picture of the live page: a minute of its demo traffic, and a split."""
    with running_cluster([]) as local:
        output.write_bytes(asyncio.run(_take_picture(local)))


async def _measure(
    local: LocalCluster, shards: int, transactions: int, seconds: int
) -> dict[str, float]:
    async with open_tab() as tab:
        processes = {**local.processes, "browser": tab.process}
        await asyncio.sleep(SETTLING_S)
        results = await _cpu("idle, blank tab", processes, asyncio.sleep(seconds))
        await tab.visit(local.url)
        await asyncio.sleep(SETTLING_S)
        results |= await _cpu("idle, page open", processes, asyncio.sleep(seconds))

        delays_ms = await tab.evaluate(f"probe.delaysMs({PAYMENTS})")
        results["from receipt to screen: median, ms"] = median(delays_ms)
        results["from receipt to screen: longest, ms"] = max(delays_ms)

        await _load(local, shards, transactions // 4 + 1)  # a cluster's first load is slower
        await tab.evaluate("void probe.watchFrames()")
        results |= _speed("load, page open", await _load(local, shards, transactions))
        results |= await _frames("load, page open", tab)

        name = f"{PRETENDED_PER_S:,} made-up tx/s"
        await tab.evaluate("void probe.watchFrames()")
        results |= await _cpu(
            name, processes, tab.evaluate(f"probe.pretend({PRETENDED_PER_S}, {seconds})")
        )
        results |= await _frames(name, tab)
    return results | _speed("load, no browser", await _load(local, shards, transactions))


async def _cpu(
    name: str, processes: Mapping[str, int], work: Awaitable[object]
) -> dict[str, float]:
    before, began_s = cpu_times_s(processes), time.monotonic()
    await work
    scale = 100 / (time.monotonic() - began_s)
    used = {each: scale * (now - before[each]) for each, now in cpu_times_s(processes).items()}
    return {
        f"{name}: browser, % of a core": used.pop("browser"),
        f"{name}: node, % of a core": sum(used.values()),
    }


async def _load(local: LocalCluster, shards: int, transactions: int) -> LoadReport:
    workload = workload_of("transfer", cross_shard=50)
    plan = LoadPlan(local.url, transactions, workload, 100, probes=0, processes=local.processes)
    return await asyncio.to_thread(run_funded, plan, shards, Console())


def _speed(name: str, report: LoadReport) -> dict[str, float]:
    return {
        f"{name}: tx/s": report.committed_per_s,
        f"{name}: tx per CPU-second of the node": report.committed / sum(report.cpu_s.values()),
    }


async def _frames(name: str, tab: Tab) -> dict[str, float]:
    gaps_ms = await tab.evaluate("probe.frameGapsMs()")
    return {f"{name}: frames/s": 1000 / fmean(gaps_ms), f"{name}: longest frame, ms": max(gaps_ms)}


async def _take_picture(local: LocalCluster) -> bytes:
    async with open_tab() as tab, admin_client(local.data_dir) as admin:
        await tab.visit(local.url)
        await tab.evaluate("document.querySelector('#traffic').click()")
        await asyncio.sleep(52)
        await admin.call("admin_reshard", 8)
        await asyncio.sleep(3)
        await tab.evaluate("probe.freeze()")
        clip = {"x": 0, "y": 0, "width": WIDTH_PX, "height": HEIGHT_PX, "scale": 1.5}
        taken = await tab.order("Page.captureScreenshot", format="webp", quality=88, clip=clip)
        return b64decode(taken["data"])

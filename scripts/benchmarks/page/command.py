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
from typing import Final

import click

from benchmarks.cpu_time import cpu_meter
from benchmarks.local_cluster import LocalCluster, running_cluster
from benchmarks.options import count_option, shards_option
from benchmarks.page.browser import HEIGHT_PX, WIDTH_PX, Tab, open_tab
from benchmarks.results import Results, benchmark
from cluster import ROOT
from cluster.commands.loadtest.options import transactions_option
from cluster.commands.loadtest.payments import Transfers
from cluster.commands.loadtest.report import LoadReport
from cluster.local.admin_port import admin_client
from cluster.options import UserPath

PAYMENTS: Final = 30
PRETENDED_PER_S: Final = 5_000
SETTLING_S: Final = 10
"""A browser has things of its own to do after its start."""

PICTURE: Final = ROOT / "docs" / "pictures" / "live-page.webp"


@benchmark("page")
@shards_option(2)
@transactions_option(20_000)
@count_option("--seconds", 20, "seconds for each measurement of CPU time")
def page(results: Results, shards: int, transactions: int, seconds: int) -> None:
    """Measure the live page in Chromium: its delay, and its cost when idle and under load."""
    with running_cluster(shards) as local:
        results.saved["page"] = found = asyncio.run(_measure(local, transactions, seconds))
    rows = [(name, f"{value:,.1f}") for name, value in found.items()]
    results.show(f"The live page with {shards} shards", ("", "measured"), rows)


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
    with running_cluster(None) as local:
        output.write_bytes(asyncio.run(_take_picture(local)))


async def _measure(local: LocalCluster, transactions: int, seconds: int) -> dict[str, float]:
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

        await _load(local, transactions // 4 + 1)  # a cluster's first load is slower
        await tab.evaluate("void probe.watchFrames()")
        results |= _speed("load, page open", await _load(local, transactions))
        results |= await _frames("load, page open", tab)

        name = f"{PRETENDED_PER_S:,} made-up tx/s"
        await tab.evaluate("void probe.watchFrames()")
        results |= await _cpu(
            name, processes, tab.evaluate(f"probe.pretend({PRETENDED_PER_S}, {seconds})")
        )
        results |= await _frames(name, tab)
    return results | _speed("load, no browser", await _load(local, transactions))


async def _cpu(
    name: str, processes: Mapping[str, int], work: Awaitable[object]
) -> dict[str, float]:
    spent_s, began_s = cpu_meter(processes), time.monotonic()
    await work
    scale = 100 / (time.monotonic() - began_s)
    used = {each: scale * seconds for each, seconds in spent_s().items()}
    return {
        f"{name}: browser, % of a core": used.pop("browser"),
        f"{name}: node, % of a core": sum(used.values()),
    }


async def _load(local: LocalCluster, transactions: int) -> LoadReport:
    return await asyncio.to_thread(local.load, Transfers(cross_percent=50), transactions)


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

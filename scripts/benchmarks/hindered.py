"""What a cluster still does on a busy machine, and while clients make it work without paying."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from typing import Final

import click

from benchmarks.local_cluster import running_cluster, stop
from benchmarks.options import count_option
from benchmarks.results import Results, benchmark, percentiles
from benchmarks.workloads.one_token import OneToken, Payee, issue_spread
from benchmarks.workloads.uniswap import UniswapV2
from benchmarks.workloads.walks import Walks
from cluster.commands.loadtest.options import probes_option, transactions_option
from cluster.commands.loadtest.payments import Transfers
from cluster.commands.loadtest.report import LoadReport
from cluster.commands.loadtest.workload import Workload
from quarkparsec.limits import OSAKA_TRANSACTION_GAS_MAX
from quarkparsec.shard.candidate import HEAVY_GAS_MIN

LOADS: Final[Mapping[str, Workload]] = {
    "Uniswap v2 on four shards": UniswapV2(deployers=4),
    "a spread token": OneToken(issue_spread, Payee.ANYBODY),
}
"""Loads that need several round trips between shards in each epoch."""

UNPAID: Final = {
    "2²⁴ gas of dependent reads": Walks(),
    "half computing, half reads": Walks(walking_gas=OSAKA_TRANSACTION_GAS_MAX // 2),
    "light calls": Walks(gas_limit=HEAVY_GAS_MIN - 1),
}

SENDERS: Final = 100
TIMEOUT_S: Final = 600
"""The time that one load may take. The busy processes end by themselves after as long as all loads may take."""

_BUSY: Final = "import sys, time\nend = time.monotonic() + int(sys.argv[1])\nwhile time.monotonic() < end: pass"


@benchmark("hindered")
@click.option("--only", type=click.Choice(["busy", "unpaid"]), help="Measure only this part.")
@count_option("--busy", 30, "busy processes")
@transactions_option(1_000)
@probes_option
def hindered(
    results: Results, only: str | None, busy: int, transactions: int, probes: int
) -> None:
    """Measure a cluster beside busy processes, and payments beside unpaid work.

    In the first part, no transaction may fail. In the second, a hundred senders have calls waiting that need
    something new in every run, and a wallet makes one payment after the other.
    """
    if only != "unpaid":
        with running_cluster(4, 2) as local, _busy_processes(busy):
            plan = {"senders": SENDERS, "probes": probes // 10, "timeout_s": TIMEOUT_S}
            reports = {
                name: results.check(name, local.try_load(load, transactions, **plan))
                for name, load in LOADS.items()
            }
        results.saved["busy"] = reports
        show_loads(results, f"beside {busy} busy processes", reports)
    if only != "busy":
        waits = {name: _pay_beside(results, walks, probes) for name, walks in UNPAID.items()}
        results.saved["unpaid"] = waits
        rows = [
            (name, percentiles(each.idle), each.idle.max_ms)
            for name, each in waits.items()
            if each.idle
        ]
        results.show(
            "payments beside unpaid work", ("calls", "p50 / p99, ms", "longest, ms"), rows
        )


def show_loads(results: Results, title: str, reports: Mapping[str, LoadReport]) -> None:
    """One row for each load."""
    rows = [
        (name, each.committed_per_s, percentiles(each.idle), percentiles(each.loaded), each.failed)
        for name, each in reports.items()
    ]
    headings = "load", "committed/s", "alone: p50 / p99, ms", "under load: p50 / p99, ms", "failed"
    results.show(title, headings, rows)


def _pay_beside(results: Results, walks: Walks, probes: int) -> LoadReport:
    with running_cluster(4, 2) as local:
        local.try_load(walks, 10 * SENDERS, senders=SENDERS, timeout_s=1)  # they stay in the pools
        report = results.check(
            "payments", local.try_load(Transfers(50), 8, senders=8, probes=probes)
        )
        if not int(local.call("txpool_status")["pending"], 16):
            results.flaws.append("the unpaid work has ended before the payments")
    return report


@contextmanager
def _busy_processes(count: int) -> Iterator[None]:
    command = [sys.executable, "-S", "-c", _BUSY, str(len(LOADS) * TIMEOUT_S)]
    with ExitStack() as stack:
        for _ in range(count):
            stack.callback(stop, subprocess.Popen(command))
        yield

"""Loads that take turns on one cluster, because the speed of the machine may change at any time."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from statistics import median
from typing import Any, NamedTuple

from rich.console import Console

from benchmarks.cpu_time import US_PER_S
from benchmarks.load.command import funded_wallets, run
from benchmarks.load.plan import LoadPlan
from benchmarks.load.report import LoadReport
from benchmarks.load.workload import Workload
from benchmarks.local_cluster import running_cluster
from quarkparsec.crypto.mnemonic import TEST_MNEMONIC


class Series(NamedTuple):
    """Several runs of one load."""

    reports: list[LoadReport]

    @property
    def is_flawless(self) -> bool:
        return all(each.is_flawless for each in self.reports)

    @property
    def committed_per_s(self) -> float:
        """The median."""
        return median(each.committed_per_s for each in self.reports)

    @property
    def cpu_us(self) -> float:
        """The median of what a transaction costs all processes."""
        return self._median_us(lambda cpu_s: sum(cpu_s.values()))

    @property
    def busiest_slave_us(self) -> float:
        """The median of what a transaction costs the busiest slave."""
        return self._median_us(
            lambda cpu_s: max(cpu_s[name] for name in cpu_s if name.startswith("slave"))
        )

    def _median_us(self, spent_s: Callable[[Mapping[str, float]], float]) -> float:
        each_s = [spent_s(report.cpu_s) / report.transactions for report in self.reports]
        return median(each_s) * US_PER_S


def measure(
    loads: Mapping[str, Workload],
    shards: int,
    slaves: int,
    rounds: int,
    plan: Mapping[str, Any],
    console: Console,
) -> dict[str, Series]:
    """Run all loads on a new cluster, `rounds` times. Raises Rejected, Unavailable.

    `plan` has the fields of LoadPlan that are the same for all.
    """
    series = {name: Series([]) for name in loads}
    flags = ["--shards", str(shards), "--slaves", str(slaves)]
    with console.status(f"starting {slaves} slaves"), running_cluster(flags) as local:
        for _ in range(rounds):
            for name, workload in loads.items():
                whole = LoadPlan(local.url, workload=workload, processes=local.processes, **plan)
                report = run(whole, funded_wallets(TEST_MNEMONIC, ()), console)
                series[name].reports.append(report)
                console.print(f"{name}: {report.committed_per_s:,.0f} committed/s", style="dim")
    return series

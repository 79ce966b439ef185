"""One Solidity token on more and more slaves, spread and unspread.

This machine has too few cores to show a rate. So each slave's CPU time is counted: the busiest one says how many
transfers the cluster could commit if every slave had a core.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Final, NamedTuple

import click

from benchmarks.charts import BLUE, GRID, INK, ORANGE, new_chart, save_chart
from benchmarks.cpu_time import cpu_us
from benchmarks.local_cluster import LocalCluster, running_cluster
from benchmarks.options import count_option
from benchmarks.results import Results, benchmark, console
from benchmarks.workloads.one_token import OneToken, Payee, issue_spread
from cluster.commands.loadtest.payments import issue
from cluster.options import UserPath

TOKENS: Final = {"unspread": issue, "spread": issue_spread}
SENDERS_PER_SHARD: Final = 50
HEADINGS: Final = (
    "slaves",
    "token",
    "committed/s",
    "all slaves, CPU µs",
    "the busiest one's share",
    "with a core each, /s",
)


class Flood(NamedTuple):
    """What one load has cost."""

    per_s: float
    """On this machine."""
    slaves_us: float
    """Of all slaves, for one transfer."""
    share: float
    """The busiest slave's part of that."""

    @property
    def possible_per_s(self) -> float:
        return 1e6 / (self.slaves_us * self.share)


@benchmark("spread")
@click.option(
    "--slaves",
    "sizes",
    type=click.Choice([2**power for power in range(7)]),
    multiple=True,
    default=(1, 2, 4, 8, 16),
    help="Number of slaves, with one shard each. Can be repeated.",
)
@count_option("--transactions", 2_000, "transfers for each slave")
@click.option(
    "--plot", type=UserPath(), default="bench-results/spread.svg", help="The picture: SVG or PNG."
)
def spread(results: Results, sizes: tuple[int, ...], transactions: int, plot: Path) -> None:
    """Flood one ERC-20 token with transfers to random accounts, unspread and spread.

    Both tokens have the same bytecode, and take turns on one cluster of each size.
    """
    floods: dict[int, dict[str, Flood]] = {}
    for size in sorted(set(sizes)):
        with running_cluster(size, size) as local, console.status(f"{size} slaves"):
            floods[size] = {name: _flood(local, name, size, transactions) for name in TOKENS}
    results.saved["spread"] = floods
    rows = [
        (str(size), name, each.per_s, each.slaves_us, f"{each.share:.0%}", each.possible_per_s)
        for size, by_token in floods.items()
        for name, each in by_token.items()
    ]
    results.show("one token", HEADINGS, rows)
    _plot(floods, plot)
    console.print(f"The picture is in {plot}.")


def _flood(local: LocalCluster, name: str, size: int, transactions: int) -> Flood:
    report = local.load(
        OneToken(TOKENS[name], Payee.ANYBODY),
        size * transactions,
        senders=size * min(transactions, SENDERS_PER_SHARD),
        backlog=max(4_000, 1_000 * size),
        timeout_s=600,
    )
    spent = [seconds for each, seconds in report.cpu_s.items() if each.startswith("slave")]
    return Flood(report.committed_per_s, cpu_us(report, "slave"), max(spent) / sum(spent))


def _plot(floods: Mapping[int, Mapping[str, Flood]], path: Path) -> None:
    figure = new_chart()
    axes = figure.subplots()
    for name, colour in zip(TOKENS, (ORANGE, BLUE), strict=True):
        rates = [each[name].possible_per_s for each in floods.values()]
        axes.semilogx(
            list(floods), rates, "o-", color=colour, linewidth=2, markersize=4, label=name
        )
    axes.set_title(
        "Transfers of one token per CPU-second of the busiest slave", weight="bold", loc="left"
    )
    axes.legend(frameon=False, labelcolor="linecolor")
    axes.set_xticks(list(floods), map(str, floods))
    axes.set_xlabel("slaves", color=INK)
    axes.set_ylim(bottom=0)
    axes.yaxis.set_major_formatter("{x:,.0f}")
    axes.grid(axis="y", color=GRID)
    save_chart(figure, path)

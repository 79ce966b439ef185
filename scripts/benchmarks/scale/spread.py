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
from benchmarks.local_cluster import LocalCluster, running_cluster, slowdown_for
from benchmarks.options import count_option
from benchmarks.results import Results, benchmark, console
from benchmarks.workloads.one_token import OneToken, Payee, issue_spread
from cluster.commands.loadtest.payments import issue
from cluster.commands.loadtest.report import LoadReport
from cluster.options import UserPath

TOKENS: Final = {
    "unspread": OneToken(issue, Payee.ANYBODY),
    "spread": OneToken(issue_spread, Payee.ANYBODY),
    "spread, one slot at hand": OneToken(issue_spread, Payee.AT_HAND),
}
"""The last one borrows as little as a token would whose balances live with their owners."""

SENDERS_PER_SHARD: Final = 50
HEADINGS: Final = (
    "slaves",
    "token",
    "all slaves, CPU µs",
    "the busiest one's share",
    "with a core each, /s",
)


class Flood(NamedTuple):
    """What one load has cost."""

    slaves_us: float
    """The time of all slaves for one transfer."""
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
@count_option("--transactions", 3_000, "transfers for each slave")
@click.option(
    "--plot", type=UserPath(), default="bench-results/spread.svg", help="The picture: SVG or PNG."
)
@click.option("--real-time", is_flag=True, help="Leave the cluster's clocks alone.")
def spread(
    results: Results, sizes: tuple[int, ...], transactions: int, plot: Path, real_time: bool
) -> None:
    """Flood one ERC-20 token with transfers to random accounts, unspread and spread.

    All tokens have the same bytecode, and take turns on one cluster of each size.
    """
    floods: dict[int, dict[str, Flood]] = {}
    for size in sorted(set(sizes)):
        slowdown = 1 if real_time else slowdown_for(size)
        with (
            running_cluster(size, size, slowdown=slowdown) as local,
            console.status(f"{size} slaves"),
        ):
            floods[size] = {
                name: summed_up(flood(local, name, size, transactions)) for name in TOKENS
            }
    results.saved["spread"] = floods
    rows = [
        (str(size), name, each.slaves_us, f"{each.share:.0%}", each.possible_per_s)
        for size, by_token in floods.items()
        for name, each in by_token.items()
    ]
    results.show("one token", HEADINGS, rows)
    _plot(floods, plot)
    console.print(f"The picture is in {plot}.")


def summed_up(report: LoadReport) -> Flood:
    """What a flood has cost the slaves."""
    spent = [seconds for each, seconds in report.cpu_s.items() if each.startswith("slave")]
    return Flood(cpu_us(report, "slave"), max(spent) / sum(spent))


def flood(local: LocalCluster, name: str, size: int, transactions: int) -> LoadReport:
    """Send so many transfers of one of the tokens for each slave."""
    return local.load(
        TOKENS[name],
        size * transactions,
        senders=size * min(transactions, SENDERS_PER_SHARD),
        backlog=max(4_000, 1_000 * size),
        timeout_s=600,
    )


def _plot(floods: Mapping[int, Mapping[str, Flood]], path: Path) -> None:
    figure = new_chart()
    axes = figure.subplots()
    for name, colour in (("unspread", ORANGE), ("spread", BLUE)):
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

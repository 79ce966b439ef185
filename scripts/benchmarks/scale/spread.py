"""One Solidity token on more and more slaves, spread and unspread.

This machine has too few cores to show a rate. So each slave's CPU time is counted: the busiest one says how many
transfers the cluster could commit if every slave had a core.
"""

from __future__ import annotations

from typing import Final, NamedTuple

import click

from benchmarks.cpu_time import cpu_us
from benchmarks.local_cluster import LocalCluster, running_cluster, slowdown_for
from benchmarks.options import count_option
from benchmarks.results import Results, benchmark, console
from benchmarks.workloads.one_token import OneToken, Payee, issue_spread
from cluster.commands.loadtest.payments import issue
from cluster.commands.loadtest.report import LoadReport

TOKENS: Final = {
    "unspread": OneToken(issue, Payee.ANYBODY),
    "spread": OneToken(issue_spread, Payee.ANYBODY),
}
SENDERS_PER_SHARD: Final = 50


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
@click.option("--real-time", is_flag=True, help="Leave the cluster's clocks alone.")
def spread(results: Results, sizes: tuple[int, ...], transactions: int, real_time: bool) -> None:
    """Flood one ERC-20 token with transfers to random accounts, unspread and spread.

    Both tokens have the same bytecode, and take turns on one cluster of each size.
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
        (str(size), *(each.possible_per_s for each in by_token.values()))
        for size, by_token in floods.items()
    ]
    results.show(
        "transfers of one token per CPU-second of the busiest slave", ("slaves", *TOKENS), rows
    )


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

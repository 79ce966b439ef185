"""Throughput on 1, 2, 4 … of this machine's cores, and how the work is divided among the processes."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from statistics import median
from typing import Final

import click

from benchmarks.cores.measuring import Layout, Round, measure, shares
from benchmarks.cores.plot import plot
from benchmarks.cpu_time import US_PER_S
from benchmarks.options import count_option
from benchmarks.results import Results, benchmark, console
from cluster.local.sizing.choice import choose, shards_for
from cluster.local.sizing.cores import usable_cores
from cluster.options import UserPath

DIVIDED_SLAVES: Final = 8
DIVIDED_GATEWAYS: Final = 4
SHARE_MAX: Final = 0.2
"""The highest share of the CPU time for any one process among so many. Such a cluster could keep at least five cores
busy."""


@benchmark("cores")
@count_option("--transactions", 20_000, "payments in a round, for each core", 200)
@count_option("--rounds", 3, "rounds")
@click.option(
    "--most", type=click.IntRange(1), help="Use at most so many cores.", show_default="all"
)
@click.option(
    "--plot",
    "picture",
    type=UserPath(),
    default="bench-results/cores.svg",
    help="Where to draw the throughput.",
)
def cores(
    results: Results, transactions: int, rounds: int, most: int | None, picture: Path
) -> None:
    """Measure payments on 1, 2, 4 … cores, each time with the processes that a new cluster would choose.

    The generators of the load run on the other cores, or share the cluster's if that has all.

    Then it shows each process's share of the CPU time with 8 slaves and 4 gateways, on any machine, and exits with
    status 1 if one has more than a fifth.
    """
    usable = tuple(sorted(os.sched_getaffinity(0))[: usable_cores()][:most])
    layouts = [layout_for(usable[:count]) for count in core_counts(len(usable))]
    measured = {each: measure(each, transactions * len(each.cores), rounds) for each in layouts}
    results.saved["cores"] = [{"layout": each, "rounds": measured[each]} for each in layouts]
    _show_growth(results, measured)
    plot({len(each.cores): [one.per_s for one in measured[each]] for each in layouts}, picture)
    console.print(f"The plot is in {picture}", soft_wrap=True, markup=False)
    divided = Layout(usable, DIVIDED_SLAVES, DIVIDED_SLAVES, DIVIDED_GATEWAYS)
    show_shares(results, measure(divided, transactions * min(len(usable), DIVIDED_SLAVES), rounds))


def core_counts(cores: int) -> list[int]:
    """The powers of two below this number, and itself."""
    return [*(1 << power for power in range((cores - 1).bit_length())), cores]


def layout_for(cores: tuple[int, ...]) -> Layout:
    """What the launcher chooses on these cores, for a chain with the shards that it advises."""
    shards = shards_for(len(cores))
    return Layout(cores, shards, *choose(len(cores), shards))


def show_shares(results: Results, rounds: Sequence[Round]) -> None:
    """Show each process's share of the CPU time, and note those above SHARE_MAX."""
    results.saved["shares"] = found = shares(rounds)
    total_us = _cost_us(rounds)
    results.show(
        f"CPU time under payments, with {DIVIDED_SLAVES} slaves and {DIVIDED_GATEWAYS} gateways",
        ("process", "µs for a payment", "share"),
        [(name, f"{share * total_us:.1f}", f"{share:.1%}") for name, share in found.items()],
    )
    results.misses.extend(
        f"{name} has done {share:.1%} of the work, which is more than {SHARE_MAX:.0%}"
        for name, share in found.items()
        if share > SHARE_MAX
    )


def _show_growth(results: Results, measured: Mapping[Layout, Sequence[Round]]) -> None:
    rows = []
    for layout, rounds in measured.items():
        rates = [each.per_s for each in rounds]
        rows.append(
            (
                str(len(layout.cores)),
                f"{layout.shards}, {layout.slaves}, {layout.gateways}",
                median(rates),
                f"{min(rates):,.0f} to {max(rates):,.0f}",
                _cost_us(rounds),
                f"{max(shares(rounds).values()):.0%}",
            )
        )
    headings = "shards, slaves, gateways", "committed/s", "range", "CPU µs", "busiest process"
    results.show("payments by cores", ("cores", *headings), rows)


def _cost_us(rounds: Sequence[Round]) -> float:
    """The CPU time of all processes for one payment."""
    spent_s = sum(sum(each.cpu_s.values()) for each in rounds)
    return US_PER_S * spent_s / sum(each.committed for each in rounds)

"""The command line of the benchmark of splits."""

import asyncio
from collections.abc import Callable
from typing import Any, Final

import click

from benchmarks.local_cluster import running_cluster
from benchmarks.options import count_option, shards_option, slaves_option
from benchmarks.reshard.measuring import Doubling, ReshardPlan, measure
from benchmarks.results import Results, benchmark
from cluster.command_line.options import NumberRange
from cluster.commands.loadtest.options import (
    backlog_option,
    cross_shard_option,
    transactions_option,
)

RATIO_MAX: Final = 3.0
"""Limit for the longest gap in a split, as a multiple of the normal gap."""


@benchmark("reshard")
@count_option("--accounts", 1_000_000, "accounts in the state", 0, 10_000_000)
@shards_option()
@slaves_option
@count_option("--times", 1, "times to double the shards")
@transactions_option(200_000)
@cross_shard_option(20)
@backlog_option(1_000)
@click.option(
    "--normal-s", type=NumberRange(1), default=10, help="Time to measure before each split."
)
@click.option(
    "--settle-s",
    type=NumberRange(0),
    default=10,
    help="Time to wait after each split's garbage collection, before measuring the databases.",
)
@click.option(
    "--timeout-s",
    type=NumberRange(1),
    default=1_800,
    help="Stop if a split's garbage collection takes longer.",
)
def reshard(
    results: Results, accounts: int, shards: int, slaves: int, times: int, **plan: Any
) -> None:
    """Measure the time between root blocks while shards split.

    This doubles the shards of a cluster under load. The normal gap between two root blocks is the median under the
    same load before the split. The load has to last for the whole measurement.

    Exits with status 1 if the longest gap in a split is more than three times the normal one.
    """
    with running_cluster(shards, slaves, accounts=accounts, wait_for_idle=False) as local:
        doublings = asyncio.run(measure(local, times, ReshardPlan(**plan)))
    results.saved["reshard"] = doublings
    columns = {
        f"{doubling.gaps.shard_count // 2} → {doubling.gaps.shard_count}": doubling
        for doubling in doublings
    }
    results.show_columns(f"shards doubled under load, {accounts:,} accounts", columns, _ROWS)
    if any(doubling.gaps.split_ratio > RATIO_MAX for doubling in doublings):
        results.misses.append(f"the longest gap in a split is more than {RATIO_MAX:g} normal gaps")


_ROWS: Final[dict[str, Callable[[Doubling], str]]] = {
    "normal gap between root blocks, ms": lambda run: f"{run.gaps.normal_ms:,.0f}",
    "longest gap before the split, ms": lambda run: f"{run.gaps.normal_max_ms:,.0f}",
    "longest gap in the split, ms": lambda run: f"{run.gaps.split_max_ms:,.0f}",
    "that of the split, in normal gaps": lambda run: f"{run.gaps.split_ratio:.1f}",
    "longest gap in the sweep, ms": lambda run: f"{run.gaps.sweep_max_ms:,.0f}",
    "that of the sweep, in normal gaps": lambda run: f"{run.gaps.sweep_ratio:.1f}",
    "sweep, s": lambda run: f"{run.gaps.sweep_s:,.1f}",
    "sweep, blocks": lambda run: f"{run.gaps.sweep_blocks:,}",
    "committed/s in split and sweep": lambda run: f"{run.gaps.transactions_per_s:,.0f}",
    "databases before, MB": lambda run: f"{run.bytes_before / 1e6:,.1f}",
    "databases after the sweep, MB": lambda run: f"{run.bytes_swept / 1e6:,.1f}",
    "databases once compacted, MB": lambda run: f"{run.bytes_settled / 1e6:,.1f}",
}

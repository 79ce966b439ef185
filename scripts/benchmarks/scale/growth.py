"""What a busy cluster gains, in the model, from slaves that are only started."""

from __future__ import annotations

import os

import click

from benchmarks.options import count_option, pace_option
from benchmarks.ordinary.loads import LOADS
from benchmarks.results import Results, benchmark
from benchmarks.scale.command import ROUND_TRIP_MS, SIZES, Sizing
from benchmarks.scale.running import run_all


@benchmark("growth")
@click.option(
    "--load",
    "names",
    multiple=True,
    type=click.Choice([name for name, load in LOADS.items() if load.dapp]),
    default=("swaps", "mint"),
    help="A load. Can be repeated.",
)
@click.option(
    "--slaves", type=click.Choice(SIZES[1:]), default=4, help="Number of slaves in the end."
)
@count_option("--backlog", 0, "transactions without a block, for each slave; 0 suits the load", 0)
@click.option(
    "--hurried",
    is_flag=True,
    help="Save most of the model's time: the master acts after 15 s instead of a minute, and the clients pause "
    "while shards or slots move.",
)
@pace_option
@count_option("--jobs", os.cpu_count() or 1, "runs at once")
def growth(
    results: Results,
    names: tuple[str, ...],
    slaves: int,
    backlog: int,
    hurried: bool,
    min_epoch_ms: int | None,
    jobs: int,
) -> None:
    """Model one busy shard on one slave, start further slaves, and leave the rest to the autopilot."""
    sizing = Sizing(0, backlog, 2, 2, ROUND_TRIP_MS, False, min_epoch_ms)
    settings = [
        sizing.setting(name, slaves)._replace(slaves=1, joining=slaves - 1, is_hurried=hurried)
        for name in names
    ]
    found, rows = dict(zip(names, run_all(settings, jobs), strict=True)), []
    for name, result in found.items():
        for stage in result.stages:
            multiple = f"{stage.per_s / result.stages[0].per_s:.2f}"
            then = "declines to split" if result.waiting and stage is result.stages[-1] else ""
            rows.append(
                (
                    LOADS[name].title,
                    round(stage.since_s),
                    stage.shards,
                    stage.spread,
                    stage.per_s,
                    multiple,
                    then,
                )
            )
    results.saved["growth"] = {
        name: (result.stages, result.waiting) for name, result in found.items()
    }
    results.show(
        f"one slave, and {slaves - 1} more that are only started, in the model",
        (
            "load",
            "after, s",
            "shards",
            "contracts spread",
            "committed/s",
            "× the first rate",
            "the autopilot",
        ),
        rows,
    )

"""What it costs when transactions concern several shards. Each part is a series of loads on a new cluster."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any, Final, NamedTuple

import click

from benchmarks.charts import GRID, new_chart, save_chart
from benchmarks.local_cluster import running_cluster
from benchmarks.options import rounds_option, shards_option, slaves_option
from benchmarks.results import Results, benchmark, console, percentiles
from benchmarks.rounds import interleave, middle, ratio, summary
from benchmarks.workloads.hot_spots import Duel, OneAccount, OneContract
from benchmarks.workloads.payouts import Payouts
from cluster.commands.loadtest.options import (
    backlog_option,
    batch_option,
    probes_option,
    senders_option,
    timeout_option,
    transactions_option,
)
from cluster.commands.loadtest.payments import Transfers
from cluster.commands.loadtest.report import LoadReport
from cluster.commands.loadtest.workload import Workload

PERCENTS: Final = (0, 10, 50, 100)

Reports = Mapping[str, LoadReport]


class Part(NamedTuple):
    """A series of loads."""

    title: str
    changing: str
    """What differs between the loads."""
    loads: Mapping[str, Workload]
    is_sweep: bool = False
    """Whether the loads are those of PERCENTS, so that the part can be plotted."""


PARTS: Final = {
    "shares": Part(
        "payments, by the share that goes to another shard",
        "to another shard",
        {f"{percent} %": Transfers(percent) for percent in PERCENTS},
        is_sweep=True,
    ),
    "conflicts": Part(
        "calls to a contract on another shard, by the share that conflicts with calls of other accounts",
        "in conflict",
        {f"{percent} %": Payouts(percent) for percent in PERCENTS},
        is_sweep=True,
    ),
    "hot-spots": Part(
        "hot spots",
        "load",
        {workload.name: workload for workload in (OneAccount(), OneContract(), Duel())},
    ),
}


@benchmark("cross-shard")
@click.option(
    "--only",
    multiple=True,
    type=click.Choice(list(PARTS)),
    help="Measure only this part. Can be repeated.",
)
@transactions_option(4_000)
@senders_option
@batch_option(100)
@backlog_option(1_000)
@probes_option
@timeout_option
@shards_option(least=2)
@slaves_option
@rounds_option
@click.option(
    "--plots",
    type=click.Path(path_type=Path, file_okay=False),
    default=Path("bench-results"),
    help="Folder for the charts.",
)
def cross_shard(
    results: Results,
    only: tuple[str, ...],
    plots: Path,
    shards: int,
    slaves: int,
    rounds: int,
    **plan: Any,
) -> None:
    """Measure the cost of transactions between shards.

    There are three parts: a growing share of payments to other shards, calls that conflict, and hot spots.
    Each part runs on a new cluster. p50 and p99 are the latency of single
    transactions under load. The longest wait is that of any transaction until it is in a block; it shows whether some
    are starved. After Ctrl-C you see the results so far.
    """
    for name in only or PARTS:
        part, measured = PARTS[name], defaultdict[str, list[LoadReport]](list)
        try:
            with running_cluster(shards, slaves) as local:
                for label, report in _measure(
                    results, name, partial(local.try_load, **plan), rounds
                ):
                    measured[label].append(report)
        finally:
            reports = {label: _middle(runs) for label, runs in measured.items()}
            results.saved[name] = [
                {"label": label, **report.as_json()} for label, report in reports.items()
            ]
            if reports:
                show(results, part, measured)
            if reports and part.is_sweep:
                plot(part, reports, plots / f"{name}.png")
                console.print(f"The chart is in {plots / name}.png", style="dim")


def _measure(
    results: Results, name: str, load: Callable[[Workload], LoadReport], rounds: int
) -> Iterator[tuple[str, LoadReport]]:
    """Run the loads of the part `name`, and yield the label and the report of each, except for the warm-up."""
    for (label, workload), counts in interleave([*PARTS[name].loads.items()], rounds):
        console.print(f"{name}: {label}", style="dim")
        report = results.check(f"{name}, {label}", load(workload))
        if counts:
            yield label, report


def _middle(rounds: Sequence[LoadReport]) -> LoadReport:
    return middle(rounds, lambda report: report.committed_per_s)


def show(results: Results, part: Part, measured: Mapping[str, Sequence[LoadReport]]) -> None:
    """Print a row for each load, with its rate relative to that of the first load in the same rounds."""
    whole = min(map(len, measured.values()))  # Ctrl-C cuts a round short
    rates = {
        label: [report.committed_per_s for report in own[:whole]]
        for label, own in measured.items()
    }
    first = next(iter(rates.values()))
    rows = [
        (
            label,
            summary(rates[label]),
            ratio(rates[label], first) if all(rates[label] + first) else "",
            percentiles(_middle(own).loaded),
            max((report.waits.max_ms for report in own if report.waits), default=""),
        )
        for label, own in measured.items()
    ]
    headings = (
        part.changing,
        "committed/s",
        "of the first rate",
        "p50 / p99, ms",
        "longest wait, ms",
    )
    results.show(part.title, headings, rows)


def plot(part: Part, reports: Reports, path: Path) -> None:
    """Draw the throughput and the latency over the share that changes."""
    figure = new_chart()
    figure.suptitle(part.title, fontsize="medium", wrap=True)
    rates, waits = figure.subplots(1, 2)
    percents = PERCENTS[: len(reports)]
    rates.plot(percents, [report.committed_per_s for report in reports.values()], marker="o")
    rates.set_title("committed per second", fontsize="small")
    for field, label in (("p50_ms", "median"), ("p99_ms", "99th percentile")):
        times = [getattr(report.loaded, field, float("nan")) for report in reports.values()]
        waits.plot(percents, times, marker="o", label=label)
    waits.set_title("latency under load, ms", fontsize="small")
    waits.legend(fontsize="small")
    for axes in (rates, waits):
        axes.set_xlabel(f"percent {part.changing}")
        axes.set_ylim(bottom=0)
        axes.grid(color=GRID)
    save_chart(figure, path)

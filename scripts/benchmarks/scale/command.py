"""What a cluster would commit with a core for each process, and how far that model is from real processes."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from pathlib import Path
from statistics import fmean
from typing import Any, Final, NamedTuple

import click

from benchmarks.baseline import checked_out
from benchmarks.options import count_option
from benchmarks.ordinary.loads import LOADS
from benchmarks.results import Results, benchmark
from benchmarks.scale.chart import draw
from benchmarks.scale.check import CASES, Checked, check
from benchmarks.scale.model import Modelled, Setting
from benchmarks.scale.running import run_all
from cluster import ROOT
from cluster.command_line.options import UserPath
from quarkparsec.limits import SHARDS_MAX

SIZES: Final = [2**power for power in range(SHARDS_MAX.bit_length())]
LONE_BACKLOG_FACTOR: Final = 3
"""For one shard alone. Its block could take the usual backlog whole, and it would then wait for the clients."""
CHECKED_EPOCHS: Final = 3
"""The check counts so many times as many epochs. Its clusters are small, and real ones are noisy."""


class Sizing(NamedTuple):
    """The options that all runs share. Users and backlog are for each shard, and 0 leaves them to the load."""

    users: int
    backlog: int
    warm: int
    epochs: int
    round_trip_ms: float

    def setting(self, name: str, slaves: int) -> Setting:
        backlog = self.backlog or LOADS[name].backlog * (LONE_BACKLOG_FACTOR if slaves == 1 else 1)
        users = self.users or LOADS[name].users_for(self.warm + self.epochs, backlog)
        rest = self.warm, self.epochs, self.round_trip_ms
        return Setting(name, slaves, users * slaves, backlog * slaves, *rest)


@benchmark("scale")
@click.option(
    "--load",
    "names",
    multiple=True,
    type=click.Choice(list(LOADS)),
    default=("pay", "token", "pairs", "mix"),
    help="A load. Can be repeated.",
)
@click.option(
    "--slaves",
    "sizes",
    multiple=True,
    type=click.Choice(SIZES),
    default=(1, 4, 16),
    help="Number of slaves, each with a shard and a gateway. Can be repeated.",
)
@count_option("--backlog", 0, "transactions without a block, for each shard; 0 suits the load", 0)
@count_option("--users", 0, "users for each shard; 0 means so many that none sends twice", 0)
@count_option("--warm", 15, "epochs before those that count")
@count_option("--epochs", 8, "epochs that count")
@click.option(
    "--round-trip-ms",
    type=click.FloatRange(0, 500),
    default=0.2,
    help="Between any two processes.",
)
@count_option("--jobs", os.cpu_count() or 1, "runs at once")
@click.option("--baseline", metavar="COMMIT", help="Also model the node of this commit.")
@click.option("--no-check", is_flag=True, help="Don't compare the model with real processes.")
@click.option("--chart", type=UserPath(), help="Draw the rates into this SVG or PNG file.")
def scale(
    results: Results,
    names: tuple[str, ...],
    sizes: tuple[int, ...],
    jobs: int,
    baseline: str | None,
    no_check: bool,
    chart: Path | None,
    **sizing: Any,
) -> None:
    """Model what more slaves gain, with random addresses and new users.

    The node's own master, slaves and gateways run in one thread. Each has a virtual clock, which advances by the CPU
    time of its work, as if it had a core. Then small clusters run both in the model and as real processes, which
    needs a quiet machine.
    """
    shared = Sizing(**sizing)
    settings = [shared.setting(name, size) for name in names for size in sorted(set(sizes))]
    with checked_out(baseline) if baseline else nullcontext() as code:
        found = dict(zip(settings, run_all(settings, jobs, ROOT), strict=True))
        before = run_all(settings, jobs, code) if code else []
    results.saved["scale"] = [each._asdict() | found[each]._asdict() for each in found]
    results.saved["baseline"] = before
    _show(results, found, {baseline: before} if baseline else {})
    if chart:
        rates: dict[str, dict[int, float]] = {}
        for setting, each in found.items():
            rates.setdefault(LOADS[setting.load].title, {})[setting.slaves] = each.per_s
        draw(rates, chart)
    if not no_check:
        longer = shared._replace(epochs=CHECKED_EPOCHS * shared.epochs)
        _show_check(results, [check(longer.setting(*case)) for case in CASES])


def _show(
    results: Results, found: Mapping[Setting, Modelled], others: Mapping[str, Sequence[Modelled]]
) -> None:
    rows = []
    alone = {setting.load: each.per_s for setting, each in found.items() if setting.slaves == 1}
    for index, (setting, each) in enumerate(found.items()):
        linear = alone.get(setting.load, 0) * setting.slaves
        rates = each.per_s, *(own[index].per_s for own in others.values())
        busy = fmean(each.busy["slave"]), max(each.busy["slave"]), each.busy["master"][0]
        cells = (
            f"{each.per_s / linear:.0%}" if linear else "",
            f"{each.runs:.2f}",
            *(f"{one:.0%}" for one in busy),
        )
        rows.append((LOADS[setting.load].title, setting.slaves, *rates, *cells, each.wait_ms))
        if each.has_repeated:
            results.misses.append(f"users of {setting.load} have sent twice; raise --users")
    rest = "of linear", "runs each", "slaves busy", "busiest", "master busy", "wait, p50, ms"
    results.show(
        "a model with a core for each process",
        ("load", "slaves", "committed/s", *others, *rest),
        rows,
    )


def _show_check(results: Results, checks: Sequence[Checked]) -> None:
    results.saved["check"] = checks
    results.show(
        "the model's error: with this machine's cores, beside real, pinned processes",
        ("load", "slaves", "model/s", "real/s", "error"),
        [
            (
                LOADS[each.setting.load].title,
                each.setting.slaves,
                each.model_per_s,
                each.real_per_s,
                f"{each.error:+.0%}",
            )
            for each in checks
        ],
    )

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
from benchmarks.options import count_option, pace_option
from benchmarks.ordinary.loads import LOADS, Load
from benchmarks.results import Results, benchmark
from benchmarks.scale.chart import draw
from benchmarks.scale.check import CASES, Checked, check
from benchmarks.scale.running import run_all
from benchmarks.scale.setting import Modelled, Setting
from cluster import ROOT
from cluster.command_line.options import NumberRange, UserPath
from cluster.commands.loadtest.options import Decorator
from quarkparsec.limits import SHARDS_MAX

SIZES: Final = [2**power for power in range(SHARDS_MAX.bit_length())]
LONE_BACKLOG_FACTOR: Final = 3
"""For a best case on one shard. Its block could take the usual backlog whole, and it would then wait for clients."""
CHECKED_EPOCHS: Final = 3
"""The check's real clusters count so many times as many epochs, because they are noisy."""
ROUND_TRIP_MS: Final = 0.2
"""Within a data centre. The check's loopback is shorter, but both are nothing beside an epoch."""
DEFAULT_LOADS: Final = ("coin", "shops", "relayers", "safes", "swaps", "mint", "book", "pairs")
TITLE: Final = "a model with a core for each process"
SPREAD_TITLE, BEST_TITLE = f"spread contracts in {TITLE}", f"best cases in {TITLE}"


class Sizing(NamedTuple):
    """The options that all runs share. Users and backlog are for each shard, and 0 leaves them to the load."""

    users: int
    backlog: int
    warm: int
    epochs: int
    round_trip_ms: float
    own_cores: bool
    min_epoch_ms: int | None
    replicas: int = 1

    def setting(self, name: str, slaves: int) -> Setting:
        load = LOADS[name]
        factor = LONE_BACKLOG_FACTOR if slaves == 1 and not load.dapp else 1
        backlog = self.backlog or factor * load.backlog_for(slaves, self.min_epoch_ms) // slaves
        users = self.users or load.users_for(self.warm + self.epochs, backlog)
        rest = self.warm, self.epochs, self.round_trip_ms, not self.own_cores, self.min_epoch_ms
        replicas = self.replicas if slaves > 1 else 1
        return Setting(name, slaves, users * slaves, backlog * slaves, *rest, replicas=replicas)

    def settings(self, names: Sequence[str], sizes: Sequence[int]) -> list[Setting]:
        """Return a setting for each load at each size, and one shard as the baseline of each spread variant."""
        cases = [(name, size) for name in names for size in sorted(sizes)]
        cases += [(LOADS[name].whole or name, 1) for name in names if 1 in sizes]
        return [self.setting(*case) for case in dict.fromkeys(cases)]


def sizes_option(*default: int) -> Decorator:
    return click.option(
        "--slaves",
        "sizes",
        multiple=True,
        type=click.Choice(SIZES),
        default=default,
        help="Number of slaves, each with a shard. Can be repeated.",
    )


@benchmark("scale")
@click.option(
    "--load",
    "names",
    multiple=True,
    type=click.Choice(list(LOADS)),
    default=DEFAULT_LOADS,
    help="A load. Can be repeated.",
)
@sizes_option(1, 2, 4, 16)
@count_option("--backlog", 0, "transactions without a block, for each shard; 0 suits the load", 0)
@count_option("--users", 0, "users for each shard; 0 suits the load", 0)
@count_option("--warm", 15, "epochs before those that count")
@count_option("--epochs", 8, "epochs that count")
@click.option(
    "--round-trip-ms",
    type=NumberRange(0, 500),
    default=ROUND_TRIP_MS,
    help="Between any two processes.",
)
@click.option(
    "--replicas",
    type=click.Choice([1, 3, 5]),
    default=1,
    help="Copies of each shard, on the same slaves. One slave alone has one.",
)
@pace_option
@click.option(
    "--own-cores", is_flag=True, help="Don't convert this machine's CPU times to a 2 GHz Xeon's."
)
@count_option("--jobs", os.cpu_count() or 1, "runs at once")
@click.option("--baseline", metavar="COMMIT", help="Also model the node of this commit.")
@click.option("--no-check", is_flag=True, help="Don't compare the model with real processes.")
@click.option(
    "--chart", type=UserPath(), help="Draw the multiples of one shard into this SVG or PNG file."
)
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
    """Model what more slaves gain, as multiples of one shard.

    One account deploys a dapp by transactions, on a chain of new-genesis. The loads from pay on are best cases: the
    genesis file places their contracts, and every user and every payee is new.

    Spreading only costs a single shard time, so a dapp's spread variant is compared with one shard that spreads
    nothing. One shard may stop at its gas limit: a busy shard has its rate, divided by its slave's busy share.

    The node's own master, slaves and gateways run in one thread. Each has a virtual clock, which advances by the CPU
    time of its work, as if it had a core. Then small clusters run both in the model and as real processes, which
    needs a quiet machine.
    """
    shared = Sizing(**sizing)
    if any(1 < size < shared.replicas for size in sizes):
        raise click.UsageError(f"{shared.replicas} replicas need as many slaves; choose --slaves")
    settings = shared.settings(names, sizes)
    with checked_out(baseline) if baseline else nullcontext() as code:
        found = dict(zip(settings, run_all(settings, jobs, ROOT), strict=True))
        before = run_all(settings, jobs, code) if code else []
    results.saved["scale"] = [setting._asdict() | found[setting]._asdict() for setting in found]
    results.saved["baseline"] = before
    others = {baseline: dict(zip(settings, before, strict=True))} if baseline else {}
    alone = {setting.load: modelled for setting, modelled in found.items() if setting.slaves == 1}
    for title in TITLE, SPREAD_TITLE, BEST_TITLE:
        if some := {
            setting: found[setting] for setting in found if _title_of(LOADS[setting.load]) == title
        }:
            _show(results, title, some, alone, others)
    if chart:
        rates: dict[str, dict[int, float]] = {}
        for setting, modelled in found.items():
            rates.setdefault(setting.load, {})[setting.slaves] = modelled.per_s
        draw(rates, chart)
    if not no_check:
        _show_check(results, _checks(shared, found))


def _checks(shared: Sizing, found: Mapping[Setting, Modelled]) -> list[Checked]:
    """Compare real processes with the very runs that are shown, or with further ones where those are missing."""
    near = shared._replace(round_trip_ms=ROUND_TRIP_MS, replicas=1)
    longer = near._replace(epochs=CHECKED_EPOCHS * near.epochs)
    checks = []
    for case in CASES:
        setting = near.setting(*case)
        modelled = found.get(setting) or run_all([setting], 1)[0]
        checks.append(check(longer.setting(*case), modelled))
    return checks


def _title_of(load: Load) -> str:
    """Return the title of the load's table."""
    if load.dapp is None:
        return BEST_TITLE
    return SPREAD_TITLE if load.whole else TITLE


def _show(
    results: Results,
    title: str,
    found: Mapping[Setting, Modelled],
    alone: Mapping[str, Modelled],
    others: Mapping[str, Mapping[Setting, Modelled]],
) -> None:
    rows = []
    for setting, modelled in found.items():
        load = LOADS[setting.load]
        single = alone.get(load.whole or setting.load)
        rates = modelled.per_s, *(own[setting].per_s for own in others.values())
        busy = (
            fmean(modelled.busy["slave"]),
            max(modelled.busy["slave"]),
            modelled.busy["master"][0],
        )
        cells = (
            f"{modelled.per_s / single.per_s:.2f}" if single else "",
            f"{modelled.per_s / single.per_s * single.busy['slave'][0]:.2f}" if single else "",
            f"{modelled.per_s / single.per_s / setting.slaves:.0%}" if single else "",
            modelled.spread,
            f"{modelled.runs:.2f}",
            *(f"{share:.0%}" for share in busy),
        )
        rows.append((load.title, setting.slaves, *rates, *cells, modelled.wait_ms))
        if modelled.has_repeated and not load.dapp:
            results.misses.append(f"users of {setting.load} have sent twice; raise --users")
    first = "load", "slaves", "committed/s", *others, "× one shard", "× a busy shard", "of linear"
    results.show(
        title,
        (
            *first,
            "contracts spread",
            "runs each",
            "slaves busy",
            "busiest",
            "master busy",
            "wait, p50, ms",
        ),
        rows,
    )


def _show_check(results: Results, checks: Sequence[Checked]) -> None:
    results.saved["check"] = checks
    alone = {case.setting.load: case for case in checks if case.setting.slaves == 1}
    rates, multiples = [], []
    for checked in checks:
        case = LOADS[checked.setting.load].label, checked.setting.slaves
        rates.append((*case, *compared(checked.model_per_s, checked.real_per_s, ",.0f")))
        if (single := alone.get(checked.setting.load, checked)) is not checked:
            rate = checked.model_per_s / single.model_per_s, checked.real_per_s / single.real_per_s
            cost = (
                checked.model_cpu_us / single.model_cpu_us,
                checked.real_cpu_us / single.real_cpu_us,
            )
            multiples.append((*case, "the rate", *compared(*rate, ".2f")))
            multiples.append((*case, "the slaves' time for each", *compared(*cost, ".2f")))
    results.show(
        "the error of the model's rates, beside real, pinned processes on this machine",
        ("load", "slaves", "model/s", "real/s", "error"),
        rates,
    )
    results.show(
        "the error of its multiples of one shard",
        ("load", "slaves", "multiple of", "model", "real", "error"),
        multiples,
    )


def compared(model: float, real: float, form: str) -> tuple[str, str, str]:
    """Return the cells for `model`, for `real`, and for the model's error."""
    return f"{model:{form}}", f"{real:{form}}", f"{model / real - 1:+.0%}"

"""The options of `scripts/bench growth`, and the runs that follow from them."""

import math
from collections.abc import Callable, Sequence
from itertools import product
from typing import Any, Final

import click

from benchmarks.baseline import archive_of
from benchmarks.growth import tables
from benchmarks.growth.running import Run, least_factor, measure, run_once
from benchmarks.growth.setting import (
    FREE_PACE_MS,
    ONE_SHARD,
    Setting,
    Shape,
    Style,
    on_distant_hosts,
    shape_of_cores,
    shape_of_slaves,
)
from benchmarks.options import commit_option, count_option
from benchmarks.ordinary.loads import LOADS
from benchmarks.results import Results, benchmark, console
from cluster.commands.loadtest.options import Decorator
from cluster.configuration.cluster_file import GATEWAY_PROCESSES_MAX
from cluster.local.sizing.choice import SLAVES_MAX
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.limits import OSAKA_BLOCK_GAS_MAX

BASE_BUSY_MIN: Final = 0.85
"""One shard is only a fair base if one of its processes uses at least this share of a core."""
CHECK_ERROR_MAX: Final = 0.25
"""One shard's rate in slowed time may differ by this share from its true one."""
DEFAULT_SLAVES: Final = 4


def _repeatable(name: str, kind: Any, text: str, *default: object) -> Decorator:
    values = f"{name.removeprefix('--')}_values"
    words = f"{text} Can be repeated."
    return click.option(name, values, multiple=True, type=kind, default=default, help=words)


@benchmark("growth")
@_repeatable("--load", click.Choice(list(LOADS)), "A load.", "coin-spread")
@_repeatable("--style", click.Choice([*map(str, Style)]), "How it arrives.", "batches")
@_repeatable(
    "--slaves",
    click.IntRange(1, SLAVES_MAX),
    f"A cluster with a core for each process; by default, {DEFAULT_SLAVES}. With 1, only the base runs.",
)
@_repeatable(
    "--cores", click.IntRange(1, 96), "The cluster that the launcher chooses for so many cores."
)
@click.option(
    "--gateways",
    type=click.IntRange(1, GATEWAY_PROCESSES_MAX),
    help="Gateway processes of each cluster of --slaves.",
    show_default="half of the slaves",
)
@click.option(
    "--replicas", type=click.Choice(["1", "3", "5"]), default="1", help="Replicas; they need etcd."
)
@count_option("--followers", 0, "equally large clusters that follow the producer", 0, 4)
@click.option(
    "--round-trip-ms",
    type=click.IntRange(0, 500),
    help="Divide the slaves among three hosts that are so far apart, with three replicas. This needs root and ip.",
)
@count_option("--seconds", 4, "seconds that are counted; from 30 on, each sixth has a row")
@click.option(
    "--slowdown",
    type=click.IntRange(1, 100),
    help="Slow time so many times; 1 is true time.",
    show_default="as this machine needs",
)
@click.option(
    "--backlog",
    type=click.IntRange(1, 10**6),
    help="Transactions that wait for a block, or wallets.",
    show_default="enough to keep the slaves busy",
)
@click.option(
    "--default-chain",
    is_flag=True,
    help="Give the clusters the pace and the gas limit of new-genesis. One shard then gets a row with those, too.",
)
@click.option("--anvil", is_flag=True, help="Also run anvil and one shard in true time.")
@commit_option
@click.option("--baseline", help="Also run the node of this commit, in turn with the other.")
@click.option(
    "--repeat-base",
    is_flag=True,
    help="Run one shard again after a load's clusters, and compare with its faster run.",
)
@click.option("--no-check", is_flag=True, help="Don't compare slowed time with true time.")
def growth(results: Results, anvil: bool, no_check: bool, **options: Any) -> None:
    """Keep real clusters busy, and compare what they commit with one shard that nothing holds back.

    One account deploys a dapp by transactions. The loads from pay on are best cases, whose contracts the genesis file
    places. A rate counts once it has settled.

    If this machine lacks a core for each process, time is slowed: each process gets 1/N of a core, and its clocks run
    N times slower. One shard then also runs in true time, as a check. The machine should do nothing else. npm
    installs the compiler, Uniswap and anvil when they are first needed.
    """
    shapes, runs = _shapes(options), _Runs(results)
    commits = [options["commit"], *filter(None, [options["baseline"]])]
    for commit in filter(None, commits):
        archive_of(commit)  # a mistake shouldn't show only after minutes
    rows: list[tables.Row] = []
    true_rows: list[tuple[Run, Run]] = []
    for name, style in product(options["load_values"], map(Style, options["style_values"])):
        usual = Setting(name, style, factor=options["slowdown"], seconds=options["seconds"])
        own: list[tables.Row] = []
        for shape, commit in product(shapes, commits):
            own += runs.compare(_settings(usual._replace(commit=commit), shape, options))
        rows += runs.with_faster_bases(own) if options["repeat_base"] else own
        if anvil:
            true_rows += runs.beside_anvil(_base(usual._replace(commit=commits[0]), options))
    tables.show_growth(results, rows)
    tables.show_beside_anvil(results, true_rows)
    if rows and not no_check:
        runs.check_slowed_time(rows[0].base)


def _shapes(options: dict[str, Any]) -> list[Shape]:
    """Return the clusters that the options ask for. Raises click's UsageError."""
    sizes = options["slaves_values"] or (() if options["cores_values"] else (DEFAULT_SLAVES,))
    shapes = [shape_of_slaves(slaves, options["gateways"]) for slaves in sizes]
    shapes += map(shape_of_cores, options["cores_values"])
    more = {"replicas": int(options["replicas"]), "followers": options["followers"]}
    if options["cores_values"] and options["slowdown"] == 1:
        raise click.UsageError("--cores needs slowed time, so --slowdown must be at least 2.")
    if any(shape.slaves < more["replicas"] for shape in shapes):
        raise click.UsageError("--replicas needs at least as many slaves.")
    if (round_trip_ms := options["round_trip_ms"]) is None:
        return [shape._replace(**more) for shape in shapes]
    if options["followers"] or options["cores_values"] or options["gateways"]:
        raise click.UsageError(
            "--round-trip-ms doesn't go with --followers, --cores or --gateways."
        )
    return [on_distant_hosts(shape, round_trip_ms) for shape in shapes]


def _base(usual: Setting, options: dict[str, Any]) -> Setting:
    """Return one shard with the load of `usual`. Nothing is spread there, and neither gas nor pace holds it back."""
    return usual._replace(
        name=usual.load.whole or usual.name,
        min_epoch_ms=FREE_PACE_MS,
        gas_limit=OSAKA_BLOCK_GAS_MAX,
        backlog=options["backlog"] if options["slaves_values"] == (1,) else None,
    )


def _settings(usual: Setting, shape: Shape, options: dict[str, Any]) -> tuple[Setting, Setting]:
    """Return the base, and the run that is compared with it. On a machine with few cores, both share those."""
    base = _base(usual, options)
    own = usual._replace(shape=shape, backlog=options["backlog"])
    if options["default_chain"]:
        own = own._replace(min_epoch_ms=None, gas_limit=None)
    elif shape == ONE_SHARD:
        own = base
    if shape.cores and shape.cores < ONE_SHARD.processes:
        base = base._replace(shape=ONE_SHARD._replace(cores=shape.cores))
    if own.shape != ONE_SHARD:  # a long run's base would age, and so flatter it
        base = base._replace(seconds=min(base.seconds, Setting._field_defaults["seconds"]))
    return base, own


class _Runs:
    """Carries out each setting once. One that fails is noted as a flaw, and the others go on."""

    def __init__(self, results: Results) -> None:
        self._results: Final = results
        self._done: Final[dict[Setting, Run | None]] = {}
        self._saved: Final = results.saved.setdefault("runs", [])

    def compare(self, settings: Sequence[Setting]) -> list[tables.Row]:
        """Return the rows of a base and of the run that is compared with it, unless they were returned before."""
        new = [setting for setting in dict.fromkeys(settings) if setting not in self._done]
        if (base := self._cached_run(settings[0])) is None:
            return []
        if settings[0] in new:
            self._check_is_busy(base)
        return [tables.Row(run, base) for setting in new if (run := self._cached_run(setting))]

    def _check_is_busy(self, base: Run) -> None:
        """Note a miss if `base` had time to spare, because that would raise all multiples."""
        cores = base.setting.shape.cores or math.inf
        if (busy := max(base.counted.busiest, base.counted.cores / cores)) < BASE_BUSY_MIN:
            self._results.misses.append(
                f"{tables.describe(base.setting)} is no fair base: no process used more than "
                f"{busy:.0%} of a core. The backlog is too small, or the largest blocks are full"
            )

    def with_faster_bases(self, rows: list[tables.Row]) -> list[tables.Row]:
        """Run the bases of `rows` again, and return the rows with the faster run of each base.

        A base that meets a slow spell of the machine would raise all multiples of its load.
        """
        for base in [row.base for row in rows if row.run is row.base]:
            again = self._new_run(base.setting, measure)
            if again and again.counted.per_s > base.counted.per_s:
                self._check_is_busy(again)
                rows = [
                    tables.Row(*[again if run is base else run for run in row]) for row in rows
                ]
        return rows

    def beside_anvil(self, base: Setting) -> list[tuple[Run, Run]]:
        """Return one shard and anvil in true time, unless either has failed."""
        ours, theirs = (
            self._cached_run(base._replace(factor=1, is_anvil=is_anvil), may_share_cores=True)
            for is_anvil in (False, True)
        )
        return [(ours, theirs)] if ours and theirs else []

    def check_slowed_time(self, base: Run) -> None:
        """If any run was slowed, compare one shard in slowed time with the same in true time.

        Batches need the fewest true cores beside the node's.
        """
        factors = [run.setting.factor or 1 for run in self._done.values() if run]
        if max(factors) == 1:
            return
        setting = Setting(base.setting.name, Style.BATCHES, commit=base.setting.commit)
        slowdown = None if least_factor(setting) > 1 else min({*factors} - {1})
        slowed = self._cached_run(setting._replace(factor=slowdown))
        true = self._cached_run(setting._replace(factor=1), may_share_cores=True)
        if slowed and true:
            error = tables.show_check(self._results, slowed, true)
            if abs(error) > CHECK_ERROR_MAX:
                self._results.flaws.append(f"slowed time is off by {error:+.0%} on this machine")

    def _cached_run(self, setting: Setting, *, may_share_cores: bool = False) -> Run | None:
        if setting not in self._done:
            self._done[setting] = self._new_run(setting, run_once if may_share_cores else measure)
        return self._done[setting]

    def _new_run(self, setting: Setting, run_with: Callable[[Setting], Run]) -> Run | None:
        try:
            run = run_with(setting)
        except (Rejected, Unavailable) as error:
            self._results.flaws.append(f"{tables.describe(setting)}: {error}")
            console.print(f"{tables.describe(setting)}: failed", style="dim")
            return None
        self._saved.append(run)
        console.print(tables.progress_line(run), style="dim", markup=False, soft_wrap=True)
        return run

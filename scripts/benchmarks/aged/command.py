"""`scripts/bench aged` compares a long chain with one of a tenth of its blocks, and lists what grows."""

from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Final

import click

from benchmarks.aged.building import BLOCKS_MIN, AgedChain, aged_chain
from benchmarks.aged.measuring import Measured, Timing, measure
from benchmarks.local_cluster import scratch_folder
from benchmarks.options import count_option
from benchmarks.results import Results, benchmark, console
from cluster.command_line.options import UserPath

SHORTER_BY: Final = 10
GROWTH_FACTOR: Final = 2
GROWTH_MS: Final = 2
"""Something grows if its CPU time rises by that factor, and by at least this much. Less is within the noise."""

_CHAINS: Final = ("short", "long")


@benchmark("aged")
@count_option("--blocks", 1_000_000, "blocks of the long chain", SHORTER_BY * BLOCKS_MIN)
@click.option(
    "--keep",
    type=UserPath(),
    envvar="QUARKPARSEC_AGED",
    show_envvar=True,
    help="Keep the chains in this folder, and use those that are there. "
    "Each has an ordinary data directory, BLOCKS/data.",
)
@click.option("--page/--no-page", default=True, help="Whether to time the page, in Chromium.")
def aged(results: Results, blocks: int, keep: Path | None, page: bool) -> None:
    """Time every read method, the start and the page on a long chain and on a tenth of it."""
    with scratch_folder() as scratch:
        chains = [aged_chain(keep or scratch, length) for length in (blocks // SHORTER_BY, blocks)]
        short, long = (measure(chain, with_page=page) for chain in chains)
    results.saved.update(short=short, long=long)
    _show_chains(results, chains, (short, long))
    before, after = short.reads | short.others, long.reads | long.others
    for title, names in {
        "every read": long.reads,
        "searches of the whole chain": long.searches,
        "the start and the page": long.others,
    }.items():
        _show(results, title, names, before, after)
    grown = [name for name in after if grows(before[name], after[name])]
    _show(results, f"what grows: {len(grown)} of {len(after)}", grown, before, after)
    for name, timing in (before | after).items():
        if refusal := timing.refusal or before[name].refusal:
            console.print(f"{name} is refused: {refusal}", style="yellow", markup=False)


def grows(short: Timing, long: Timing) -> bool:
    """Return whether a request costs clearly more on the long chain, or is refused there."""
    least_ms = max(GROWTH_FACTOR * short.cpu_ms, short.cpu_ms + GROWTH_MS)
    return long.refusal is not None or long.cpu_ms >= least_ms


def _show_chains(
    results: Results, chains: Iterable[AgedChain], measured: Iterable[Measured]
) -> None:
    results.show_columns(
        "the chains",
        dict(zip(_CHAINS, zip(chains, measured, strict=True), strict=True)),
        {
            "blocks": lambda run: run[0].blocks,
            "transactions": lambda run: run[0].transactions,
            "logs": lambda run: run[0].logs,
            "building it, CPU s": lambda run: run[0].build_cpu_s,
            "disk, MB": lambda run: run[1].disk_bytes / 10**6,
            "the index's rows in that, MB": lambda run: f"{run[1].index_bytes / 10**6:,.1f}",
            "a start until the index is built, s": lambda run: run[1].indexing.wall_ms / 1_000,
            "the same, CPU s": lambda run: run[1].indexing.cpu_ms / 1_000,
        },
    )


def _show(
    results: Results,
    title: str,
    names: Iterable[str],
    short: Mapping[str, Timing],
    long: Mapping[str, Timing],
) -> None:
    headings = [f"{chain}: {what}" for chain in _CHAINS for what in ("results", "ms", "CPU ms")]
    rows = [(name, *_cells(short[name]), *_cells(long[name])) for name in names]
    results.show(title, ("", *headings), rows)


def _cells(timing: Timing) -> tuple[str, str, str]:
    if timing.refusal:
        return "refused", "", ""
    wall, cpu = (f"{ms:,.{1 if ms < 10 else 0}f}" for ms in (timing.wall_ms, timing.cpu_ms))
    return "" if timing.results is None else f"{timing.results:,}", wall, cpu

"""Runs benchmarks in turn, each in a process of its own, and writes their tables into the manual."""

import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import click
import orjson

from benchmarks.local_cluster import scratch_folder, stop
from benchmarks.report.chart import draw
from benchmarks.report.contents import PART_NAMES, SOURCES, Source, command_of
from benchmarks.report.derived import (
    BREAK_EVEN_PART,
    GROWTH_PARTS,
    SUMMARY_PART,
    break_even_module,
    disk_table,
    headlines,
    multiples,
    noted_parts,
    summary_parts,
)
from benchmarks.report.manual import (
    BREAK_EVEN,
    CHART,
    HARDWARE,
    PAGE,
    README,
    SUMMARY,
    markdown,
    require_parts,
    with_parts,
)
from benchmarks.report.stamp import require_committed, short_hash, stamped
from benchmarks.results import Figures, console
from cluster import ROOT
from quarkparsec.errors import Rejected

BENCH: Final = ROOT / "scripts" / "bench"
TIMEOUT_S: Final = 4 * 3_600
"""The time that a benchmark may take. It is enough for that of aging at under a thousand transfers a second."""


@click.command(epilog=f"The benchmarks are {', '.join(SOURCES)}.")
@click.argument("names", nargs=-1, type=click.Choice(list(SOURCES)), metavar="[BENCHMARK]...")
@click.option("--commit", help="Let the runs of growth and aging measure the node of this commit.")
def report(names: tuple[str, ...], commit: str | None) -> None:
    """Run benchmarks in turn, by default all, and write their figures into the manual.

    The machine should do nothing else, and the code must be committed, because every table names its commit. It
    changes docs/reference/figures.md after each benchmark, and with it docs/performance.md, the README, the page on
    hardware, and the number of cores that new-genesis advises.
    One that fails or isn't run keeps its figures.
    """
    require_committed(ROOT)
    chosen = {name: SOURCES[name] for name in names or SOURCES}
    write_report(ROOT, chosen, commit and short_hash(ROOT, commit))


def write_report(root: Path, sources: Mapping[str, Source], commit: str | None = None) -> None:
    """Run the benchmarks, and write the manual under `root` after each. Raises Rejected in the end if any failed."""
    # A page without the right marks should fail now, not after minutes.
    require_parts((root / PAGE).read_text(), PART_NAMES)
    require_parts((root / SUMMARY).read_text(), {SUMMARY_PART, BREAK_EVEN_PART})
    for path in (README, HARDWARE):
        require_parts((root / path).read_text(), {""})
    failures, began = [], time.monotonic()
    for number, (name, source) in enumerate(sources.items(), 1):
        command = command_of(name, source, commit)
        step = f"{number} of {len(sources)}, after {time.monotonic() - began:.0f} s"
        console.print(f"\n{step}: scripts/bench {command}", style="bold", soft_wrap=True)
        with scratch_folder() as folder:
            try:
                write_manual(root, command, source, run(command, folder))
                if source.parts.keys() & GROWTH_PARTS:
                    draw(multiples((root / PAGE).read_text()), root / CHART)
            except Rejected as error:
                failures.append(f"`scripts/bench {command}` keeps its old figures: {error}")
    console.print(f"\nEnded after {time.monotonic() - began:.0f} s.")
    if failures:
        raise Rejected("\n".join(failures))


def run(command: str, folder: Path) -> list[Figures]:
    """Run one benchmark in a folder. Raises Rejected unless its figures are sound; they may miss a goal."""
    path = folder / "results.json"
    process = subprocess.Popen(
        [sys.executable, BENCH, *command.split(), "--json", path], cwd=folder
    )
    try:
        status = process.wait(TIMEOUT_S)
    except subprocess.TimeoutExpired:
        raise Rejected(f"it took more than {TIMEOUT_S} s") from None
    finally:
        stop(process)
    saved: dict[str, Any] = orjson.loads(path.read_bytes()) if path.exists() else {}
    if not saved.get("sound"):
        raise Rejected(f"it failed with status {status}")
    return [Figures(**table) for table in saved["tables"]]


def write_manual(root: Path, command: str, source: Source, tables: Sequence[Figures]) -> None:
    """Write one benchmark's parts of the page, and what follows from them. Raises Rejected if a part has no table."""
    parts = {}
    for name, part in source.parts.items():
        chosen = [
            markdown(table, part.without)
            for table in tables
            if table.title.startswith(part.titles)
        ]
        if not chosen:
            raise Rejected(f"it has no table for the part {name!r}")
        parts[name] = stamped(command, "\n".join([*chosen, ""]))
    write_page(root, with_parts((root / PAGE).read_text(), parts))


def write_page(root: Path, page: str) -> None:
    """Write `page` under `root`, with everything that is derived from its figures."""
    texts = {
        PAGE: with_parts(page, noted_parts(page)),
        SUMMARY: with_parts((root / SUMMARY).read_text(), summary_parts(page)),
        README: with_parts((root / README).read_text(), {"": headlines(page)}),
        HARDWARE: with_parts((root / HARDWARE).read_text(), {"": disk_table(page)}),
        BREAK_EVEN: break_even_module(page),
    }
    for path, text in texts.items():
        (root / path).write_text(text)

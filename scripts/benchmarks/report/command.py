"""Runs benchmarks in turn, each in a process of its own, and writes their tables into the manual.

The README's figures and the comparison with other nodes are read from the new page, so they can't differ from it.
"""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import click
import orjson

from benchmarks.local_cluster import scratch_folder, stop
from benchmarks.report.contents import FURTHER, MAIN, PART_NAMES, SOURCES, Source
from benchmarks.report.manual import (
    PAGE,
    PICTURES,
    README,
    batched_writes,
    markdown,
    parts_of,
    require_parts,
    rows_of,
    with_parts,
)
from benchmarks.report.standings import PICTURE, draw
from benchmarks.results import Figures, console, describe_machine
from benchmarks.rounds import merged, without_range
from cluster import ROOT
from quarkparsec.errors import Rejected
from quarkparsec.versions import RELEASE

BENCH: Final = ROOT / "scripts" / "bench"
TIMEOUT_S: Final = 3_600
"""The time that one run of a benchmark may take."""
RESULTS: Final = Path("bench-results")
"""Where benchmarks draw, from their working directory."""


@click.command(
    epilog=f"Without names, it runs {', '.join(MAIN)}. The others are {', '.join(FURTHER)}."
)
@click.argument("names", nargs=-1, type=click.Choice(list(SOURCES)), metavar="[BENCHMARK]...")
def report(names: tuple[str, ...]) -> None:
    """Run benchmarks in turn, and write their figures and charts into the manual.

    Without names, this takes about half an hour on two cores, and the machine should do nothing else. It changes
    docs/performance.md, its pictures and the README. A benchmark that fails or isn't run keeps its figures.
    """
    write_report(ROOT, {name: SOURCES[name] for name in names or MAIN})


def write_report(root: Path, sources: Mapping[str, Source]) -> None:
    """Run the benchmarks, and write the manual under `root` after each. Raises Rejected in the end if any failed."""
    # A page without the right marks should fail now, not after minutes.
    require_parts((root / PAGE).read_text(), PART_NAMES)
    require_parts((root / README).read_text(), {""})
    failures, began = [], time.monotonic()
    for number, (name, source) in enumerate(sources.items(), 1):
        command = f"{name} {source.options}".strip()
        step = f"{number} of {len(sources)}, after {time.monotonic() - began:.0f} s"
        console.print(f"\n{step}: scripts/bench {command}", style="bold", soft_wrap=True)
        with scratch_folder() as folder:
            try:
                runs = [run(command, folder) for _ in range(source.runs)]
                write_manual(root, command, source, runs, folder)
            except Rejected as error:
                failures.append(f"`scripts/bench {command}` keeps its old figures: {error}")
    console.print(f"\nEnded after {time.monotonic() - began:.0f} s.")
    if failures:
        raise Rejected("\n".join(failures))


def run(command: str, folder: Path) -> list[Figures]:
    """Run one benchmark in a folder. Raises Rejected unless its figures are sound; they may miss a goal."""
    path = folder / "results.json"
    path.unlink(missing_ok=True)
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
    return [Figures(**each) for each in saved["tables"]]


def write_manual(
    root: Path, command: str, source: Source, runs: Sequence[Sequence[Figures]], folder: Path
) -> None:
    """Write one benchmark's parts of the page, and what depends on them. `folder` is where it ran."""
    tables = [merged(same) for same in zip(*runs, strict=True)]
    parts = {}
    for name, part in source.parts.items():
        chosen = [
            markdown(each, part.without) for each in tables if each.title.startswith(part.titles)
        ]
        parts[name] = "\n".join([_method(command, len(runs)), *chosen, ""])
    page = with_parts((root / PAGE).read_text(), parts)
    readme = with_parts((root / README).read_text(), {"": headlines(page)})
    draw(page, root / PICTURE)
    if source.picture:
        drawn, shown = source.picture
        shutil.copyfile(folder / RESULTS / drawn, root / PICTURES / shown)
    (root / PAGE).write_text(page)
    (root / README).write_text(readme)


def _method(command: str, runs: int) -> str:
    """How, when and where the figures were measured."""
    machine = describe_machine()
    day = machine.pop("date").partition("T")[0]
    repeated = f", in {runs} runs" if runs > 1 else ""
    return (
        f"```sh\nscripts/bench {command}\n```\n\n"
        f"Release {RELEASE} on {day}{repeated}: {', '.join(machine.values())}.\n"
    )


def headlines(page: str) -> str:
    """The README's figures, from the page."""
    rates = [(load, row["QuarkParsec/s"]) for load, row in batched_writes(page).items()]
    (idle,) = (row for row in rows_of(page, "latency") if row["load"] == "none")
    median_ms = without_range(idle["receipt after p50 / p99, ms"]).partition(" /")[0]
    rows = [*rates, ("time to a receipt on an idle cluster", f"{median_ms} ms")]
    cores = re.findall(r"\d+ cores", parts_of(page)["throughput"])[-1]
    return markdown(Figures("", (f"with 4 shards on {cores}", "measured"), rows))

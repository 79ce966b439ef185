"""What every benchmark does with its results: it prints tables, saves JSON if asked to, and sets the exit status."""

import os
import platform
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import UTC, datetime
from functools import wraps
from pathlib import Path
from typing import Any, Final, NamedTuple

import click
import orjson
from rich.console import Console

from benchmarks.options import json_option
from benchmarks.tables import format_table
from cluster.commands.loadtest.report import Latency, LoadReport
from cluster.runtime import exit_status

console: Final = Console(highlight=False)


class Figures(NamedTuple):
    """A table with names in its first column, and figures in the others."""

    title: str
    headings: Sequence[str]
    rows: Sequence[Sequence[str]]


class Results:
    """A benchmark's results so far."""

    def __init__(self) -> None:
        self.saved: Final[dict[str, Any]] = {}
        """The results for the JSON file. A named tuple becomes an object, unless it has a method `as_json`."""
        self.tables: Final[list[Figures]] = []
        self.flaws: Final[list[str]] = []
        """The errors that make the figures invalid."""
        self.misses: Final[list[str]] = []
        """The goals that valid figures have missed."""

    def show(self, title: str, headings: Sequence[str], rows: Iterable[Sequence[object]]) -> None:
        """Print a table. Numbers are rounded to whole ones."""
        cells = [
            [cell if isinstance(cell, str) else f"{cell:,.0f}" for cell in row] for row in rows
        ]
        self.tables.append(Figures(title, headings, cells))
        console.print(f"\n{title}", style="bold", markup=False)
        console.print(format_table(headings, cells, console.width), markup=False, soft_wrap=True)

    def show_columns[Run](
        self,
        title: str,
        runs: Mapping[str, Run],
        rows: Mapping[str, Callable[[Run], str | float]],
    ) -> None:
        """Print a table with a column for each run."""
        self.show(
            title, ("", *runs), [(name, *map(cell, runs.values())) for name, cell in rows.items()]
        )

    def check(self, name: str, report: LoadReport) -> LoadReport:
        """Note a flaw unless all of a load has succeeded."""
        if not report.is_flawless:
            self.flaws.append(describe_flaws(name, report))
        return report


def benchmark(name: str) -> Callable[[Callable[..., None]], click.Command]:
    """Make a command of a function that takes `results` and its options. It exits with 1 after a flaw or a miss."""

    def decorate(measure: Callable[..., None]) -> click.Command:
        @wraps(measure)
        def run(json_path: Path | None, **options: Any) -> None:
            if json_path and (json_path.is_dir() or not json_path.parent.is_dir()):
                raise click.BadParameter(
                    "it must name a file in a folder that exists", param_hint="--json"
                )
            results, machine = Results(), describe_machine()
            console.print(", ".join(machine.values()), style="dim", soft_wrap=True)
            is_sound = False
            try:
                measure(results, **options)
                is_sound = not results.flaws
            finally:
                if json_path and results.saved:
                    more = {"tables": results.tables, "sound": is_sound}
                    _save(json_path, {"machine": machine, **results.saved, **more})
            if complaints := results.flaws + results.misses:
                console.print("\n".join(complaints), style="red", markup=False)
                sys.exit(exit_status.FAILED)

        return click.command(name)(json_option(run))

    return decorate


def _save(path: Path, saved: Mapping[str, Any]) -> None:
    def plain(record: Any) -> Any:
        return record.as_json() if hasattr(record, "as_json") else record._asdict()

    options = orjson.OPT_INDENT_2 | orjson.OPT_NON_STR_KEYS | orjson.OPT_PASSTHROUGH_DATACLASS
    path.write_bytes(orjson.dumps(saved, plain, options) + b"\n")


def describe_flaws(name: str, report: LoadReport) -> str:
    """Return a message that counts a load's failures, and quotes the node's errors."""
    lost = report.transactions - report.committed
    errors = "".join(f"; {count:,} × {words}" for words, count in report.errors.items())
    return f"{name}: {lost:,} not committed, {report.failed:,} failed, {report.wrong_nonces:,} wrong nonces{errors}"


def percentiles(latency: Latency | None) -> str:
    """Return the cell for a heading "p50 / p99, ms"."""
    if latency is None:
        return ""
    digits = 1 if latency.p50_ms < 10 else 0
    return f"{latency.p50_ms:,.{digits}f} / {latency.p99_ms:,.{digits}f}"


def describe_machine() -> dict[str, str]:
    """Return the date, and the facts about this machine."""
    path = Path("/proc/cpuinfo")
    lines = path.read_text().splitlines() if path.exists() else []
    names = [line.partition(":")[2].strip() for line in lines if line.startswith("model name")]
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    return {
        "date": datetime.now(UTC).isoformat(timespec="seconds"),
        "cpu": f"{names[0] if names else platform.machine()}, {os.cpu_count()} cores",
        "memory": f"{memory / 2**30:.0f} GiB of memory",
        "python": f"Python {platform.python_version()}",
        "system": f"{platform.system()} {platform.release()}",
    }

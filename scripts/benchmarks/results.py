"""What all benchmarks do with their results: name the machine, and save a file if asked to."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

import orjson
from rich.console import Console
from rich.table import Table

from benchmarks.engine.comparison import describe_machine


def print_machine(console: Console) -> None:
    """Print one line with the date and the machine."""
    console.print(", ".join(describe_machine().values()), style="dim", soft_wrap=True)


def figures(title: str, headings: Sequence[str], rows: Iterable[Sequence[str]]) -> Table:
    """A table with names in its first column, and figures in the others."""
    table = Table(headings[0], title=title, title_justify="left", title_style="bold")
    for heading in headings[1:]:
        table.add_column(heading, justify="right")
    for row in rows:
        table.add_row(*row)
    return table


def save(path: Path | None, results: dict[str, Any]) -> None:
    """Write the results and the machine to `path`, if there is one."""
    if path is not None:
        everything = {"machine": describe_machine(), **results}
        path.write_bytes(orjson.dumps(everything, option=orjson.OPT_INDENT_2) + b"\n")

"""Shows how far the stages of a long check have come."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeElapsedColumn

from quarkparsec.audit.auditor import Track


@contextmanager
def progress_bars() -> Iterator[Track]:
    """A bar for each stage, if standard error is a terminal. They vanish at the end."""
    columns = (
        TextColumn("{task.description}"),
        BarColumn(),
        MofNCompleteColumn(),
        TimeElapsedColumn(),
    )
    console = Console(stderr=True)
    is_hidden = not console.is_terminal
    with Progress(*columns, console=console, transient=True, disable=is_hidden) as progress:
        yield lambda stage, steps: progress.track(steps, description=stage)

"""Progress bars for long work: in a command itself, or in the processes that a launcher has started.

Such a process writes a line to standard output for each report, and its launcher shows the bar. What contracts print
takes the same way.
"""

from __future__ import annotations

import contextlib
import os
import re
import sys
import time
from collections.abc import Callable, Collection, Iterator
from contextlib import closing, contextmanager
from typing import TYPE_CHECKING, Final, NamedTuple

from quarkparsec.primitives.progress import Step, Track, untracked

if TYPE_CHECKING:  # rich loads slowly, and masters, slaves and gateways draw nothing
    from rich.console import Console

PROGRESS_REPORT_MS: Final = 100
"""How often long work reports how far it is: as often as a bar is drawn."""

REPORT_VARIABLE: Final = "QUARKPARSEC_REPORT_PROGRESS"
"""Set for a process whose launcher reads its reports."""

_LINE: Final = re.compile("\x1e([0-9]+) ([0-9]+) (.+)\n")
"""A line that reports progress. It begins with ASCII's record separator, unlike the reason for an exit."""

PRINTED: Final = "\x1f"
"""ASCII's unit separator begins a line that a contract has printed."""


class StageProgress(NamedTuple):
    """How far a stage has come."""

    stage: str
    done: int
    total: int

    def line(self) -> str:
        """The report as a process sends it to its launcher."""
        return f"\x1e{self.done} {self.total} {self.stage}\n"


def parse_progress(line: str) -> StageProgress | None:
    """The report in a line of a process, if it is one."""
    found = _LINE.fullmatch(line)
    return StageProgress(found[3], int(found[1]), int(found[2])) if found else None


class Bars:
    """A bar for each stage that is running, if the console is a terminal. It vanishes when its stage ends."""

    def __init__(self, console: Console) -> None:
        from rich import progress

        self._progress: Final = progress.Progress(
            progress.TextColumn("{task.description}", markup=False),
            progress.BarColumn(),
            progress.MofNCompleteColumn(),
            progress.TimeElapsedColumn(),
            progress.TimeRemainingColumn(),
            console=console,
            transient=True,
            redirect_stdout=False,
        )
        self._rows: Final[dict[str, progress.TaskID]] = {}

    def show(self, progress: StageProgress) -> None:
        """Add a stage's bar, move it, or remove it if the stage is done."""
        stage, done, total = progress
        if done >= total:
            self.remove(stage)
        elif stage in self._rows:
            self._progress.update(self._rows[stage], completed=done, total=total)
        elif self._progress.console.is_interactive:
            self._rows[stage] = self._progress.add_task(stage, completed=done, total=total)
            self._progress.start()

    def remove(self, stage: str) -> None:
        """Remove a stage's bar, if it has one."""
        if stage in self._rows:
            if len(self._rows) == 1:
                self._progress.stop()
            self._progress.remove_task(self._rows.pop(stage))

    def close(self) -> None:
        """Remove all bars."""
        for stage in list(self._rows):
            self.remove(stage)


@contextmanager
def progress_bars() -> Iterator[Track]:
    """Show the stages of a command on standard error, if that is a terminal."""
    from rich.console import Console

    with closing(Bars(Console(stderr=True))) as bars:
        yield _reporting(bars.show)


def progress_to_launcher() -> Track:
    """Report the stages of this process to its launcher, if it has one."""
    return _reporting(_send) if os.environ.pop(REPORT_VARIABLE, None) else untracked


def print_at_launcher(text: str) -> None:
    """Show what a contract has printed. Without a launcher, it goes to standard output all the same."""
    _write("".join(f"{PRINTED}{line}\n" for line in text.split("\n")))


def _send(progress: StageProgress) -> None:
    _write(progress.line())


def _write(lines: str) -> None:
    with contextlib.suppress(OSError):  # the launcher has ended
        os.write(sys.stdout.fileno(), lines.encode())


def _reporting(report: Callable[[StageProgress], None]) -> Track:
    def track(stage: str, steps: Collection[Step], /) -> Iterator[Step]:
        total, due_s = len(steps), 0.0
        for done, step in enumerate(steps):
            if (now_s := time.monotonic()) >= due_s:
                report(StageProgress(stage, done, total))
                due_s = now_s + PROGRESS_REPORT_MS / 1000
            yield step
        report(StageProgress(stage, total, total))

    return track

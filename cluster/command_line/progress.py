"""Progress bars for long work: in a command itself, or in the processes that a launcher has started.

Such a process writes a line to standard output for each report, and its launcher shows the bar. The console output
of contracts reaches the launcher in the same way.
"""

from __future__ import (
    annotations,  # or `inspect.signature` would fail on the names that only mypy imports
)

import contextlib
import os
import re
import sys
import time
from collections.abc import Callable, Collection, Iterator
from contextlib import closing, contextmanager
from typing import TYPE_CHECKING, Final, NamedTuple

from quarkparsec.primitives.progress import Track, untracked

if TYPE_CHECKING:  # rich loads slowly, and masters, slaves and gateways draw nothing
    from rich.console import Console

PROGRESS_REPORT_MS: Final = 100
"""The interval between progress reports, which is that at which a bar is redrawn."""

REPORT_VARIABLE: Final = "QUARKPARSEC_REPORT_PROGRESS"
"""The environment variable that a launcher sets for a process whose progress reports it reads."""

_LINE: Final = re.compile("\x1e([0-9]+) ([0-9]+) (.+)\n")
"""A line that reports progress. It begins with ASCII's record separator, unlike the reason for an exit."""

PRINTED: Final = "\x1f"
"""The prefix of a line that a contract has printed: ASCII's unit separator."""

STOP_NOTICE: Final = "\x1d"
"""The prefix of a line that a process has for the operator while it stops: ASCII's group separator."""


class StageProgress(NamedTuple):
    """The progress of one stage of long work: `done` of `total` steps."""

    stage: str
    done: int
    total: int

    def line(self) -> str:
        """Encode this report as the line that a process writes to its launcher."""
        return f"\x1e{self.done} {self.total} {self.stage}\n"


def parse_progress(line: str) -> StageProgress | None:
    """Decode the progress report in a process's output `line`; None if the line is something else."""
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
        yield _throttled_track(bars.show)


def progress_to_launcher() -> Track:
    """Return a `Track` that reports progress to this process's launcher, or does nothing if there is none."""
    if not os.environ.pop(REPORT_VARIABLE, None):
        return untracked
    return _throttled_track(lambda progress: _write(progress.line()))


def print_at_launcher(text: str) -> None:
    """Send `text`, which a contract has printed, to the launcher. Without one, it still goes to standard output."""
    _write("".join(f"{PRINTED}{line}\n" for line in text.split("\n")))


def say_while_stopping(line: str) -> None:
    """Send `line` to the launcher, which no longer shows this process's log, and which then waits longer for it."""
    _write(f"{STOP_NOTICE}{line}\n")


def _write(lines: str) -> None:
    with contextlib.suppress(OSError):  # the launcher has ended
        os.write(sys.stdout.fileno(), lines.encode())


def _throttled_track(report: Callable[[StageProgress], None]) -> Track:
    """Return a `Track` that calls `report` at most every `PROGRESS_REPORT_MS`, and at the end of each stage."""

    def track[Step](stage: str, steps: Collection[Step], /) -> Iterator[Step]:
        total, due_s = len(steps), 0.0
        for done, step in enumerate(steps):
            if (now_s := time.monotonic()) >= due_s:
                report(StageProgress(stage, done, total))
                due_s = now_s + PROGRESS_REPORT_MS / 1000
            yield step
        report(StageProgress(stage, total, total))

    return track

"""Progress of the processes that a launcher starts: bars on a terminal, and otherwise a line now and then."""

import math
import time
from typing import Final

from rich.console import Console

from cluster.command_line.progress import Bars, StageProgress

PROGRESS_LINE_MS: Final = 5_000
"""How often a launcher without a terminal prints a line about the progress of a start."""


class StartProgress:
    """Shows the processes' progress reports, and tracks when any of them last made real progress."""

    def __init__(self, console: Console) -> None:
        self.advanced_s = -math.inf
        """When a process last exceeded its best progress so far, by the monotonic clock. A process that fails and
        repeats its work doesn't advance this."""
        self._console: Final = console
        self._bars: Final = Bars(console)
        self._furthest: Final[dict[str, dict[str, int]]] = {}
        """The furthest that each process has got, by process and stage."""
        self._line_due_s = time.monotonic() + PROGRESS_LINE_MS / 1000

    def take(self, process: str, progress: StageProgress) -> None:
        """Show a `progress` report of `process`."""
        stage, now_s = f"{process}: {progress.stage}", time.monotonic()
        furthest = self._furthest.setdefault(process, {})
        if progress.done > furthest.get(stage, -1):
            furthest[stage], self.advanced_s = progress.done, now_s
        self._bars.show(progress._replace(stage=stage))
        if not self._console.is_interactive and now_s >= self._line_due_s:
            self._line_due_s = now_s + PROGRESS_LINE_MS / 1000
            line = f"{stage}, {progress.done:,} of {progress.total:,}"
            self._console.print(line, markup=False, highlight=False)

    def end(self, process: str) -> None:
        """Remove the bars of `process`, which has exited."""
        for stage in self._furthest.get(process, ()):
            self._bars.remove(stage)

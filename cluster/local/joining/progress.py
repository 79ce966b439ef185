"""How far a follower is with catching up: a bar with an estimate in a terminal, and a line now and then elsewhere."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from contextlib import closing
from typing import Final

from rich.console import Console

from cluster.command_line.progress import Bars, StageProgress

LINE_INTERVAL_S: Final = 10.0
POLL_S: Final = 0.25


class SyncProgress:
    """The progress of one stage of catching up."""

    def __init__(self, console: Console, stage: str) -> None:
        self._console: Final = console
        self._stage: Final = stage
        self._bars: Final = Bars(console)
        self._last: tuple[float, int] | None = None
        """When the last line was due, and how much was done then."""

    def show(self, done: int, total: int) -> None:
        """Show that `done` of `total` steps are done."""
        self._bars.show(StageProgress(self._stage, done, total))
        now_s = time.monotonic()
        then_s, before = self._last = self._last or (now_s, done)
        if done < total and now_s >= then_s + LINE_INTERVAL_S and not self._console.is_interactive:
            left = (
                f", about {_duration((total - done) * (now_s - then_s) / (done - before))} left"
                if done > before
                else ""
            )
            self._console.print(f"{self._stage}: {done:,} of {total:,}{left}", highlight=False)
            self._last = now_s, done

    def close(self) -> None:
        """Remove the bar."""
        self._bars.close()


async def until_synced(
    console: Console, read: Callable[[], Awaitable[tuple[int, int] | None]]
) -> None:
    """Show a follower's progress until it has caught up. `read` returns its head and its source's head, or None once
    it has."""
    with closing(SyncProgress(console, "importing blocks")) as progress:
        while (heads := await read()) is not None:
            progress.show(*heads)
            await asyncio.sleep(POLL_S)


def _duration(seconds: float) -> str:
    if seconds >= 2 * 3_600:
        return f"{seconds / 3_600:.0f} h"
    return f"{seconds / 60:.0f} min" if seconds >= 120 else f"{seconds:.0f} s"

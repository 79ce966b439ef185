"""A start times out only once it makes no progress. Without a terminal, it prints a line now and then."""

import io
from collections.abc import Iterable
from typing import Any

import pytest
from rich.console import Console

from cluster.command_line.progress import StageProgress
from cluster.local.console import start_progress
from cluster.local.console.start_progress import PROGRESS_LINE_MS, StartProgress
from cluster.local.supervisor import readiness
from cluster.local.supervisor.readiness import Readiness
from quarkparsec.errors import Unavailable
from tests.cluster.steady_loop import run_steadily

TIMEOUT_S = 2.5


class SlowMaster:
    """A clock, and a master that never answers. Each look at it takes a second, and brings its next report."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, reports: Iterable[int]) -> None:
        self.now_s = 0
        self.said = io.StringIO()
        self._reports = iter(reports)
        monkeypatch.setattr(readiness, "time", self)
        monkeypatch.setattr(readiness, "_POLL_S", 0)
        monkeypatch.setattr(start_progress, "time", self)
        self._progress = StartProgress(Console(file=self.said, force_terminal=False))

    def monotonic(self) -> float:
        return self.now_s

    async def call(self, method: str, *params: Any) -> Any:
        self.now_s += 1
        if (done := next(self._reports, None)) is not None:
            self._progress.take("master-0", StageProgress("reading", done, 1_000))
        raise Unavailable("not yet")

    def wait(self) -> str:
        waiting = Readiness(self, self)  # type: ignore[arg-type]
        return run_steadily(waiting.wait(TIMEOUT_S, lambda: self._progress.advanced_s))


@pytest.mark.parametrize(
    ("reports", "given_up_s"),
    [([], 3), (range(20), 23), ([0, 1] * 10, 5)],
    ids=["silent", "steady", "repeating"],
)
def test_the_timeout_counts_from_the_last_progress(
    monkeypatch: pytest.MonkeyPatch, reports: Iterable[int], given_up_s: int
) -> None:
    master = SlowMaster(monkeypatch, reports)
    assert master.wait() == "the master is not responding"
    assert master.now_s == given_up_s


def test_a_log_gets_a_plain_line_every_few_seconds(monkeypatch: pytest.MonkeyPatch) -> None:
    pause_s = PROGRESS_LINE_MS // 1000
    master = SlowMaster(monkeypatch, range(1, 2 * pause_s + 2))
    master.wait()
    assert master.said.getvalue().splitlines() == [
        f"master-0: reading, {done} of 1,000" for done in (pause_s, 2 * pause_s)
    ]

"""The watchdog restarts children that end, reports why they ended, and stops them all at the end."""

import asyncio
import io
import os
import sys
import threading
import time
from itertools import chain, repeat
from pathlib import Path

import pytest
from rich.console import Console

from cluster.disk import faults
from cluster.local.directory.layout import DataDirectory
from cluster.local.supervisor import watchdog
from cluster.local.supervisor.watchdog import Child, Watchdog
from cluster.runtime.logs import LogOptions
from quarkparsec.errors import DiskFault
from quarkparsec.primitives import restarts
from tests.cluster.alive import is_alive
from tests.patience import PATIENCE_S


class Stage(Watchdog):
    """A watchdog whose children run one line of Python instead of a cluster's processes."""

    def _command(self, child: Child) -> list[str]:
        return [sys.executable, "-S", "-c", child.arguments[-1]]


@pytest.fixture
def directory(tmp_path: Path) -> DataDirectory:
    """An empty data directory."""
    made = DataDirectory(tmp_path)
    made.logs.mkdir()
    made.run.mkdir()
    return made


def stage(directory: DataDirectory, *children: Child) -> tuple[Stage, io.StringIO]:
    said = io.StringIO()
    return Stage(Console(file=said, width=300), directory, list(children), LogOptions()), said


async def written(path: Path) -> str:
    """Wait until a file has a complete line, and return its contents."""
    async with asyncio.timeout(PATIENCE_S):
        while not (path.exists() and path.read_text().endswith("\n")):  # noqa: ASYNC110, ASYNC240
            await asyncio.sleep(0.01)
    return path.read_text()  # noqa: ASYNC240


def endings(
    directory: DataDirectory, code: str, count: int, containing: str = "", repair=()
) -> list[str]:
    """The messages after a child with this code has ended `count` times."""

    async def scene() -> str:
        one, said = stage(directory, Child("mayfly", (code,), repair=repair))
        async with one:
            async with asyncio.timeout(PATIENCE_S):
                while said.getvalue().count("Restarting it") < count:  # noqa: ASYNC110 - a console tells nobody
                    await asyncio.sleep(0.01)
        return said.getvalue()

    return [line for line in asyncio.run(scene()).splitlines() if containing in line][:count]


DISK_FAULTS = {
    "full": ("shortage", "the disk is nearly full", ""),
    "read-only": ("probe", DiskFault("the disk refuses writes"), None),
    "hanging": ("probe", TimeoutError("its disk hangs"), None),
}
"""The check that finds a fault, and its outcome with the fault and without."""


@pytest.mark.parametrize("fault", DISK_FAULTS)
def test_only_crashes_on_a_sound_disk_lead_to_a_repair(directory, monkeypatch, fault):
    monkeypatch.setattr(restarts, "RESTART_DELAY_MS_MIN", 1)
    monkeypatch.setattr(restarts, "RESTART_DELAY_MS_MAX", 1)
    monkeypatch.setattr(restarts, "CRASH_LOOP_LIFE_MS", PATIENCE_S * 1000)
    check, failing, sound = DISK_FAULTS[fault]
    outcomes = chain([sound] * 2, [failing] * 4, repeat(sound))

    def next_outcome(_folder):
        if isinstance(outcome := next(outcomes), OSError):
            raise outcome
        return outcome

    monkeypatch.setattr(faults, "shortage", lambda _: "")
    monkeypatch.setattr(faults, "probe", lambda _: None)
    monkeypatch.setattr(faults, check, next_outcome)
    repair = ("print('repairing'); raise SystemExit(1)",)
    lines = endings(directory, "raise SystemExit(1)", 11, "Restarting it", repair)
    assert [number for number, line in enumerate(lines) if "repairing" in line] == [2 + 4 + 3]


def test_a_failing_child_is_restarted_with_growing_delays_and_its_reason(
    directory: DataDirectory, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(restarts, "RESTART_DELAY_MS_MIN", 10)
    monkeypatch.setattr(restarts, "RESTART_DELAY_MS_MAX", 40)
    lines = endings(directory, "print('the moon is full'); raise SystemExit(1)", 5)
    assert all(line.startswith("mayfly exited: the moon is full. Restarting") for line in lines)
    assert all("mayfly.log" in line for line in lines)
    delays = [int(line.split(" in ")[1].split(" ms")[0]) for line in lines]
    assert delays == [10, 20, 40, 40, 40]


def test_a_killed_child_is_always_restarted_at_once(
    directory: DataDirectory,
) -> None:
    lines = endings(directory, "import os; os.kill(os.getpid(), 9)", 4)
    assert all(line.startswith("mayfly was killed") for line in lines)
    assert all(line.endswith("Restarting it") for line in lines)


def test_a_child_that_cannot_be_started_is_tried_again(
    directory: DataDirectory, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(restarts, "RESTART_DELAY_MS_MIN", 10)
    monkeypatch.setattr(sys, "executable", f"{__file__}/python")
    lines = endings(directory, "", 2)
    assert all("part of this path is a file" in line for line in lines)


def test_a_child_whose_log_cannot_be_opened_logs_to_the_console(directory, capfd):
    directory.logs.rmdir()
    directory.logs.write_text("in the way")
    (line,) = endings(directory, "raise SystemExit('it has run')", 1)
    assert "mayfly.log can't be opened: Not a directory" in line
    assert "it has run" in capfd.readouterr().err


def test_closing_the_watchdog_stops_every_child(directory: DataDirectory) -> None:
    sleeper = (
        "import time, os, sys; print(os.getpid(), file=sys.stderr, flush=True); time.sleep(60)"
    )

    async def scene() -> list[int]:
        one, _ = stage(directory, Child("one", (sleeper,)), Child("two", (sleeper,)))
        async with one:
            pids = [int(await written(directory.logs / f"{name}.log")) for name in ("one", "two")]
            assert pids == [
                int(await written(directory.run / f"{name}.pid")) for name in ("one", "two")
            ]
            assert all(is_alive(pid) for pid in pids)
        return pids

    assert not any(is_alive(pid) for pid in asyncio.run(scene()))


def test_a_child_has_its_own_process_group_in_the_launchers_session(
    directory: DataDirectory,
) -> None:
    says = (
        "import time, os, sys; "
        "print(os.getsid(0), os.getpgid(0), os.getpid(), file=sys.stderr, flush=True); time.sleep(60)"
    )

    async def scene() -> list[int]:
        one, _ = stage(directory, Child("one", (says,)))
        async with one:
            return list(map(int, (await written(directory.logs / "one.log")).split()))

    session, group, pid = asyncio.run(scene())
    assert session == os.getsid(0)
    assert group == pid != os.getpgid(0)


def test_a_child_that_ignores_the_signal_is_killed(
    directory: DataDirectory, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(watchdog, "STOP_TIMEOUT_MS", 200)
    deaf = (
        "import signal, time, os, sys; signal.signal(signal.SIGTERM, signal.SIG_IGN); "
        "print(os.getpid(), file=sys.stderr, flush=True); time.sleep(3600)"
    )

    async def scene() -> int:
        one, _ = stage(directory, Child("deaf", (deaf,)))
        async with one:
            return int(await written(directory.logs / "deaf.log"))

    started = time.monotonic()
    assert not is_alive(asyncio.run(scene()))
    assert time.monotonic() - started < PATIENCE_S


@pytest.mark.parametrize(("first", "second"), [("gateway", "slave"), ("etcd", "etcd")])
def test_a_slave_stops_only_after_the_gateway_and_an_etcd_member_after_the_one_before(
    directory: DataDirectory, first: str, second: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(watchdog, "ETCD_STOP_MS", PATIENCE_S * 1000)

    def child(name: str, kind: str, drain_s: float) -> Child:
        code = (
            "import signal, sys, time; signal.pthread_sigmask(signal.SIG_BLOCK, [15]); "
            "print(file=sys.stderr, flush=True); signal.sigwait([15]); "
            f"time.sleep({drain_s}); print(time.monotonic(), file=sys.stderr)"
        )
        return Child(name, (kind, code))

    logs = [directory.logs / f"{name}.log" for name in ("first", "second")]
    children = [child("first", first, 0.2), child("second", second, 0)]
    if first != second:  # their kinds decide, not their places
        children.reverse()

    async def scene() -> None:
        async with stage(directory, *children)[0]:
            await asyncio.gather(*map(written, logs))

    asyncio.run(scene())
    assert float(logs[0].read_text()) < float(logs[1].read_text())


def test_an_etcd_member_that_hangs_is_awaited_but_does_not_hold_up_the_next(
    directory: DataDirectory, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(watchdog, "ETCD_STOP_MS", 10)
    monkeypatch.setattr(watchdog, "STOP_TIMEOUT_MS", PATIENCE_S * 1000)
    logs = [directory.logs / f"{name}.log" for name in ("first", "second")]
    until_stopped = (
        "import signal, sys, time; signal.pthread_sigmask(signal.SIG_BLOCK, [15]); "
        "print(file=sys.stderr, flush=True); signal.sigwait([15])\n"
    )
    hang = (
        f"while 'ends' not in open({str(logs[1])!r}).read(): time.sleep(0.01)\ntime.sleep(0.1)\n"
    )
    end = "print('ends', file=sys.stderr)"
    first = Child("first", ("etcd", until_stopped + hang + end))

    async def scene() -> None:
        async with stage(directory, first, Child("second", ("etcd", until_stopped + end)))[0]:
            await asyncio.gather(*map(written, logs))

    asyncio.run(scene())
    assert [each.read_text().split() for each in logs] == [["ends"], ["ends"]]


def test_a_child_that_crashes_is_reported_with_its_own_exception(directory: DataDirectory) -> None:
    once = directory.path / "once"
    code = f"import os\nif os.path.exists({str(once)!r}): raise SystemExit(1)\nos.mkdir({str(once)!r})\n"
    code += "try: 1 / 0\nfinally: raise AttributeError('undefined symbol\\nmore')"
    said = endings(directory, code, 2, containing="Restarting it")
    assert said[0].startswith(
        "mayfly exited with status 1: AttributeError: undefined symbol. Rest"
    )
    assert said[1].startswith("mayfly exited with status 1. Rest")


def test_a_child_is_restarted_while_its_pid_file_hangs(directory, monkeypatch):
    thaw, writes = threading.Event(), []
    monkeypatch.setattr("cluster.local.supervisor.watchdog.STALL_MS", 50)
    monkeypatch.setattr(
        "cluster.local.supervisor.watchdog._write_pid",
        lambda *_: writes.append(thaw.wait(PATIENCE_S)),
    )
    try:
        assert len(endings(directory, "", 2, "Restarting it")) == 2
        assert not writes
    finally:
        thaw.set()

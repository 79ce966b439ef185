"""Removes what a benchmark has made, also if the benchmark is killed.

All of its temporary files go into one folder, which its processes inherit as TMPDIR. A further process, in a session
of its own, waits for the benchmark's end. Then it kills the processes that have this TMPDIR, and deletes the folder,
and the network namespaces that are named after it.
"""

import contextlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

DYING_S = 0.05


@contextlib.contextmanager
def cleaned_up() -> Iterator[None]:
    """Give this process and all that it starts a temporary folder, and leave nothing of them behind."""
    folder = tempfile.mkdtemp(prefix="qp-bench-")
    command = [sys.executable, "-I", __file__, folder]
    # If another benchmark has started this one, its janitor must not kill ours.
    environment = {name: value for name, value in os.environ.items() if name != "TMPDIR"}
    with subprocess.Popen(command, stdin=subprocess.PIPE, env=environment, start_new_session=True):
        os.environ["TMPDIR"] = tempfile.tempdir = folder
        yield


def treat_kill_as_ctrl_c() -> None:
    """Let SIGTERM interrupt this process like Ctrl-C, so that it stops its clusters.

    SIGTERM can't raise KeyboardInterrupt itself, because uvloop drops an exception that comes while a connection is
    being read. For SIGINT, asyncio cancels the main task instead, but only if that signal has Python's handler.
    """
    signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell's background jobs ignore it
    signal.signal(signal.SIGTERM, lambda *_: signal.raise_signal(signal.SIGINT))


def namespace_prefix() -> str:
    """Return how the names of this process's network namespaces must begin."""
    return f"{Path(tempfile.gettempdir()).name}-"


def _clean_up(folder: Path) -> None:
    while pids := list(_users_of(folder)):  # some may just be starting others
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        time.sleep(DYING_S)
    for space in Path("/run/netns").glob(f"{folder.name}-*"):
        subprocess.run(["ip", "netns", "del", space.name], check=False)
    shutil.rmtree(folder, ignore_errors=True)


def _users_of(folder: Path) -> Iterator[int]:
    """Yield the processes that were started with `folder` as their TMPDIR. The benchmark itself wasn't."""
    mark = b"TMPDIR=" + os.fsencode(folder)
    for environment in Path("/proc").glob("[0-9]*/environ"):
        with contextlib.suppress(OSError):  # it has ended, or is another user's
            if mark in environment.read_bytes().split(b"\0"):
                yield int(environment.parent.name)


if __name__ == "__main__":
    sys.stdin.read()
    _clean_up(Path(sys.argv[1]))

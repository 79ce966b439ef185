"""Pauses a process, and waits until that has taken effect.

SIGSTOP only asks. Until one thread has been given a core and has taken the signal, the others run on: a launcher
that seems paused may still collect a killed child, or start a new one.
"""

import os
import signal
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from tests.patience import wait_for


def pause(pid: int) -> None:
    """Send SIGSTOP, and return when no thread of the process runs any more."""
    os.kill(pid, signal.SIGSTOP)
    wait_for(lambda: thread_states(pid) <= set("TtZX"), f"process {pid} doesn't stop", 0.001)


@contextmanager
def paused(pid: int) -> Iterator[None]:
    """Keep a process paused for the length of a block."""
    try:
        pause(pid)
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def thread_states(pid: int) -> set[str]:
    """The states of a process's threads, in the letters of `ps`: T and t are stopped, Z and X have ended."""
    states = set()
    for thread in Path(f"/proc/{pid}/task").iterdir():
        with suppress(FileNotFoundError, ProcessLookupError):  # the thread has just ended
            states.add((thread / "stat").read_text().rpartition(")")[2].split()[0])
    return states

"""How a launcher describes the end of a process."""

import signal

import pytest

from cluster.runtime.exit_status import ProcessExit


@pytest.mark.parametrize(
    ("status", "reason", "is_own_fault", "words"),
    [
        (0, "", False, "was stopped"),
        (1, "the disk is full", True, "exited: the disk is full"),
        (1, "", True, "exited with status 1"),
        (-signal.SIGKILL, "", False, "was killed"),
        (-signal.SIGTERM, "", False, "was stopped by signal 15"),
        (-signal.SIGSEGV, "", True, "crashed with signal 11"),
        (-signal.SIGRTMAX, "", False, "was stopped by signal 64"),
    ],
)
def test_an_exit_status_is_explained(
    status: int, reason: str, is_own_fault: bool, words: str
) -> None:
    ended = ProcessExit(status, reason)
    assert ended.is_own_fault is is_own_fault
    assert ended.describe().startswith(words)

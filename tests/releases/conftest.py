"""A stored chain names the ports of its processes, so only one worker at a time may run these tests."""

import fcntl
import signal
import tempfile
from pathlib import Path

import pytest

from tests.releases.last_release import COMMITS, EARLIER, LAST, OLD, check_out


@pytest.fixture(scope="module", autouse=True)
def stored_ports():
    with (Path(tempfile.gettempdir()) / "quarkparsec-releases.lock").open("a") as lock:
        # Stop the timer of pytest-timeout: the other workers' tests may take longer than one test may.
        left_s, _ = signal.setitimer(signal.ITIMER_REAL, 0)
        fcntl.flock(lock, fcntl.LOCK_EX)
        signal.setitimer(signal.ITIMER_REAL, left_s)
        yield


@pytest.fixture(scope="session")
def old_code(tmp_path_factory):
    return check_out(tmp_path_factory.mktemp("old"), COMMITS[OLD])


@pytest.fixture(scope="session")
def last_code(tmp_path_factory):
    return check_out(tmp_path_factory.mktemp("last"), COMMITS[LAST])


@pytest.fixture(scope="session")
def earlier_code(tmp_path_factory):
    return check_out(tmp_path_factory.mktemp("earlier"), COMMITS[EARLIER])

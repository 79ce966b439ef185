"""A stored chain names the ports of its processes, so only one worker at a time may run these tests."""

import fcntl
import tempfile
from pathlib import Path

import pytest


@pytest.fixture(scope="module", autouse=True)
def stored_ports():
    with (Path(tempfile.gettempdir()) / "quarkparsec-releases.lock").open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield

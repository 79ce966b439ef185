"""A process can only have a data directory to itself while no other uses it. The error names the other process."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from cluster.disk import data_lock
from cluster.disk.data_lock import DataLock, running_slaves, slave_lock
from quarkparsec.errors import Rejected

USER = """
import sys
from pathlib import Path
from cluster.disk.data_lock import DataLock
DataLock(Path(sys.argv[1])).share()
print("in use", flush=True)
sys.stdin.read()
"""


@pytest.fixture(autouse=True)
def impatience(monkeypatch: pytest.MonkeyPatch) -> None:
    """Don't wait for other processes to end."""
    monkeypatch.setattr(data_lock, "LOCK_RELEASE_MS", 0)


def test_several_processes_can_share(tmp_path: Path) -> None:
    with DataLock(tmp_path) as one, DataLock(tmp_path) as another:
        one.share()
        another.share()


def test_an_exclusive_lock_excludes_others_until_it_is_shared(tmp_path: Path) -> None:
    with DataLock(tmp_path) as one, DataLock(tmp_path) as another:
        one.take_exclusive()
        with pytest.raises(Rejected, match=f"in use .*process {os.getpid()}"):
            another.share()
        one.share()
        another.share()


def test_a_running_process_prevents_an_exclusive_lock(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    command = [sys.executable, "-c", USER, str(tmp_path)]
    with (
        subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as user,
        DataLock(tmp_path) as lock,
    ):
        assert user.stdout is not None
        user.stdout.readline()
        with pytest.raises(Rejected, match=f"process {user.pid}.*kill {user.pid}"):
            lock.take_exclusive()
        monkeypatch.setattr(data_lock, "LOCK_RELEASE_MS", 20_000)
        user.kill()
        lock.take_exclusive()


def test_a_separately_started_slave_does_not_lock_the_directory_but_is_found(
    tmp_path: Path,
) -> None:
    with DataLock(tmp_path, slave_lock("slave-2")) as slave, DataLock(tmp_path) as start:
        slave.share()
        start.take_exclusive()
        assert running_slaves(tmp_path, ["slave-0", "slave-2"]) == {"slave-2"}
    assert running_slaves(tmp_path, ["slave-0", "slave-2"]) == set()

"""Compactions have a lower priority than work on blocks."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from cluster.disk.leveldb import NICENESS

PROBE = """
import os, sys
from pathlib import Path
from cluster.disk.leveldb import LevelDBStore
store = LevelDBStore(Path(sys.argv[1]))
store.write({b"key": bytes(1000)}, sync=True)
store.flush()
threads = sorted(map(int, os.listdir("/proc/self/task")), key=lambda thread: thread != os.getpid())
print(*[os.getpriority(os.PRIO_PROCESS, thread) for thread in threads])
"""


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has priorities for threads")
def test_only_the_compacting_thread_has_a_lower_priority(tmp_path: Path) -> None:
    command = [sys.executable, "-c", PROBE, str(tmp_path)]
    done = subprocess.run(command, capture_output=True, text=True, check=True)
    mine = os.getpriority(os.PRIO_PROCESS, 0)
    assert list(map(int, done.stdout.split())) == [mine, NICENESS]

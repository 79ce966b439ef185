"""The bytes and the synced writes of a process are counted."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from benchmarks.replication.command import count_syncs, traced, written_bytes

WRITER = """
import os, sys
for line in sys.stdin:
    with open(sys.argv[1], "ab") as file:
        file.write(bytes(10**6))
        file.flush()
        os.fsync(file.fileno())
    print(flush=True)
"""
SYNCS = 3


@pytest.mark.skipif(shutil.which("strace") is None, reason="needs strace")
def test_each_synced_write_counts_once(tmp_path: Path) -> None:
    command = [sys.executable, "-c", WRITER, str(tmp_path / "file")]
    with subprocess.Popen(
        command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as writer:
        assert writer.stdin is not None
        assert writer.stdout is not None
        before = written_bytes([writer.pid])
        with traced([writer.pid], tmp_path / "trace"):
            for _ in range(SYNCS):
                writer.stdin.write("\n")
                writer.stdin.flush()
                writer.stdout.readline()
        written = written_bytes([writer.pid]) - before
        writer.stdin.close()
    assert count_syncs(tmp_path / "trace") == SYNCS
    assert SYNCS * 10**6 <= written < 2 * SYNCS * 10**6  # the file system adds some of its own

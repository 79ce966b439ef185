"""A benchmark leaves no process and no file behind, however it ends, and touches nothing else."""

import os
import signal
import subprocess
import sys
import time

import psutil
import pytest

from cluster import ROOT

PROGRAM = """
import os, signal, subprocess, sys, tempfile
from benchmarks.janitor import cleaned_up

with cleaned_up():
    if sys.argv[1:] == ["nested"]:
        sys.exit(subprocess.call([sys.executable, *sys.orig_argv[1:-1]], process_group=0))
    tempfile.mkdtemp()
    child = subprocess.Popen(["sleep", "600"], start_new_session=True, stdout=subprocess.DEVNULL)
    os.kill(child.pid, signal.SIGSTOP)
    print(child.pid, flush=True)
    sys.stdin.read()
"""

KILLED_WHILE_READING = """
import asyncio, signal, socket, uvloop
from benchmarks.janitor import treat_kill_as_ctrl_c

class Reader(asyncio.Protocol):
    def data_received(self, data):
        signal.raise_signal(signal.SIGTERM)

async def read():
    near, far = socket.socketpair()
    await asyncio.get_running_loop().create_connection(Reader, sock=near)
    far.send(b"x")
    await asyncio.sleep(20)

signal.signal(signal.SIGINT, signal.SIG_IGN)
treat_kill_as_ctrl_c()
try:
    uvloop.run(read())
except KeyboardInterrupt:
    print("interrupted")
"""


def is_alive(process):
    try:
        return process.status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


@pytest.mark.processes
@pytest.mark.parametrize(
    ("is_killed", "how"), [(False, "alone"), (True, "alone"), (True, "nested")]
)
def test_a_paused_child_and_the_files_go_but_a_neighbour_stays(tmp_path, is_killed, how):
    environment = os.environ | {
        "TMPDIR": str(tmp_path),
        "PYTHONPATH": f"{ROOT}:{ROOT / 'scripts'}",
    }
    options = {"env": environment, "stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with (
        subprocess.Popen([sys.executable, "-c", "input()"], **options) as neighbour,
        subprocess.Popen(
            [sys.executable, "-c", PROGRAM, how], process_group=0, **options
        ) as bench,
    ):
        child = psutil.Process(int(bench.stdout.readline()))
        assert list(tmp_path.glob("*/*"))
        if is_killed:
            os.killpg(bench.pid, signal.SIGKILL)
        else:
            bench.stdin.close()
        bench.stdout.read()  # the janitors have the same output, so this waits for them, too
        assert list(tmp_path.iterdir()) == []
        deadline_s = time.monotonic() + 60
        while is_alive(child):
            assert time.monotonic() < deadline_s
        assert neighbour.poll() is None
        neighbour.kill()


@pytest.mark.processes
def test_a_kill_ends_a_benchmark_in_the_background_while_it_reads_an_answer():
    environment = os.environ | {"PYTHONPATH": f"{ROOT}:{ROOT / 'scripts'}"}
    said = subprocess.check_output([sys.executable, "-c", KILLED_WHILE_READING], env=environment)
    assert said == b"interrupted\n"

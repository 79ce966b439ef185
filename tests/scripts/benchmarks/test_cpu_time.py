"""The CPU time of a process includes that of the processes that it has started."""

import os
import subprocess
import sys

from benchmarks.cpu_time import cpu_times_s

BURNED_S = 0.1
ROUNDED_S = 2 / os.sysconf("SC_CLK_TCK")
"""Linux rounds the user and the kernel time of ended children down to ticks."""
BURN = f"import time\nwhile time.process_time() < {BURNED_S}: pass\nprint(flush=True)\ninput()"


def test_running_and_ended_children_count() -> None:
    with subprocess.Popen(
        [sys.executable, "-c", BURN], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as child:
        assert child.stdout is not None
        child.stdout.readline()
        own_s = sum(os.times()[:4])
        alive_s = cpu_times_s({"me": os.getpid()})["me"]
        child.communicate(b"\n")
    assert alive_s >= own_s + BURNED_S / 2
    assert cpu_times_s({"me": os.getpid()})["me"] >= alive_s - ROUNDED_S

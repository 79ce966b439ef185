"""A tied process ends together with its parent, however early the parent ends."""

import os
import signal
import subprocess
import sys
import time

import pytest

from tests.cluster.alive import is_alive

pytestmark = pytest.mark.slow

CHILD = """
import os, sys, time
from cluster.runtime.signals import end_with_parent
time.sleep(float(sys.argv[1]))
sys.platform = sys.argv[2]
end_with_parent()
print(os.getpid(), flush=True)
time.sleep(60)
"""

PARENT = """
import subprocess, sys, time
from cluster.runtime.signals import tied_environment
child = subprocess.Popen([sys.executable, "-c", *sys.argv[1:]], env=tied_environment())
print(child.pid, flush=True)
time.sleep(60)
"""


@pytest.mark.parametrize("system", [sys.platform, "another"])
@pytest.mark.parametrize("delay_s", ["0", "1.5"], ids=["while it works", "before it asks for it"])
def test_a_child_ends_when_its_parent_is_killed(delay_s: str, system: str) -> None:
    command = [sys.executable, "-c", PARENT, CHILD, delay_s, system]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as parent:
        assert parent.stdout is not None
        child = int(parent.stdout.readline())
        if delay_s == "0":
            assert int(parent.stdout.readline()) == child
        assert is_alive(child)
        os.kill(parent.pid, signal.SIGKILL)
        deadline = time.monotonic() + 20
        while is_alive(child):
            assert time.monotonic() < deadline, "it lives on"
            time.sleep(0.01)


def test_an_untied_process_survives_its_parent() -> None:
    command = [sys.executable, "-c", CHILD.replace("sleep(60)", "sleep(0)"), "0", sys.platform]
    assert subprocess.run(command, capture_output=True, check=True).stdout

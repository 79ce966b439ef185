import os
import signal
import subprocess
import sys

import psutil

from tests.patience import wait_for
from tests.pausing import paused, thread_states

PARENT = """
import os, sys, threading, time
for _ in sys.stdin:
    if not (child := os.fork()):
        time.sleep(600)
        os._exit(0)
    threading.Thread(target=os.waitpid, args=(child, 0)).start()
    print(child, flush=True)
"""
"""Collects each child in a thread, as asyncio does in the launcher."""


def test_a_paused_parent_does_not_collect_a_killed_child():
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen([sys.executable, "-c", PARENT], **pipes) as parent:
        for _ in range(20):
            print(file=parent.stdin, flush=True)
            child = psutil.Process(int(parent.stdout.readline()))
            with paused(parent.pid):
                states = thread_states(parent.pid)
                os.kill(child.pid, signal.SIGKILL)
                assert states == {"T"}
                wait_for(lambda c=child: c.status() == psutil.STATUS_ZOMBIE, "it lives", 0.001)
            wait_for(lambda c=child: not c.is_running(), "it isn't collected", 0.001)

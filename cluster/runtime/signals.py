"""Signals: how a process is asked to stop, and how it exits with its parent (the parent-death signal).

A process that is killed with `kill -9` cannot stop its children, which would keep its ports and databases. So each
child asks Linux to kill it when its parent ends, which works even while the child is stuck. Elsewhere, a thread
polls for that. A parent may also have ended already; the child notices this by the parent's process id, which it gets
as an argument or from the environment.
"""

import asyncio
import ctypes
import os
import signal
import sys
import threading
import time
from typing import Final

from quarkparsec.errors import Unavailable

_VARIABLE: Final = "QUARKPARSEC_PARENT"
_PR_SET_PDEATHSIG: Final = 1
"""From <linux/prctl.h>."""
_POLL_S: Final = 0.1


def tied_environment() -> dict[str, str]:
    """Return an environment that makes a child exit with this process, once the child calls `end_with_parent`."""
    return {**os.environ, _VARIABLE: str(os.getpid())}


def end_with_parent() -> None:
    """End this process with its parent, if the parent wants that. Raises Unavailable if it has already ended."""
    parent = os.environ.pop(_VARIABLE, None)  # it must not reach the children of this process
    if parent is not None:
        end_with(int(parent))


def end_with(parent: int) -> None:
    """End this process with `parent`, which started it. Raises Unavailable if the parent has already ended.

    Linux watches the thread that started this process, so that thread must live as long as the parent.
    """
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
    else:
        threading.Thread(target=_watch, args=(parent,), name="lifeline", daemon=True).start()
    if os.getppid() != parent:
        raise Unavailable("the parent process has exited")


def _watch(parent: int) -> None:
    while os.getppid() == parent:
        time.sleep(_POLL_S)
    os.kill(os.getpid(), signal.SIGKILL)


def stop_signal() -> asyncio.Event:
    """Return an event that SIGINT and SIGTERM set, on the running event loop."""
    stop = asyncio.Event()
    loop = asyncio.get_running_loop()
    for number in (signal.SIGINT, signal.SIGTERM):
        loop.add_signal_handler(number, stop.set)
    return stop

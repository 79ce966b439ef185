"""Runs work on databases in threads. LevelDB crashes the process if it is closed while another thread uses it."""

import asyncio
import threading
from collections.abc import Callable
from typing import Final

_PENDING: Final[set[threading.Event]] = set()
"""An event for each piece of work that is queued or running. Its thread sets it when the work has ended."""


async def run_in_thread[Result](work: Callable[[], Result]) -> Result:
    """Run `work` in a thread. A cancelled caller still waits for its end, and may then close the database."""
    ended = threading.Event()

    def run() -> Result:
        try:
            return work()
        finally:
            ended.set()

    done = asyncio.get_running_loop().run_in_executor(None, run)
    _PENDING.add(ended)
    done.add_done_callback(lambda _: _PENDING.discard(ended))
    try:
        return await asyncio.shield(done)
    finally:
        await asyncio.wait((done,))


def wait_for_threads() -> None:
    """Block until all work of `run_in_thread` has ended. This is for a shutdown, which doesn't await its tasks."""
    for ended in tuple(_PENDING):
        ended.wait()

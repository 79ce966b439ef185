"""A worker thread for jobs that would block a gateway's event loop.

A single transaction can emit 80,000 logs. Decoding its receipt takes half a second, and any client can request it
again and again.
"""

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from cluster.limits import LARGE_PIECES_MAX
from quarkparsec.errors import Unavailable


class WorkerThread:
    """Runs small jobs inline, and large ones in a single thread, one after another."""

    def __init__(self) -> None:
        self._thread: Final = ThreadPoolExecutor(1, "large-answers")
        self._waiting = 0

    async def run[Result](self, work: Callable[[], Result], *, is_large: bool) -> Result:
        """Run `work`, in the thread if it `is_large`, and return its result. Raises Unavailable if too many jobs are
        queued.
        """
        if not is_large:
            return work()
        if self._waiting >= LARGE_PIECES_MAX:
            raise Unavailable("too many large answers at once, try again in a moment")
        self._waiting += 1
        try:
            return await asyncio.get_running_loop().run_in_executor(self._thread, work)
        finally:
            self._waiting -= 1

    def close(self) -> None:
        """Stop the thread."""
        self._thread.shutdown(wait=False, cancel_futures=True)

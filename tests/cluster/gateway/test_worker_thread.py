"""Large work runs in a thread, one piece after another, and only a few pieces may wait."""

import asyncio
import threading

import pytest

from cluster.gateway.worker_thread import WorkerThread
from cluster.limits import LARGE_PIECES_MAX
from quarkparsec.errors import Unavailable
from tests.cluster.steady_loop import run_steadily


def test_small_work_runs_at_once_while_large_work_waits() -> None:
    async def scene() -> None:
        thread, may_end = WorkerThread(), threading.Event()
        large = [
            asyncio.create_task(thread.run(may_end.wait, is_large=True))
            for _ in range(LARGE_PIECES_MAX)
        ]
        await asyncio.sleep(0)
        assert await thread.run(threading.get_ident, is_large=False) == threading.get_ident()
        with pytest.raises(Unavailable, match="too many large answers"):
            await thread.run(may_end.wait, is_large=True)
        may_end.set()
        assert await asyncio.gather(*large) == [True] * LARGE_PIECES_MAX
        assert await thread.run(threading.get_ident, is_large=True) != threading.get_ident()
        thread.close()

    run_steadily(scene())

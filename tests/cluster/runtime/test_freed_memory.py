"""A process frees cycles that Python alone would keep, and returns memory that glibc alone would keep."""

import asyncio
import gc
import platform
import weakref

import psutil
import pytest

from cluster.runtime import freed_memory
from tests.patience import PATIENCE_S


class ClosedShard:
    def __init__(self):
        self.cycle = self


def test_an_old_cycle_is_freed_although_nothing_is_allocated(monkeypatch):
    monkeypatch.setattr(freed_memory, "COLLECTION_PAUSE_S", 0)

    async def scene():
        shard, freed = ClosedShard(), asyncio.Event()
        weakref.finalize(shard, freed.set)
        gc.collect()  # it is in the oldest generation now
        del shard
        assert not freed.is_set()
        collecting = asyncio.create_task(freed_memory.collect_regularly())
        await asyncio.wait_for(freed.wait(), PATIENCE_S)
        collecting.cancel()

    asyncio.run(scene())


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="only glibc keeps the gaps")
def test_gaps_in_the_heap_are_returned_without_a_collection(monkeypatch):
    monkeypatch.setattr(freed_memory, "TRIM_PAUSE_S", 0)
    size_bytes, count = 60_000, 1_000  # larger blocks would be mapped one by one

    async def scene():
        blocks = [b"x" * size_bytes for _ in range(count)]
        goal_bytes = psutil.Process().memory_info().rss - size_bytes * count // 2
        blocks = blocks[::-10]  # these keep the heap from shrinking at its end
        assert psutil.Process().memory_info().rss > goal_bytes
        trimming = asyncio.create_task(freed_memory.trim_regularly())
        async with asyncio.timeout(PATIENCE_S):
            while psutil.Process().memory_info().rss > goal_bytes:  # noqa: ASYNC110 - no event tells it
                await asyncio.sleep(0.01)
        trimming.cancel()

    asyncio.run(scene())

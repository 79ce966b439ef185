"""A process frees cycles that Python alone would keep."""

import asyncio
import gc
import weakref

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

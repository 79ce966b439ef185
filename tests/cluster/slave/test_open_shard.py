"""A shard's database stays open for as long as a thread uses it."""

import asyncio
import threading

import pytest

from tests.cluster.slave.pool_scene import played

pytestmark = pytest.mark.slow


@played()
async def test_a_slave_that_stops_waits_for_the_threads_that_read_its_databases(scene):
    shard, closed = scene.shard(), threading.Event()
    close = shard.store.close
    scene.patch.setattr(shard.store, "close", lambda: (closed.set(), close()))
    reading = asyncio.create_task(shard.in_thread(lambda: closed.wait(1)))
    await asyncio.sleep(0)
    scene.stop()
    assert not await reading, "the database was closed under a thread"
    assert closed.is_set()

"""All copies of a slave share one rate."""

import asyncio

from cluster.slave import shard_copy
from cluster.slave.shard_copy import CopyLimiter


def test_bytes_wait_for_all_earlier_ones_and_an_idle_time_earns_nothing(monkeypatch):
    clock_s, waits_s = [100.0], []

    async def sleep(seconds):
        waits_s.append(seconds)

    monkeypatch.setattr(shard_copy, "monotonic", lambda: clock_s[0])
    monkeypatch.setattr(shard_copy.asyncio, "sleep", sleep)
    limiter = CopyLimiter()
    limiter.mb_per_s = 4
    for idle_s in (0, 0, 0, 60, 0):
        clock_s[0] += idle_s
        asyncio.run(limiter.pay_for(2 * 2**20))
    assert waits_s == [0, 0.5, 1, 0, 0.5]

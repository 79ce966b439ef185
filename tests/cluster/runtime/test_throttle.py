"""Heavy requests take turns, and leave a share of the time to blocks."""

import asyncio
from types import SimpleNamespace

import pytest

from cluster.runtime import throttle as module
from cluster.runtime.throttle import Throttle
from quarkparsec.errors import Unavailable
from tests.cluster.steady_loop import run_steadily


@pytest.mark.parametrize(
    ("wall_s", "cpu_s", "rest_s"),
    [(0.25, 0.1, 0.5), (5, 5, 10), (5, 8, 10), (60, 0.1, 2)],
    ids=["short work", "long work", "other threads worked too", "the process stood still"],
)
def test_the_next_request_waits_for_a_multiple_of_the_real_work(
    monkeypatch, wall_s, cpu_s, rest_s
):
    async def sleep(seconds):
        clock.wall_s += max(0, seconds)

    async def waited_s():
        throttle = Throttle(1, 2, "busy")
        async with throttle.turn():
            clock.wall_s, clock.cpu_s = wall_s, cpu_s
        async with throttle.turn():
            return clock.wall_s - wall_s

    clock = SimpleNamespace(wall_s=0, cpu_s=0)
    monkeypatch.setattr(module, "monotonic", lambda: clock.wall_s)
    monkeypatch.setattr(module, "process_time", lambda: clock.cpu_s)
    monkeypatch.setattr(module.asyncio, "sleep", sleep)
    assert run_steadily(waited_s()) == rest_s


def test_a_full_queue_refuses_requests_until_one_leaves_it():
    async def request(name):
        async with throttle.turn():
            steps.append(name)
            await may_end.wait()
            steps.append(name)

    async def scene():
        first, second = (asyncio.create_task(request(name)) for name in "ab")
        await asyncio.sleep(0)
        with pytest.raises(Unavailable, match="shard 3 is busy, try again"):
            await request("c")
        second.cancel()
        await asyncio.wait([second])
        asyncio.get_running_loop().call_later(0.001, may_end.set)
        await asyncio.gather(first, request("d"))

    throttle, may_end, steps = Throttle(2, 0, "shard 3 is busy"), asyncio.Event(), []
    run_steadily(scene())
    assert "".join(steps) == "aadd"

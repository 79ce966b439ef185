"""Long work shares the event loop with everything else."""

import asyncio
from itertools import count

import pytest

from cluster.limits import REQUEST_TIMEOUT_MS
from cluster.slave.searching import time_slices
from cluster.slave.searching.time_slices import TimeSlices
from tests.cluster.steady_loop import run_steadily


@pytest.fixture(autouse=True)
def _each_step_fills_a_slice(monkeypatch):
    monkeypatch.setattr(time_slices, "SLICE_S", -1)


def work(name, steps, done):
    for _ in range(steps):
        done.append(name)
        yield
    return name


def test_short_work_does_not_wait_for_long_work_to_end():
    async def both():
        slices = TimeSlices()
        return await asyncio.gather(slices.run(work("L", 5, done)), slices.run(work("s", 2, done)))

    done = []
    assert run_steadily(both()) == ["L", "s"]
    assert "".join(done) == "LsLsLLL"


def test_work_that_is_cancelled_is_closed_and_lets_other_work_go_on():
    def endless():
        try:
            yield from (None for _ in count())
        finally:
            done.append("closed")

    async def cancel():
        slices = TimeSlices()
        task = asyncio.create_task(slices.run(endless()))
        await slices.run(work("a", 2, done))
        task.cancel()
        await asyncio.wait((task,))
        await slices.run(work("b", 1, done))

    done = []
    run_steadily(cancel())
    assert done == ["a", "a", "closed", "b"]


def test_a_search_does_not_time_out_because_the_process_was_paused_in_a_slice(monkeypatch):
    def paused():
        clock_s[0] += 7
        yield

    async def sleep(seconds):
        clock_s[0] += max(0, seconds)

    async def wait_s():
        slices = TimeSlices()
        await slices.run(paused())
        await slices.run(work("search", 3, []))
        return clock_s[0] - 7

    clock_s = [0]
    monkeypatch.setattr(time_slices, "monotonic", lambda: clock_s[0])
    monkeypatch.setattr(time_slices.asyncio, "sleep", sleep)
    assert 0 < run_steadily(wait_s()) < REQUEST_TIMEOUT_MS / 1_000 / 2

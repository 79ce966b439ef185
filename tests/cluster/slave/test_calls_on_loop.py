"""Small calls get only the time that a slave can spare."""

from __future__ import annotations

import asyncio

import pytest

from cluster.slave import calls as calls_module
from cluster.slave.calls import FETCHES_MAX, LoopCalls
from quarkparsec.shard.calls.small_calls import SmallCalls
from quarkparsec.wire.queries import Nothing, QueryRequest
from tests.cluster.sandboxed import CHAIN, SEVEN, creation, fresh_store, no_other_shard
from tests.cluster.steady_loop import run_steadily

CALL_S = 0.002


@pytest.mark.parametrize(
    ("idle_s", "busy_s", "answered"),
    [
        (CALL_S, 0, range(100, 101)),
        (0, 0, range(3, 4)),
        (0, 1, range(3, 4)),
        (CALL_S / 2, 1, range(50, 54)),
    ],
)
def test_calls_take_no_longer_than_the_slave_has_been_idle(
    idle_s, busy_s, answered, monkeypatch
) -> None:
    clock = {"wall": 0.0, "cpu": 0.0}

    def wait_for_the_disk(*_) -> Nothing:
        clock["wall"] += CALL_S
        return Nothing()

    monkeypatch.setattr(calls_module, "monotonic", lambda: clock["wall"])
    monkeypatch.setattr(calls_module, "process_time", lambda: clock["cpu"])
    monkeypatch.setattr(SmallCalls, "answer", wait_for_the_disk)
    calls, store, count = LoopCalls(CHAIN, no_other_shard), fresh_store(), 0
    clock["wall"] += 3_600
    for _ in range(100):
        count += run_steadily(calls.answer(store, creation(SEVEN))) is not None
        clock["wall"] += idle_s + busy_s
        clock["cpu"] += busy_s
    assert count in answered


def test_only_a_few_calls_wait_for_other_shards(monkeypatch) -> None:
    monkeypatch.setattr(calls_module, "SAVED_S_MAX", 3_600)
    monkeypatch.setattr(SmallCalls, "answer", lambda *_: [QueryRequest(1, 2, b"")])

    async def scene() -> None:
        calls, store = LoopCalls(CHAIN, lambda _: asyncio.Future()), fresh_store()
        tasks = [
            asyncio.create_task(calls.answer(store, creation(SEVEN)))
            for _ in range(FETCHES_MAX + 5)
        ]
        await asyncio.sleep(0)
        assert sum(not each.done() for each in tasks) == FETCHES_MAX

    run_steadily(scene())

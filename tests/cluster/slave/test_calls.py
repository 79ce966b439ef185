"""Calls take turns in a limited number of sandboxes. A caller that disconnects makes room at once."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

import msgspec
import pytest

from cluster.bus import links
from cluster.limits import SANDBOXES_MAX, SILENCE_MS
from cluster.slave import calls as calls_module
from cluster.slave import sandbox as sandbox_module
from cluster.slave.calls import Calls
from cluster.slave.sandbox import AskCluster
from quarkparsec.errors import Elsewhere, Rejected, Unavailable
from quarkparsec.shard.calls import fair_queue
from quarkparsec.types import Recipient, Wei, home_key
from quarkparsec.wire.borrowing import EntryCopy
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.queries import CallResponse, QueryRequest, Response
from tests.cluster.one_loop import settled
from tests.cluster.sandboxed import (
    ENDLESS,
    GENESIS,
    SEVEN,
    creation,
    fresh_store,
    no_other_shard,
)
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S
from tests.runners.assembler import assemble, returning
from tests.state.words import new_account

pytestmark = pytest.mark.slow

HOUR_MS = 3_600_000
FAR = Recipient(b"\x66" * 16 + b"\0\0\0\x01")
"""An account of shard 1."""
READS_FAR = assemble(f"0x{FAR.hex()} BALANCE {returning(1)}")


class FakeShard:
    """The parts of a shard that calls use."""

    def __init__(self) -> None:
        self.store = fresh_store()

    async def reached(self, epoch: int) -> None:
        """Every epoch is applied already."""


def play(
    scene: Callable[[Calls, Any], Awaitable[None]], ask_shard: AskCluster = no_other_shard
) -> None:
    async def on_stage() -> None:
        calls, shard = Calls(GENESIS, ask_shard), FakeShard()
        assert await number(calls, shard, "warming up") == 7
        try:
            await scene(calls, shard)
        finally:
            calls.close()
            await settled()

    run_steadily(on_stage())


async def number(calls: Calls, shard: Any, client: str) -> int:
    answer = await calls.handle(shard, creation(SEVEN, client))
    assert isinstance(answer, CallResponse)
    return int.from_bytes(answer.output, "big")


def endless(
    calls: Calls, shard: Any, count: int, client: str = "greedy"
) -> list[asyncio.Task[Any]]:
    """Calls of one client that never end."""
    return [
        asyncio.create_task(calls.handle(shard, creation(ENDLESS, client))) for _ in range(count)
    ]


async def cancel(tasks: list[asyncio.Task[Any]]) -> None:
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)


async def silent_shard(_query: object) -> Message:
    return await asyncio.Future()


@pytest.fixture
def without_time_limits(monkeypatch: pytest.MonkeyPatch) -> None:
    """Calls for a silent shard never end, and no speed of the machine makes another call a long one."""
    monkeypatch.setattr(sandbox_module, "SANDBOX_READ_TIMEOUT_MS", HOUR_MS)
    monkeypatch.setattr(sandbox_module, "LONG_COMPUTING_MS", HOUR_MS)
    monkeypatch.setattr(links, "CALL_TIMEOUT_MS", HOUR_MS)
    monkeypatch.setattr(sandbox_module.DutyCycle, "rest_ms", lambda *_: 0)
    monkeypatch.setattr(calls_module, "wait_ms_of", lambda *_: HOUR_MS)


@pytest.mark.usefixtures("without_time_limits")
@pytest.mark.parametrize(("clients", "calls_each"), [(1, 20), (20, 2)])
def test_clients_with_calls_that_never_end_do_not_keep_others_out(
    clients: int, calls_each: int
) -> None:
    async def scene(calls: Calls, shard: Any) -> None:
        greedy = [
            asyncio.create_task(calls.handle(shard, creation(READS_FAR, f"greedy {client}")))
            for client in range(clients)
            for _ in range(calls_each)
        ]
        await asyncio.sleep(0)
        for _ in range(5):
            assert await number(calls, shard, "honest") == 7
        assert not any(task.done() for task in greedy)
        await cancel(greedy)

    play(scene, silent_shard)


@pytest.mark.usefixtures("without_time_limits")
def test_a_call_that_gets_no_turn_in_time_is_told_why(monkeypatch: pytest.MonkeyPatch) -> None:
    async def scene(calls: Calls, shard: Any) -> None:
        stuck = [
            asyncio.create_task(calls.handle(shard, creation(READS_FAR, "greedy")))
            for _ in range(2 * SANDBOXES_MAX)
        ]
        await asyncio.sleep(0)
        with monkeypatch.context() as patch:
            patch.setattr(links, "CALL_TIMEOUT_MS", SILENCE_MS + 50)
            with pytest.raises(Unavailable, match="the cores are busy"):
                await calls.handle(shard, creation(READS_FAR, "greedy"))
        assert not any(task.done() for task in stuck)
        assert await number(calls, shard, "honest") == 7
        await cancel(stuck)

    play(scene, silent_shard)


def test_a_long_call_that_had_to_stop_for_others_is_answered_later() -> None:
    async def scene(calls: Calls, shard: Any) -> None:
        long = [task for client in "abcde" for task in endless(calls, shard, 1, client)]
        for task in long:
            with pytest.raises((Rejected, Unavailable), match=r"timeout = 2s|the cores are busy"):
                await task

    play(scene)


def test_a_starving_call_starts_over_when_it_gets_the_priority(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(sandbox_module, "LONG_COMPUTING_MS", 0)
    monkeypatch.setattr(sandbox_module, "STARVING_MS", 60_000)

    async def scene(calls: Calls, shard: Any) -> None:
        def lowered() -> list[bool]:
            return sorted(each._is_lowered for each in calls._sandboxes if not each.is_free)

        async def until(wanted: list[bool]) -> None:
            async with asyncio.timeout(PATIENCE_S):
                while lowered() != wanted:  # noqa: ASYNC110 - no event says when
                    await asyncio.sleep(0.01)

        first, second = endless(calls, shard, 2)
        await until([False, True])
        await cancel([first])
        await until([False])
        assert not second.done()
        await cancel([second])

    play(scene)


def test_a_call_makes_room_at_once_when_its_caller_disconnects() -> None:
    async def scene(calls: Calls, shard: Any) -> None:
        for _ in range(3):
            callers = [client for client in "abc" for _ in range(3)]
            gone = [task for client in callers for task in endless(calls, shard, 1, client)]
            await asyncio.sleep(0.05)
            assert len(calls._sandboxes) == SANDBOXES_MAX
            await cancel(gone)
            assert not calls._sandboxes
        assert await number(calls, shard, "honest") == 7

    play(scene)


def test_a_sandbox_is_reused_after_a_call_with_an_error() -> None:
    async def scene(calls: Calls, shard: Any) -> None:
        before = set(calls._sandboxes)
        with pytest.raises(Rejected, match="intrinsic gas too low"):
            await calls.handle(shard, creation(SEVEN, gas_limit=1))
        assert calls._sandboxes == before

    play(scene)


def test_other_shards_are_asked_and_their_errors_are_passed_on(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(sandbox_module, "SANDBOX_READ_TIMEOUT_MS", 50)
    looks = creation(READS_FAR)
    answers: list[Message | Exception] = []

    async def ask_shard(query: object) -> Message:
        assert isinstance(query, QueryRequest)
        assert (query.shard_id, query.shard_count) == (1, GENESIS.shard_count)
        if not answers:
            await asyncio.sleep(60)
        answer = answers.pop()
        if isinstance(answer, Exception):
            raise answer
        return answer

    async def scene(calls: Calls, shard: Any) -> None:
        before = set(calls._sandboxes)
        with pytest.raises(Unavailable, match="shard 1 didn't answer in time"):
            await calls.handle(shard, looks)
        answers.append(Elsewhere("shard 1 was split"))
        with pytest.raises(Elsewhere, match="was split"):
            await calls.handle(shard, looks)
        account = new_account(home_key(FAR), Wei(42)).encode()
        answers.append(Response(msgspec.msgpack.encode(EntryCopy(FAR, account))))
        for _ in range(2):  # the second time from the sandbox's cache
            answer = await calls.handle(shard, looks)
            assert isinstance(answer, CallResponse)
            assert int.from_bytes(answer.output, "big") == 42
        assert calls._sandboxes == before

    play(scene, ask_shard)


def test_calls_are_refused_when_the_queue_is_full(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fair_queue, "CALLS_WAITING_MAX", 4)

    async def scene(calls: Calls, shard: Any) -> None:
        greedy = endless(calls, shard, 4 + SANDBOXES_MAX - 1)
        await asyncio.sleep(0)
        with pytest.raises(Unavailable, match="too many calls"):
            await number(calls, shard, "greedy")
        assert await number(calls, shard, "honest") == 7
        await cancel(greedy)

    play(scene)

"""Queries that come together travel together, and nobody depends on the others."""

from __future__ import annotations

import asyncio

import pytest

from cluster.gateway import read_cache
from cluster.gateway.read_cache import Coalescer
from cluster.limits import BATCH_MAX, BATCH_WAIT_MS
from quarkparsec.errors import Unavailable
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S


class Post:
    """Doubles numbers, except for 13. One route is cut, and one waits."""

    def __init__(self) -> None:
        self.sent: list[tuple[str, list[int]]] = []
        self.left: list[list[int]] = []
        self.may_answer = asyncio.Event()
        self.batches: Coalescer[str, int, int] = Coalescer(self._send)

    async def _send(self, route: str, items: list[int]) -> list[int | None]:
        self.left.append(items)
        if route == "cut":
            raise Unavailable("away")
        if route == "slow":
            await self.may_answer.wait()
        self.sent.append((route, items))
        return [None if each == 13 else 2 * each for each in items]

    async def ask_slowly(self, *items: int) -> asyncio.Task[dict[int, int]]:
        """Ask on the route that waits, and give a batch the time to leave."""
        asker = asyncio.create_task(self.batches.request([("slow", each) for each in items]))
        for _ in range(3):
            await asyncio.sleep(0)
        return asker


@pytest.fixture
def patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """A batch never tires of waiting for the one before it."""
    monkeypatch.setattr(read_cache, "BATCH_WAIT_MS", 10**6)


def test_each_route_gets_one_message_and_each_asker_what_was_answered() -> None:
    async def scene() -> None:
        post = Post()
        queries = [[("a", 1), ("b", 2)], [("a", 1), ("a", 13)], [("cut", 4), ("b", 0)]]
        assert await asyncio.gather(*map(post.batches.request, queries)) == [
            {1: 2, 2: 4},
            {1: 2},
            {0: 0},
        ]
        assert post.sent == [("a", [1, 13]), ("b", [2, 0])]

    run_steadily(scene())


def test_a_batch_has_a_limit() -> None:
    post = Post()
    run_steadily(post.batches.request(("a", each) for each in range(BATCH_MAX + 1)))
    assert [len(items) for _, items in post.sent] == [BATCH_MAX, 1]


def test_a_batch_is_withdrawn_only_when_its_last_asker_leaves() -> None:
    async def answered(leaving: int) -> int:
        post = Post()
        askers = [asyncio.create_task(post.batches.request([("slow", each)])) for each in (1, 2)]
        await asyncio.sleep(0)
        for asker in askers[:leaving]:
            asker.cancel()
        await asyncio.wait(askers[:leaving])
        post.may_answer.set()
        assert await asyncio.gather(*askers[leaving:]) == [{2: 4}] * (2 - leaving)
        await asyncio.sleep(0)
        return len(post.sent)

    assert [run_steadily(answered(leaving)) for leaving in (1, 2)] == [1, 0]


@pytest.mark.usefixtures("patient")
def test_queries_gather_while_a_batch_is_away_and_none_is_asked_twice() -> None:
    async def scene() -> None:
        post = Post()
        askers = [await post.ask_slowly(*items) for items in ([1], [2], [1, 3])]
        post.may_answer.set()
        assert await asyncio.gather(*askers) == [{1: 2}, {2: 4}, {1: 2, 3: 6}]
        assert post.left == [[1], [2, 3]]
        assert not post.batches._queues

    run_steadily(scene())


@pytest.mark.usefixtures("patient")
def test_a_full_batch_does_not_wait() -> None:
    async def scene() -> None:
        post = Post()
        await post.ask_slowly(-1)
        await post.ask_slowly(*range(BATCH_MAX + 1))
        assert list(map(len, post.left)) == [1, BATCH_MAX]

    run_steadily(scene())


def test_a_slow_batch_delays_the_next_one_only_for_a_moment() -> None:
    async def scene() -> None:
        post = Post()
        await post.ask_slowly(1)
        await post.ask_slowly(2)
        await asyncio.sleep(2 * BATCH_WAIT_MS / 1000)
        await asyncio.sleep(0)
        assert post.left == [[1], [2]]

    run_steadily(scene())


@pytest.mark.usefixtures("patient")
@pytest.mark.parametrize("turns", range(5))
def test_a_query_can_be_asked_again_whenever_its_asker_has_left(turns: int) -> None:
    async def scene() -> None:
        post = Post()
        first, leaving = await post.ask_slowly(1), await post.ask_slowly(2)
        post.may_answer.set()
        for _ in range(turns):
            await asyncio.sleep(0)
        leaving.cancel()
        await asyncio.wait((first, leaving))
        await post.ask_slowly()
        async with asyncio.timeout(PATIENCE_S):
            assert await post.batches.request([("slow", 2)]) == {2: 4}

    run_steadily(scene())


def test_a_lone_query_leaves_at_once_and_those_that_meet_it_gather() -> None:
    async def scene() -> None:
        post = Post()
        askers = asyncio.gather(*[post.batches.request_one("slow", each) for each in (1, 2, 3)])
        await asyncio.sleep(0)
        post.may_answer.set()
        assert await askers == [2, 4, 6]
        assert post.left == [[1], [2, 3]]

    run_steadily(scene())

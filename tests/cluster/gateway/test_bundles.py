"""Questions that come together travel together, and nobody depends on the others."""

from __future__ import annotations

import asyncio

from cluster.gateway.bundles import Bundles
from cluster.limits import BUNDLE_MAX
from quarkparsec.errors import Unavailable


class Post:
    """Doubles numbers, except for 13. One route is cut, and one waits."""

    def __init__(self) -> None:
        self.sent: list[tuple[str, list[int]]] = []
        self.may_answer = asyncio.Event()
        self.bundles: Bundles[str, int, int] = Bundles(self._send)

    async def _send(self, route: str, items: list[int]) -> list[int | None]:
        if route == "cut":
            raise Unavailable("away")
        if route == "slow":
            await self.may_answer.wait()
        self.sent.append((route, items))
        return [None if each == 13 else 2 * each for each in items]


def test_each_route_gets_one_message_and_each_asker_what_was_answered() -> None:
    async def scene() -> None:
        post = Post()
        questions = [[("a", 1), ("b", 2)], [("a", 1), ("a", 13)], [("cut", 4), ("b", 0)]]
        assert await asyncio.gather(*map(post.bundles.ask, questions)) == [
            {1: 2, 2: 4},
            {1: 2},
            {0: 0},
        ]
        assert post.sent == [("a", [1, 13]), ("b", [2, 0])]

    asyncio.run(scene())


def test_a_bundle_has_a_limit() -> None:
    post = Post()
    asyncio.run(post.bundles.ask(("a", each) for each in range(BUNDLE_MAX + 1)))
    assert [len(items) for _, items in post.sent] == [BUNDLE_MAX, 1]


def test_a_bundle_is_withdrawn_only_when_its_last_asker_leaves() -> None:
    async def answered(leaving: int) -> int:
        post = Post()
        askers = [asyncio.create_task(post.bundles.ask([("slow", each)])) for each in (1, 2)]
        await asyncio.sleep(0)
        for asker in askers[:leaving]:
            asker.cancel()
        await asyncio.wait(askers[:leaving])
        post.may_answer.set()
        assert await asyncio.gather(*askers[leaving:]) == [{2: 4}] * (2 - leaving)
        await asyncio.sleep(0)
        return len(post.sent)

    assert [asyncio.run(answered(leaving)) for leaving in (1, 2)] == [1, 0]

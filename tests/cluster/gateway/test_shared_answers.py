"""An answer that many clients want at once is made once, and its errors stay with whoever has made it."""

import asyncio

import pytest

from cluster.gateway.shared_answers import SharedAnswers
from quarkparsec.errors import Unavailable
from tests.cluster.steady_loop import run_steadily


def ask_together(*, keeps=True, first_fails=False, first_leaves=False):
    """Return the outcomes of three concurrent requests, and of a later one. Each answer is its own number."""

    async def scene():
        shared, made = SharedAnswers(), []

        async def make():
            made.append(number := len(made))
            await asyncio.sleep(0.001)
            if first_fails and not number:
                raise Unavailable("a shard is down")
            return number

        asks = [asyncio.create_task(shared.get("tip", make, lambda _: keeps)) for _ in range(3)]
        await asyncio.sleep(0)
        if first_leaves:
            asks[0].cancel()
        outcomes = await asyncio.gather(*asks, return_exceptions=True)
        return [*outcomes, await shared.get("tip", make, lambda _: keeps)]

    return run_steadily(scene())


def test_an_answer_is_made_once():
    assert ask_together() == [0, 0, 0, 0]


def test_an_answer_that_is_not_kept_is_made_for_each():
    assert ask_together(keeps=False) == [0, 1, 2, 3]


@pytest.mark.parametrize("fate", ["first_fails", "first_leaves"])
def test_the_others_get_an_answer_if_the_first_gets_none(fate):
    first, *others = ask_together(**{fate: True})
    assert isinstance(first, Unavailable | asyncio.CancelledError)
    assert others == [1, 2, 3]

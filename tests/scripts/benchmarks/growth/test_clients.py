"""Clients keep their backlog and the order of nonces."""

import asyncio
from itertools import count
from types import SimpleNamespace

import pytest
from benchmarks.growth.clients import Flood, Job, _transactions
from benchmarks.growth.setting import Setting, Style, shape_of_slaves

from quarkparsec.chain.transaction import decode_transaction


def sent_by_flood(batch, allowed, ahead_max, *, answers_first):
    """Return the sizes of the requests that four senders make until they must wait."""
    sizes = []

    async def send_all(calls):
        sizes.append(len(list(calls)))
        if len(sizes) == 1 and not answers_first:
            await asyncio.Event().wait()

    async def run():
        unsent = ((b"", SimpleNamespace(raw=b"")) for _ in count())
        flood = Flood(unsent, batch, lambda: allowed, ahead_max)
        tasks = [asyncio.create_task(flood.send(SimpleNamespace(all=send_all))) for _ in range(4)]
        for _ in range(100):
            await asyncio.sleep(0)
        for task in tasks:
            task.cancel()

    asyncio.run(run())
    return sizes


def test_a_flood_stops_at_its_backlog():
    assert sent_by_flood(100, 250, 10**6, answers_first=True) == [100, 100, 50]


def test_a_flood_stays_near_a_request_that_has_no_answer():
    assert sum(sent_by_flood(100, 5_000, 1_000, answers_first=False)) == 1_000


@pytest.mark.parametrize("signed_ahead", [0, 7])
def test_processes_divide_the_users_and_together_send_what_one_would(signed_ahead):
    def first(setting, number, how_many):
        unsent, _ = _transactions(Job(setting, number, signed_ahead))
        return [next(unsent) for _ in range(how_many)]

    one = Setting("ether", Style.SINGLE, shape_of_slaves(8), factor=2, backlog=6)
    two = one._replace(factor=1)
    assert (one.senders, two.senders) == (1, 2)
    whole = first(one, 0, 24)
    assert [first(two, number, 12) for number in (0, 1)] == [whole[::2], whole[1::2]]
    assert all(decode_transaction(signed.raw).sender == user for user, signed in whole)

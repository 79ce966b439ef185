"""A flood keeps its backlog and its mixture, and notices transactions that fail."""

from __future__ import annotations

import asyncio
from itertools import count, cycle
from unittest.mock import AsyncMock, Mock

import pytest
from benchmarks.local_cluster import LocalCluster
from benchmarks.ordinary.allocation import Allocation
from benchmarks.ordinary.flood import Flood, SeenBlock, median_wait_ms, rate_of
from benchmarks.ordinary.keys import addresses
from benchmarks.ordinary.loads import LOADS, Kind, Traffic
from benchmarks.ordinary.real_run import SignedLoad

from cluster.commands.loadtest.signing import Signed
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected


def sendable(flood):
    hashes = []
    while flood.can_send():
        hashes += [data(each.hash) for each in flood.take_batch()]
    return hashes


def test_the_slowest_kind_sets_the_pace():
    shares = {Kind.PAYMENT: 0.5, Kind.HOT_PAIR: 0.5}
    unsent = zip(cycle(shares), (Signed(b"", each.to_bytes(32)) for each in count()))
    flood = Flood(unsent, shares, backlog=400)
    hashes = sendable(flood)
    assert len(hashes) == 400
    flood.record_block(hashes[::2])
    assert sendable(flood) == []
    flood.record_block(hashes[1:200:2])
    assert len(sendable(flood)) == 200


def test_a_batch_that_lacks_a_kind_is_not_the_last():
    unsent = ((Kind.PAYMENT, Signed(b"", each.to_bytes(32))) for each in count())
    flood = Flood(unsent, {Kind.PAYMENT: 0.9, Kind.HOT_PAIR: 0.1}, backlog=3)
    flood.record_block(sendable(flood))
    assert len(sendable(flood)) == 3


def test_one_senders_batches_do_not_run_far_ahead_of_an_unanswered_one():
    numbers = count()
    unsent = ((Kind.PAYMENT, Signed(b"", each.to_bytes(32))) for each in numbers)
    flood = Flood(unsent, {Kind.PAYMENT: 1}, backlog=5_000, senders=1)

    async def send():
        silent, quick = Mock(all=lambda _: asyncio.Event().wait()), AsyncMock()
        await asyncio.wait(
            [asyncio.create_task(flood._send(each)) for each in (silent, quick)], timeout=0
        )

    asyncio.run(send())
    assert next(numbers) == 1_000


def test_the_first_block_only_starts_the_clock():
    blocks = [
        SeenBlock(10, [9] * 50),
        SeenBlock(11, [1, 2]),
        SeenBlock(12, []),
        SeenBlock(14, [3] * 6),
    ]
    assert (rate_of(blocks), median_wait_ms(blocks)) == (2, 3_000)


def _without_code(allocation, address, _code, _real=Allocation._add_contract, **fields):
    return _real(allocation, address, "", **fields)


@pytest.mark.processes
@pytest.mark.parametrize(
    ("method", "instead"),
    [("give", lambda *_: None), ("_add_contract", _without_code)],
    ids=["they revert", "the token has no code"],
)
def test_transfers_that_move_nothing_are_not_counted_as_a_rate(monkeypatch, method, instead):
    monkeypatch.setattr(Allocation, method, instead)
    monkeypatch.setattr(LocalCluster, "wait_until_idle", lambda _: None)
    signed = SignedLoad(Traffic(LOADS["plain-token"], 1, addresses(40)), count=40, backlog=10)
    with (
        signed.on_cluster(shards=1, slaves=1) as run,
        pytest.raises(Rejected, match="checked transactions failed"),
    ):
        run.send(lambda: True)

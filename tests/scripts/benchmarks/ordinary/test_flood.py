"""A flood keeps its backlog and its mixture, and notices transactions that fail."""

from __future__ import annotations

from itertools import count, cycle

import pytest
from benchmarks.local_cluster import LocalCluster
from benchmarks.ordinary.allocation import Allocation
from benchmarks.ordinary.flood import Flood, SeenBlock, median_wait_ms, rate_of
from benchmarks.ordinary.loads import LOADS, Kind
from benchmarks.ordinary.real_run import prepared

from cluster.commands.loadtest.signing import Signed
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected


def sendable(flood):
    hashes = []
    while flood.has_room():
        hashes += [data(each.hash) for each in flood.take_batch()]
    return hashes


def test_the_slowest_kind_sets_the_pace():
    shares = {Kind.PAYMENT: 0.5, Kind.HOT_PAIR: 0.5}
    unsent = zip(cycle(shares), (Signed(b"", each.to_bytes(32)) for each in count()))
    flood = Flood(unsent, shares, backlog=400)
    hashes = sendable(flood)
    assert len(hashes) == 400
    flood.note_block(hashes[::2])
    assert sendable(flood) == []
    flood.note_block(hashes[1:200:2])
    assert len(sendable(flood)) == 200


def test_a_batch_that_lacks_a_kind_is_not_the_last():
    unsent = ((Kind.PAYMENT, Signed(b"", each.to_bytes(32))) for each in count())
    flood = Flood(unsent, {Kind.PAYMENT: 0.9, Kind.HOT_PAIR: 0.1}, backlog=3)
    flood.note_block(sendable(flood))
    assert len(sendable(flood)) == 3


def test_the_first_block_only_starts_the_clock():
    blocks = [
        SeenBlock(10, [9] * 50),
        SeenBlock(11, [1, 2]),
        SeenBlock(12, []),
        SeenBlock(14, [3] * 6),
    ]
    assert (rate_of(blocks), median_wait_ms(blocks)) == (2, 3_000)


@pytest.mark.processes
def test_transfers_that_revert_are_not_counted_as_a_rate(monkeypatch):
    monkeypatch.setattr(Allocation, "give", lambda *_: None)
    monkeypatch.setattr(LocalCluster, "wait_until_at_rest", lambda _: None)
    with (
        prepared(LOADS["plain-token"], shards=1, slaves=1, users=40, backlog=10) as run,
        pytest.raises(Rejected, match="checked transactions have failed"),
    ):
        run.send(lambda: True)

"""A gateway puts the shards' bodies in the order of blocks and participants, and halves a range that is too large."""

import pytest

from quarkparsec.errors import TooManyResults
from quarkparsec.network.range_assembly import read_range
from quarkparsec.wire.network import SignedRoots
from tests.cluster.steady_loop import run_steadily

PARTICIPANTS = {1: (0, 1), 2: (), 3: (1,), 4: (0,)}


class Cluster:
    """Four root blocks. A shard refuses to read more than `bodies_max` bodies at once."""

    def __init__(self, bodies_max):
        self._bodies_max = bodies_max

    async def ask_master(self, query):
        numbers = [
            each for each in PARTICIPANTS if query.first <= each < query.first + query.count
        ]
        return SignedRoots(
            blocks=[b"root %d" % each for each in numbers],
            participants=[PARTICIPANTS[each] for each in numbers],
            signature=b"signature",
        )

    async def request_all(self, queries):
        if any(len(each.epochs) > self._bodies_max for each in queries):
            raise TooManyResults("too large")
        return [[b"%d.%d" % (epoch, each.shard_id) for epoch in each.epochs] for each in queries]


def test_bodies_are_ordered_by_block_and_participant():
    found = run_steadily(read_range(Cluster(bodies_max=2), 1, 4))
    assert found.bodies == [[b"1.0", b"1.1"], [], [b"3.1"], [b"4.0"]]


def test_a_range_that_is_too_large_is_halved():
    assert run_steadily(read_range(Cluster(bodies_max=1), 1, 4)).roots == [b"root 1", b"root 2"]


def test_a_single_block_that_is_too_large_is_an_error():
    with pytest.raises(TooManyResults):
        run_steadily(read_range(Cluster(bodies_max=0), 1, 4))


def test_there_is_no_range_after_the_last_block():
    assert run_steadily(read_range(Cluster(bodies_max=2), 5, 4)) is None

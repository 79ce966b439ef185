"""The small reads of a gateway share messages, and each request gets only its own shards' faults."""

import asyncio
from types import SimpleNamespace

import pytest

from cluster.gateway import multi_gets
from cluster.gateway.multi_gets import PAUSE_PER_SHARD_S, PAUSE_S, MultiGets
from quarkparsec.errors import Elsewhere, PrunedHistory, Unavailable
from quarkparsec.limits import LENT_AT_ONCE_MAX
from quarkparsec.wire.queries import MultiGot
from tests.cluster.steady_loop import run_steadily

SHARDS = 4


class Gateway:
    """A gateway whose shards answer each key with the key and their number, unless they have a fault."""

    def __init__(self, faults=None):
        self.messages, self.faults = [], faults or {}
        root = SimpleNamespace(head=lambda: SimpleNamespace(shard_count=SHARDS))
        slaves = SimpleNamespace(request_replica=self._answer, has_older_replica=lambda _: False)
        self.gets = MultiGets(root, slaves, is_in_process=False)

    def get(self, shard_id, key, epoch=1):
        return self.gets.get(shard_id, SHARDS, epoch, key)

    def get_rows(self, *rows):
        done = asyncio.get_running_loop().create_future()
        self.gets.get_rows(rows, SHARDS, 1, lambda *outcome: done.set_result(outcome))
        return done

    async def _answer(self, shard_id, request, _kind):
        self.messages.append((shard_id, request.epoch, request.keys))
        if fault := self.faults.get(shard_id):
            raise fault
        return MultiGot([key + b"%d" % shard_id for key in request.keys])


@pytest.fixture(autouse=True)
def the_clock_of_the_loop(monkeypatch):
    monkeypatch.setattr(multi_gets, "monotonic", lambda: asyncio.get_running_loop().time())


def test_each_shard_gets_one_message_for_each_epoch_and_no_key_twice():
    async def scene():
        gateway = Gateway()
        asks = [gateway.get(0, b"a"), gateway.get(0, b"a"), gateway.get(0, b"a", 2)]
        asks += [gateway.gets.get_each([1, 0], SHARDS, 1, b"c")]

        async def rows():
            return await gateway.get_rows((0, b"b"), (1, b"a"))

        answers = await asyncio.gather(*asks, rows())
        fetched = {(0, b"b"): b"b0", (1, b"a"): b"a1"}
        assert answers == [b"a0", b"a0", b"a0", [b"c1", b"c0"], (fetched, "")]
        expected = [(0, 1, [b"a", b"c", b"b"]), (0, 2, [b"a"]), (1, 1, [b"c", b"a"])]
        assert gateway.messages == expected

    run_steadily(scene())


@pytest.mark.parametrize(("count", "sizes"), [(0, [0]), (1, [0, 1 - LENT_AT_ONCE_MAX])])
def test_a_message_has_a_limit(count, sizes):
    async def scene():
        gateway, rows = Gateway(), [(0, b"%d" % n) for n in range(LENT_AT_ONCE_MAX + count)]
        assert (await gateway.get_rows(*rows))[0] == {row: row[1] + b"0" for row in rows}
        assert [len(keys) - LENT_AT_ONCE_MAX for *_, keys in gateway.messages] == sizes

    run_steadily(scene())


@pytest.mark.parametrize("left_to_a_query", [Elsewhere, PrunedHistory])
def test_a_fault_reaches_only_the_requests_that_need_its_shard(left_to_a_query):
    async def scene():
        gateway = Gateway({1: Unavailable("shard 1 is down"), 2: left_to_a_query("not here")})
        asks = [gateway.get(shard_id, b"a") for shard_id in range(3)]
        rows = gateway.get_rows((0, b"a"), (1, b"a"))
        well, down, split = await asyncio.gather(*asks, return_exceptions=True)
        assert (well, str(down), split) == (b"a0", "shard 1 is down", None)
        assert await rows == ({(0, b"a"): b"a0"}, "shard 1 is down")

    run_steadily(scene())


def test_a_request_that_leaves_takes_nothing_from_the_others():
    async def scene():
        gateway = Gateway()
        leaving, staying = (asyncio.create_task(gateway.get(0, b"a")) for _ in range(2))
        await asyncio.sleep(0)
        leaving.cancel()
        assert await staying == b"a0"

    run_steadily(scene())


@pytest.mark.parametrize(
    ("requests", "pause_s"), [(1, 0), (5, 4 * PAUSE_S), (500, SHARDS * PAUSE_PER_SHARD_S)]
)
def test_only_a_tick_with_several_requests_delays_the_next(requests, pause_s):
    async def scene():
        gateway, clock = Gateway(), asyncio.get_running_loop().time
        await asyncio.gather(*[gateway.get(0, b"a") for _ in range(requests)])
        assert clock() == 0
        await asyncio.gather(gateway.get(0, b"b"), gateway.gets.until_tick())
        assert clock() == pytest.approx(pause_s)

    run_steadily(scene())

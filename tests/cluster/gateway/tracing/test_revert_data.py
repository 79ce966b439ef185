"""A shard's block runs again once for all receipts, and a receipt neither waits long nor fails for it."""

import asyncio
from types import SimpleNamespace

import pytest

from cluster.gateway.tracing import revert_data
from cluster.gateway.tracing.revert_data import REVERT_BYTES_MAX, RevertData
from quarkparsec.errors import PrunedHistory, Unavailable
from tests.cluster.steady_loop import run_steadily

BLOCK = SimpleNamespace(hash=b"block")
OUTPUTS = {b"first": b"why", b"silent": b"", b"long": bytes(REVERT_BYTES_MAX + 1)}


class Shard:
    def __init__(self, error=None):
        self.runs, self.error, self.is_done = 0, error, asyncio.Event()
        self.is_done.set()
        self.reverts = RevertData(self)

    async def revert_data(self, block, shard_id, client):
        self.runs += 1
        await self.is_done.wait()
        if self.error:
            raise self.error
        return OUTPUTS

    def find(self, *hashes, can_pay=True):
        return self.reverts.find(BLOCK, dict.fromkeys(hashes, 0), "client", lambda: can_pay)


def test_one_run_serves_all_transactions_of_a_block():
    async def scene():
        shard = Shard()
        assert await shard.find(b"first", can_pay=False) == {}
        found = await asyncio.gather(*map(shard.find, OUTPUTS))
        assert found == [{b"first": b"why"}, {}, {}]
        assert await shard.find(*OUTPUTS, can_pay=False) == {b"first": b"why"}
        assert shard.runs == 1

    run_steadily(scene())


def test_a_slow_run_goes_on_for_the_next_request(monkeypatch):
    async def scene():
        shard = Shard()
        shard.is_done.clear()
        with monkeypatch.context() as patch:
            patch.setattr(revert_data, "REVERT_WAIT_MS", 1)
            assert await shard.find(b"first") == {}
        shard.is_done.set()
        assert (await shard.find(b"first"), shard.runs) == ({b"first": b"why"}, 1)

    run_steadily(scene())


@pytest.mark.parametrize(("error", "runs"), [(Unavailable("away"), 2), (PrunedHistory("gone"), 1)])
def test_only_a_passing_error_is_tried_again(error, runs):
    async def scene():
        shard = Shard(error)
        assert [await shard.find(b"first") for _ in range(2)] == [{}, {}]
        assert shard.runs == runs

    run_steadily(scene())

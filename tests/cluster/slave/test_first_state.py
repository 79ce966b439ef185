"""A slave goes on answering while it builds its shards from a large genesis file."""

import asyncio
import threading
from contextlib import closing

import pytest

from cluster.slave import first_state
from cluster.slave.process import Slave
from quarkparsec.root.topology import first_topology
from tests.cluster.moving_cluster import until
from tests.cluster.one_loop import make_identity
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S


@pytest.mark.slow
def test_the_loop_runs_while_the_shards_are_built(tmp_path, monkeypatch):
    alloc = {(2**100 + each).to_bytes(20): {"balance": "0x7"} for each in range(8_000)}
    identity = make_identity(tmp_path, alloc)
    has_begun, may_end, open_shard = threading.Event(), threading.Event(), first_state.open_shard

    def held_back(*arguments):
        assert threading.current_thread() is not threading.main_thread()
        has_begun.set()
        assert may_end.wait(PATIENCE_S)
        return open_shard(*arguments)

    monkeypatch.setattr(first_state, "open_shard", held_back)

    async def scene():
        with closing(Slave(identity, "slave-0")) as slave:
            slave.follow(first_topology(identity.config.places(), identity.genesis.shard_count))
            registry = slave.registry
            try:
                await until(has_begun.is_set)
                assert [each.stage.value for each in registry.report()] == ["opening"] * 2
            finally:
                may_end.set()
            await until(lambda: set(registry.led) == set(registry.shards))

    run_steadily(scene())


def test_a_cancelled_opening_ends_only_once_the_database_is_free(tmp_path, monkeypatch):
    genesis, path = make_identity(tmp_path).genesis, tmp_path / "shard"
    path.mkdir()
    has_begun, may_end = threading.Event(), threading.Event()
    monkeypatch.setattr(
        first_state, "open_shard", lambda *_: has_begun.set() or may_end.wait(PATIENCE_S)
    )

    async def scene():
        opening = asyncio.create_task(first_state.open_in_thread(path, genesis, 0))
        try:
            await until(has_begun.is_set)
            opening.cancel()
            await asyncio.sleep(0)
            await asyncio.sleep(0)
            assert not opening.done()
        finally:
            may_end.set()
        await asyncio.wait([opening])
        assert opening.cancelled()
        first_state.open_filled(path, genesis, 0).close()

    run_steadily(scene())

"""Damage in a table that nobody reads is found, and only there."""

import asyncio
import gc
import weakref
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster.disk.leveldb import LevelDBStore
from cluster.slave.background.scrubber import SCRUB_ROWS, Scrubber, read_on
from cluster.slave.secondary_shard import SecondaryShard
from quarkparsec.errors import Corrupt
from tests.cluster.slave.lone_leader import GENESIS, SHARD
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S
from tests.system.faults.damage import flip

pytestmark = pytest.mark.slow

ROWS = {b"x%06d" % number: bytes(100) for number in range(3 * SCRUB_ROWS)}


def secondary(path: Path) -> SecondaryShard:
    """A replica whose latest rows are in tables."""
    LevelDBStore(path).close()
    store = LevelDBStore(path)
    store.write(ROWS, sync=True)
    store.flush()
    return SecondaryShard(GENESIS, SHARD, store, 1, lambda _: None, lambda _: None)


def test_every_row_is_read_once(tmp_path: Path) -> None:
    store = LevelDBStore(tmp_path)
    store.write(ROWS, sync=True)
    steps, position = 0, b""
    while (after := read_on(store, position)) is not None:
        assert len(list(store.scan(position, after))) == SCRUB_ROWS
        steps, position = steps + 1, after
    assert (steps, list(store.scan(position, b"\xff"))) == (3, [])
    store.close()


@pytest.mark.parametrize("is_damaged", [False, True])
def test_a_damaged_replica_stops_and_a_whole_one_goes_on(tmp_path: Path, is_damaged: bool) -> None:
    async def scene() -> None:
        whole, other = secondary(tmp_path / "whole"), secondary(tmp_path / "other")
        if is_damaged:
            for table in (tmp_path / "other").glob("*.ldb"):
                flip(table, [table.stat().st_size // 2])
        scrubber = Scrubber(lambda: [other, whole])
        await until(lambda: scrubber.has_read(whole))
        assert not whole.driver.failed.done()
        assert other.driver.failed.done() is is_damaged
        if is_damaged:
            with pytest.raises(Corrupt):
                other.driver.failed.result()
        scrubber.close()
        for shard in (whole, other):
            shard.close()

    run_steadily(scene())


def test_closed_shards_are_freed_while_another_is_read(tmp_path: Path) -> None:
    async def scene() -> None:
        shards = [secondary(tmp_path / name) for name in ("read", "endless", "unread")]
        shards[1].in_thread = lambda _: asyncio.Event().wait()
        scrubber = Scrubber(shards.copy)
        await until(lambda: scrubber.has_read(shards[0]))
        closed = [weakref.ref(each) for each in shards[::2]]
        shards.pop().close()
        shards.pop(0).close()
        await asyncio.sleep(0.01)
        gc.collect()
        assert [each() for each in closed] == [None, None]
        scrubber.close()
        shards[0].close()

    run_steadily(scene())


async def until(holds: Callable[[], bool]) -> None:
    async with asyncio.timeout(PATIENCE_S):
        while not holds():  # noqa: ASYNC110 - the scrubber sends no events
            await asyncio.sleep(0.01)

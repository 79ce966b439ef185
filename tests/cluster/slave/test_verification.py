"""A separate process compares a copied database with the state root on the root chain."""

import asyncio
from pathlib import Path

import pytest

from cluster.disk.leveldb import LevelDBStore
from cluster.slave.verification import verify
from quarkparsec.errors import Corrupt
from quarkparsec.primitives.store import prefix_stop
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.state.tables import ACCOUNT, ACCOUNT_NODE
from quarkparsec.types import Hash32, ShardId
from tests.cluster.steady_loop import run_steadily
from tests.simulation.scenery import genesis_of

pytestmark = pytest.mark.slow

GENESIS = genesis_of(1, 0, 0)


def make(path: Path) -> Hash32:
    """Create a database of block 0. Returns its state root."""
    store = LevelDBStore(path)
    root = open_shard(store, GENESIS, ShardId(0)).root
    store.close()
    return root


def first(store: LevelDBStore, table: bytes) -> tuple[bytes, bytes]:
    return next(store.scan(table, prefix_stop(table)))


def test_a_correct_database_passes(tmp_path: Path) -> None:
    root = make(tmp_path / "copy")
    run_steadily(verify(tmp_path / "copy", root))


@pytest.mark.parametrize("table", [ACCOUNT, ACCOUNT_NODE])
def test_a_missing_row_is_found(tmp_path: Path, table: bytes) -> None:
    root = make(tmp_path / "copy")
    store = LevelDBStore(tmp_path / "copy")
    key, _ = first(store, table)
    store.write({key: None}, sync=True)
    store.close()
    with pytest.raises(Corrupt, match="trie node"):
        run_steadily(verify(tmp_path / "copy", root))


def test_a_wrong_state_root_is_found(tmp_path: Path) -> None:
    make(tmp_path / "copy")
    with pytest.raises(Corrupt, match="the accounts give state root"):
        run_steadily(verify(tmp_path / "copy", Hash32(b"\x01" * 32)))


def test_cancelling_the_check_ends_its_process(tmp_path: Path) -> None:
    root = make(tmp_path / "copy")

    async def scene() -> None:
        waiting = asyncio.create_task(verify(tmp_path / "copy", root))
        await asyncio.sleep(0.05)
        waiting.cancel()
        with pytest.raises(asyncio.CancelledError):
            await waiting

    run_steadily(scene())
    LevelDBStore(tmp_path / "copy").close()  # it isn't open any more

"""Opens a shard's database, and fills a new one from the genesis file.

A large genesis file takes seconds or minutes. So a thread does this, and the slave goes on answering its peers.
"""

from __future__ import annotations

import asyncio
import threading
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Final

from cluster.disk.leveldb import LevelDBStore
from cluster.disk.splitting import open_database
from cluster.identity import Identity
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import QuarkparsecError
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.state.shard_state import is_created
from quarkparsec.types import ShardId

LARGE_GENESIS_BYTES: Final = 500_000
"""Some thousand accounts. A smaller file is stored in a fraction of a second."""

_filling: Final = threading.Lock()
"""Shards are filled one by one, so that the accounts are read only once."""


def takes_long(path: Path, identity: Identity) -> bool:
    """Whether the folder has no database yet, and the genesis file is large."""
    if (path / "CURRENT").exists():
        return False
    with suppress(OSError):  # reading the accounts will say what is wrong
        return (identity.folder / identity.config.genesis).stat().st_size >= LARGE_GENESIS_BYTES
    return False


def open_filled(path: Path, genesis: Genesis, shard_id: ShardId, sharers: int = 1) -> LevelDBStore:
    """The database with a state in it. Raises Unavailable, Corrupt."""
    store = open_database(path, shard_id, sharers)
    with ExitStack() as on_failure:
        on_failure.callback(store.close)
        if not is_created(store):
            with _filling:
                open_shard(store, genesis, shard_id)
        on_failure.pop_all()
    return store


async def open_in_thread(path: Path, genesis: Genesis, shard_id: ShardId) -> LevelDBStore:
    """Like `open_filled`. If it is cancelled, it ends only once the database is closed, and free for the next."""
    opening = asyncio.get_running_loop().run_in_executor(
        None, open_filled, path, genesis, shard_id
    )
    try:
        return await asyncio.shield(opening)
    except asyncio.CancelledError:
        with suppress(QuarkparsecError):  # the next one to open it will meet that again
            (await opening).close()
        raise

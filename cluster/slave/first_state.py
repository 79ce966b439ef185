"""Opens a shard's database, and fills a new one from the genesis file.

A large genesis file takes seconds or minutes. So a thread does this, and the slave keeps answering its peers.
The master of such a chain has all slaves do it before the chain begins, and takes their state roots for block 0
(cluster/master/process.py).
"""

import asyncio
import threading
from collections.abc import Mapping
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from typing import Final

from cluster.bus.identity import Identity
from cluster.configuration.genesis_file import is_large
from cluster.disk.checkpoint import open_database
from cluster.disk.leveldb import ALONE, LevelDBStore, MemoryShare
from cluster.disk.shard_folders import ShardFolders
from cluster.runtime.freed_memory import return_small_objects
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import QuarkparsecError, Rejected
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.state.shard_state import is_created
from quarkparsec.types import Hash32, ShardId
from quarkparsec.wire.copies import BuildFirstStates, FirstRoots

_build_lock: Final = threading.Lock()
"""Shards are filled one by one, so that the accounts are read only once."""

_being_built: Final[dict[Path, threading.Event]] = {}
"""The databases that are being filled for the master. Each event is set once its database is closed again."""


def takes_long(path: Path, identity: Identity) -> bool:
    """Return whether opening the database at `path` must first build its state from a large genesis file."""
    is_new = not (path / "CURRENT").exists()
    return path in _being_built or (is_new and is_large(identity.folder / identity.config.genesis))


def open_filled(
    path: Path, genesis: Genesis, shard_id: ShardId, sharers: MemoryShare = ALONE
) -> LevelDBStore:
    """Open the database at `path`, and write the genesis state if it is new. Raises Unavailable, Corrupt."""
    if (is_free := _being_built.get(path)) is not None:
        is_free.wait()
    store = open_database(path, shard_id, sharers)
    with ExitStack() as on_failure:
        on_failure.callback(store.close)
        if not is_created(store):
            with _build_lock:
                open_shard(store, genesis, shard_id)
        on_failure.pop_all()
    return store


async def open_in_thread(
    path: Path, genesis: Genesis, shard_id: ShardId, sharers: MemoryShare = ALONE
) -> LevelDBStore:
    """Run `open_filled` in a thread. If cancelled, wait until the database is closed, so that it can be reopened."""
    opening = asyncio.get_running_loop().run_in_executor(
        None, open_filled, path, genesis, shard_id, sharers
    )
    try:
        return await asyncio.shield(opening)
    except asyncio.CancelledError:
        with suppress(QuarkparsecError):  # the next one to open it will meet that again
            (await opening).close()
        raise


class FirstStates:
    """Builds the genesis states for the master, on a slave that has no topology yet because the chain is new."""

    def __init__(self, genesis: Genesis, folders: ShardFolders) -> None:
        self._genesis: Final = genesis
        self._folders: Final = folders
        self._shards: tuple[ShardId, ...] = ()
        self._filled: asyncio.Future[list[Hash32]] | None = None

    async def answer(self, order: BuildFirstStates, *, has_begun: bool) -> FirstRoots:
        """Build the genesis states, and return their roots. Repeated orders share one build.

        `has_begun`: whether the slave has a topology. Raises Rejected, and the errors of building.
        """
        if self._filled is None and not has_begun:
            self._shards = order.shards
            paths = {shard_id: self._folders.shard(shard_id) for shard_id in order.shards}
            _being_built.update(dict.fromkeys(paths.values(), is_free := threading.Event()))
            self._filled = asyncio.get_running_loop().run_in_executor(
                None, self._fill, paths, is_free
            )
        if self._filled is None or order.shards != self._shards:
            raise Rejected("can't build the genesis state: already initialized")
        try:
            return FirstRoots(await asyncio.shield(self._filled))
        except OSError as error:
            raise Rejected(f"can't store the genesis state: {error}") from error

    def _fill(self, paths: Mapping[ShardId, Path], is_free: threading.Event) -> list[Hash32]:
        genesis, roots = self._genesis.for_shards(paths), []
        try:
            for shard_id, path in paths.items():
                with closing(open_database(path, shard_id)) as store:
                    state = open_shard(store, genesis, shard_id)
                    if state.head:
                        raise Rejected(f"shard {shard_id} has blocks already")
                    roots.append(state.root)
                    store.flush()  # or the event loop would replay a long log when it opens the shard
        finally:
            for path in paths.values():
                del _being_built[path]
            is_free.set()
        del genesis
        return_small_objects()
        return roots

"""The shards of a slave that are down: why, and when to reopen them.

quarkparsec/shard/failure.py decides what each of them waits for. This module checks twice a second whether it has
happened. For example, a damaged database has been replaced when another folder has its name.

The same check finds open shards whose folder was moved or deleted. Their database would keep working for a while, and
lose everything that it acknowledges. Splits, moves and repairs never rename the folder of an open shard.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from typing import Final, NamedTuple

from cluster.disk.free_space import shortage
from cluster.disk.shard_folders import ShardFolders
from cluster.limits import DISK_LOOK_MS
from cluster.runtime.driver import now_ms
from quarkparsec.shard.failure import ShardFailure, judge
from quarkparsec.types import ShardId

log = logging.getLogger("slave")


class _DownShard(NamedTuple):
    failure: ShardFailure
    folder: int | None
    """The inode number of the folder that failed, or None if the folder is gone."""


class DownShards:
    """The shards of one slave that are down."""

    def __init__(
        self,
        folders: ShardFolders,
        reopen: Callable[[ShardId], None],
        folder_gone: Callable[[ShardId], None],
        report: Callable[[ShardId, str], None],
    ) -> None:
        """`reopen` is called for a shard that may resume, `folder_gone` for an open one whose folder is gone, and
        `report` for one that has stopped, with the reason."""
        self._folders: Final = folders
        self._reopen: Final = reopen
        self._folder_gone: Final = folder_gone
        self._report: Final = report
        self._open: Final[dict[ShardId, int | None]] = {}
        """The inode number of each open shard's folder."""
        self._down: Final[dict[ShardId, _DownShard]] = {}
        self._last: Final[dict[ShardId, ShardFailure]] = {}
        self._watching: Final = asyncio.get_running_loop().create_task(self._watch())

    def __contains__(self, shard_id: ShardId) -> bool:
        return shard_id in self._down

    @property
    def shards(self) -> set[ShardId]:
        """The shards that are down."""
        return set(self._down)

    def reason(self, shard_id: ShardId) -> str:
        """Why a shard is down, and what to do. Empty if it isn't."""
        down = self._down.get(shard_id)
        return "" if down is None else down.failure.reason

    def record(self, shard_id: ShardId, error: BaseException, *, has_others: bool) -> None:
        """Record a shard that has stopped, or couldn't be opened. `has_others`: there are other replicas."""
        last = self._last.get(shard_id)
        failure = judge(shard_id, error, now_ms(), last, has_others=has_others)
        failure = failure._replace(reason=self._without_paths(failure.reason))
        self._last[shard_id] = failure
        folder = self._folders.inode(shard_id)
        opened = self._open.pop(shard_id, folder)
        failed = folder if folder == opened else None  # it has already been replaced
        self._down[shard_id] = _DownShard(failure, failed)
        log.error("shard %d is down: %s", shard_id, failure.reason)
        self._report(shard_id, failure.reason)

    def note_open(self, shard_id: ShardId) -> None:
        """Record that a shard was opened."""
        self._down.pop(shard_id, None)
        self._open[shard_id] = self._folders.inode(shard_id)

    def forget(self, shard_id: ShardId) -> None:
        """Forget a shard that this slave no longer holds."""
        self._down.pop(shard_id, None)
        self._open.pop(shard_id, None)

    def close(self) -> None:
        """Stop checking."""
        self._watching.cancel()

    def _without_paths(self, reason: str) -> str:
        """Remove the path of the data directory, because clients see these messages, too."""
        return reason.replace(f"{self._folders.path.parent}/", "")

    async def _watch(self) -> None:
        while True:
            await asyncio.sleep(DISK_LOOK_MS / 1000)
            for shard_id, opened in list(self._open.items()):
                if opened is None or self._folders.inode(shard_id) != opened:
                    self._folder_gone(shard_id)
            for shard_id, down in list(self._down.items()):
                if self._is_over(shard_id, down):
                    log.info("reopening shard %d", shard_id)
                    del self._down[shard_id]
                    self._reopen(shard_id)

    def _is_over(self, shard_id: ShardId, down: _DownShard) -> bool:
        number = self._folders.inode(shard_id)
        return down.failure.is_over(
            now_ms(),
            has_room=number is not None and not shortage(self._folders.path),
            is_replaced=number not in (None, down.folder),
        )

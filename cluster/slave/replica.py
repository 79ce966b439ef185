"""Keeps one replica of a shard equal to its leader's.

    follow      apply the leader's writes, as long as the leader keeps those that come next
    catch up    execute the blocks that were missed
    copy        fetch the whole database, because there is none here, or it is damaged

A replica that was away for a moment only follows. After a longer absence it catches up first. If anything in its
database is wrong, or its shard was split meanwhile, the database is copied anew. Until that is done, this replica
answers nothing, and the old database stays on the disk: it may be the only one left.

A database in another release's format is never replaced. The replica stops until an operator takes it away.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import secrets
from collections.abc import Callable
from pathlib import Path
from typing import Final

from cluster.disk.shard_folders import ShardFolders
from cluster.limits import DISK_LOOK_MS
from cluster.slave.backup_shard import BackupShard
from cluster.slave.first_state import open_in_thread
from cluster.slave.shard_copy import SendRequest, ShardCopy
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import Corrupt, Incompatible, PrunedHistory, QuarkparsecError, Unavailable
from quarkparsec.sync.block_replayer import OnlyGenesis
from quarkparsec.types import ShardId
from quarkparsec.wire.member_status import ReplicaReport, ReplicaStage
from quarkparsec.wire.moves import MoveId
from quarkparsec.wire.replication import StreamReport

REPLICA_RETRY_MS: Final = 1_000
"""A replica that can't catch up, because its leader or the master is away, tries again after this time."""

log = logging.getLogger("replica")


class Replica:
    """One backup replica, from its first copy on."""

    def __init__(
        self,
        genesis: Genesis,
        shard_id: ShardId,
        term: int,
        folders: ShardFolders,
        request_leader: SendRequest,
        request_master: SendRequest,
        tell_leader: Callable[[StreamReport], None],
        half_created: Callable[[ShardId], None],
        copied: Callable[[], None],
    ) -> None:
        """`term`: that of the leader. `copied` is called after each copy."""
        self.term: Final = term
        self.shard: BackupShard | None = None
        """The open database; None while it is being copied or catches up."""
        self._stage = ReplicaStage.OPENING
        self._waits_for = ""
        """Why the last attempt to catch up or to copy has failed."""
        self._genesis: Final = genesis
        self._shard_id: Final = shard_id
        self._folders: Final = folders
        self._ask_leader: Final = request_leader
        self._ask_master: Final = request_master
        self._tell_leader: Final = tell_leader
        self._half_created: Final = half_created
        self._copied: Final = copied
        self._life: Final = asyncio.get_running_loop().create_task(self._live())

    def report(self) -> ReplicaReport:
        """What this replica does."""
        if self.shard is None:
            return ReplicaReport(self._shard_id, self._stage, 0, self._waits_for)
        is_behind = self.shard.fell_behind.is_set()
        stage = ReplicaStage.CATCHING_UP if is_behind else ReplicaStage.FOLLOWING
        return ReplicaReport(self._shard_id, stage, self.shard.epoch)

    async def end(self) -> None:
        """Close the database. It stays on the disk."""
        self._life.cancel()
        await asyncio.wait((self._life,))

    def stop(self) -> None:
        """Close the database while the process ends."""
        self._life.cancel()

    async def _live(self) -> None:
        is_useless = False
        while True:
            try:
                if self._folders.shard(self._shard_id).exists() and not is_useless:
                    if await self._follow():
                        await self._catch_up()
                else:
                    await self._copy(replaces=is_useless)
                    is_useless = False
                    self._copied()
            except OnlyGenesis as reason:
                log.info("shard %d is copied: %s", self._shard_id, reason)
                is_useless = True
            except Corrupt as damage:
                log.warning(
                    "shard %d is copied anew: %s; if this repeats, check the disk",
                    self._shard_id,
                    damage,
                )
                is_useless = True
            except PrunedHistory as reason:
                log.info("shard %d is copied anew: %s", self._shard_id, reason)
                is_useless = True
                await asyncio.sleep(REPLICA_RETRY_MS / 1000)
            except Incompatible as refusal:
                await self._leave_alone(refusal)
            except (QuarkparsecError, TimeoutError, OSError) as error:
                await self._wait(str(error) or "it took too long")

    async def _wait(self, reason: str) -> None:
        if reason != self._waits_for:
            log.warning(
                "the replica of shard %d has to wait: %s; if that lasts, run quarkparsec status",
                self._shard_id,
                reason,
            )
        self._waits_for = reason
        await asyncio.sleep(REPLICA_RETRY_MS / 1000)

    async def _leave_alone(self, refusal: Incompatible) -> None:
        """Stop until the folder is gone, or another one."""
        log.error("the replica of shard %d has stopped: %s", self._shard_id, refusal)
        self._stage, self._waits_for = ReplicaStage.STOPPED, str(refusal)
        refused = found = self._folders.inode(self._shard_id)
        while found is not None and found == refused:
            await asyncio.sleep(DISK_LOOK_MS / 1000)
            found = self._folders.inode(self._shard_id)
        self._stage, self._waits_for = ReplicaStage.OPENING, ""

    async def _follow(self) -> bool:
        """Follow the leader until its writes are no longer enough. Returns False if the folder is another one now.

        Raises the error that stopped the machine.
        """
        path = self._folders.shard(self._shard_id)
        store = await open_in_thread(path, self._genesis, self._shard_id)
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(store.close)
            shard = BackupShard(
                self._genesis,
                self._shard_id,
                store,
                self.term,
                self._tell_leader,
                self._half_created,
            )
            on_failure.pop_all()
        folder = path.stat().st_ino
        try:
            shard.driver.start()
            self.shard, self._waits_for = shard, ""
            while not shard.fell_behind.is_set():
                await asyncio.wait((shard.driver.failed,), timeout=DISK_LOOK_MS / 1000)
                if shard.driver.failed.done():
                    shard.driver.failed.result()
                if self._folders.inode(self._shard_id) != folder:
                    log.warning(
                        "the folder of shard %d was moved or deleted; it is copied anew by itself",
                        self._shard_id,
                    )
                    return False
            return True
        finally:
            self.shard = None
            await asyncio.shield(
                shard.retire(Unavailable(f"shard {self._shard_id} is being closed"))
            )

    async def _catch_up(self) -> None:
        log.info("shard %d catches up", self._shard_id)
        self._stage = ReplicaStage.CATCHING_UP
        copy = self._copy_in(self._folders.shard(self._shard_id), self._new_id())
        try:
            await copy.catch_up()
        finally:
            await asyncio.shield(copy.close())

    async def _copy(self, *, replaces: bool) -> None:
        """Copy the leader's database. `replaces`: instead of one that is here, which is deleted in the end."""
        copy_id = self._new_id()
        log.info("copying shard %d from its leader", self._shard_id)
        self._stage = ReplicaStage.COPYING
        copy = self._copy_in(self._folders.copy(self._shard_id, copy_id), copy_id)
        is_made = False
        try:
            await copy.make()
            await copy.catch_up()
            is_made = True
        finally:
            await asyncio.shield(copy.close())
            if not is_made:
                await asyncio.to_thread(self._folders.discard_copy, self._shard_id, copy_id)
        if replaces:
            await asyncio.to_thread(self._folders.discard, self._shard_id)
        if self._folders.shard(
            self._shard_id
        ).exists():  # a split has just made the same half here
            await asyncio.to_thread(self._folders.discard_copy, self._shard_id, copy_id)
        else:
            self._folders.complete(self._shard_id, copy_id)
            self._folders.adopt(self._shard_id, copy_id)

    def _new_id(self) -> MoveId:
        return MoveId(self.term, secrets.randbits(32))

    def _copy_in(self, path: Path, copy_id: MoveId) -> ShardCopy:
        return ShardCopy(
            self._genesis, self._shard_id, copy_id, path, self._ask_leader, self._ask_master
        )

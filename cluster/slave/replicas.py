"""Opens, closes, copies and deletes the databases of a slave's replicas.

quarkparsec/replication/lifecycle.py decides what to do. This module does it, and reports the results.
"""

import asyncio
import contextlib
import logging
import secrets
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterable, Iterator
from functools import partial
from pathlib import Path
from typing import Final, Protocol

from msgspec.structs import replace

from cluster.bus.identity import Identity
from cluster.disk.leveldb import LevelDBStore, MemoryShare
from cluster.disk.monitor import disk_monitor
from cluster.disk.shard_folders import ShardFolders
from cluster.disk.threads import wait_for_threads
from cluster.limits import DISK_CHECK_MS
from cluster.runtime.driver import now_ms
from cluster.slave.first_state import open_filled, open_in_thread, takes_long
from cluster.slave.leader_shard import LeaderShard
from cluster.slave.open_shard import OpenShard
from cluster.slave.secondary_shard import SecondaryShard
from cluster.slave.shard_copy import CopyLimiter, SendRequest, ShardCopy
from quarkparsec.errors import Unavailable
from quarkparsec.primitives.effects import Tick
from quarkparsec.replication.leader import Regrouped
from quarkparsec.replication.lifecycle import (
    CloseReplica,
    CopyDatabase,
    DeleteDatabase,
    Done,
    Effect,
    Event,
    Failed,
    LeaderStopped,
    Lifecycle,
    OpenReplica,
    Regroup,
    ReplayBlocks,
    SecondaryBlocked,
)
from quarkparsec.root.topology import ShardGroup
from quarkparsec.types import ShardId
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.health import ReplicaReport, ReplicaStage
from quarkparsec.wire.moves import MoveId
from quarkparsec.wire.replication import FromLeader, StreamReport

log = logging.getLogger("replica")


class Peers(Protocol):
    """The other slaves."""

    async def request(self, name: str, query: Message) -> Message:
        """Send `query` to slave `name`, and return its response. Raises Unavailable."""

    def notify(self, name: str, message: Message) -> None:
        """Send slave `name` a one-way message. It is dropped if that slave is disconnected."""

    def connected(self) -> Collection[str]:
        """Return the names of the connected slaves."""


class Leaders(Protocol):
    """The part of a slave that serves the shards which it leads."""

    @property
    def sharers(self) -> MemoryShare:
        """How many databases share the memory for their buffers. Those of secondaries count, too."""

    def bring_up(self, shard_id: ShardId, store: LevelDBStore, group: ShardGroup) -> LeaderShard:
        """Start a leader on its open database. Raises Corrupt."""

    def serve(self) -> None:
        """Refill the txpools of the leaders that were just started, and resume the requests that wait for them."""

    def take_down(self, shard: LeaderShard, error: BaseException | None) -> Unavailable:
        """Stop serving a shard. Returns the error for the requests that wait for it."""

    def note_stop(self, shard_id: ShardId, error: BaseException) -> None:
        """Log and report that the leader of `shard_id` has failed, or couldn't be opened."""


class Replicas:
    """The driver of a slave's `Lifecycle`, and its `Databases`."""

    def __init__(
        self,
        identity: Identity,
        name: str,
        folders: ShardFolders,
        leaders: Leaders,
        peers: Peers,
        request_master: SendRequest,
    ) -> None:
        self.lifecycle: Final = Lifecycle(name, self, identity.genesis.shard_count)
        self.copy_limiter: Final = CopyLimiter()
        self._identity: Final = identity
        self._genesis: Final = identity.genesis
        self._folders: Final = folders
        self._leaders: Final = leaders
        self._peers: Final = peers
        self._request_master: Final = request_master
        self._running: Final[dict[ShardId, OpenShard]] = {}
        self._tasks: Final[dict[ShardId, asyncio.Task[None]]] = {}
        self._copies: Final[dict[ShardId, ShardCopy]] = {}
        self._is_closed = False
        self._timer = asyncio.get_running_loop().call_later(DISK_CHECK_MS / 1000, self._tick)

    def step(self, event: Event, *, may_block: bool = False) -> None:
        """Feed the machine an event. `may_block`: no quorum needs the event loop, so leaders open on it."""
        if not self._is_closed:
            for effect in self.lifecycle.step(now_ms(), event):
                self._carry_out(effect, may_block=may_block)

    def shard(self, shard_id: ShardId) -> SecondaryShard | None:
        """Return the secondary of `shard_id`, or None unless its database is open."""
        shard = self._running.get(shard_id)
        return shard if isinstance(shard, SecondaryShard) else None

    def open(self) -> list[SecondaryShard]:
        """Return the secondaries whose databases are open."""
        return [shard for shard in self._running.values() if isinstance(shard, SecondaryShard)]

    def handle_leader_message(self, message: FromLeader) -> None:
        """Pass a leader's `message` to the secondary of its shard, if that is open."""
        if (shard := self.shard(message.shard_id)) is not None:
            shard.driver.step(message)

    def report(self, shard_id: ShardId) -> ReplicaReport:
        """Return the status of the local replica of `shard_id`, for the master."""
        shard = self._running.get(shard_id)
        if isinstance(shard, LeaderShard):
            return shard.report()
        if isinstance(shard, SecondaryShard) and shard.machine.is_attached:
            return ReplicaReport(shard_id, ReplicaStage.FOLLOWING, shard.epoch)
        stage, _ = self.lifecycle.status(shard_id)
        progress = copy.position if (copy := self._copies.get(shard_id)) else 0
        return ReplicaReport(shard_id, stage, 0, self.reason(shard_id), progress=progress)

    def reason(self, shard_id: ShardId) -> str:
        """Return the last error of the replica. Clients see it, too, so the path of the data directory is removed."""
        _, reason = self.lifecycle.status(shard_id)
        return reason.replace(f"{self._folders.path.parent}/", "")

    async def settled(self, shard_id: ShardId) -> None:
        """Wait until no task is using a shard's folder."""
        while (task := self._tasks.get(shard_id)) is not None and not task.done():
            await asyncio.wait((task,))

    def close(self) -> None:
        """End all tasks, and close all databases."""
        self._is_closed = True
        self._timer.cancel()
        for task in self._tasks.values():
            task.cancel()
        wait_for_threads()
        for shard in list(self._running.values()):
            if isinstance(shard, LeaderShard):
                shard.close()
            else:
                self._close(CloseReplica(shard.shard_id, None))

    # --- what the machine reads

    def stored(self) -> Iterable[ShardId]:
        return self._folders.shards()

    def identity(self, shard_id: ShardId) -> int | None:
        return self._folders.inode(shard_id)

    def location(self, shard_id: ShardId) -> str:
        return str(self._folders.shard(shard_id))

    def shard_count(self, shard_id: ShardId) -> int:
        return self._running[shard_id].shard_count

    def has_room(self) -> bool:
        return not disk_monitor.hindrance(self._folders.path)

    # --- effects

    def _tick(self) -> None:
        self._timer = asyncio.get_running_loop().call_later(DISK_CHECK_MS / 1000, self._tick)
        self.step(Tick())

    def _carry_out(self, effect: Effect, *, may_block: bool) -> None:
        shard_id = effect.shard_id
        folder = self._folders.shard(shard_id)
        match effect:
            case OpenReplica(leads=True) if may_block and not takes_long(folder, self._identity):
                with self._reporting_outcome(shard_id):
                    sharers = self._leaders.sharers
                    self._run(effect, open_filled(folder, self._genesis, shard_id, sharers))
            case OpenReplica():
                self._start(shard_id, partial(self._open, effect, folder))
            case CloseReplica():
                self._close(effect)
            case ReplayBlocks():
                self._start(shard_id, partial(self._replay, effect, folder))
            case CopyDatabase():
                self._start(shard_id, partial(self._copy, effect))
            case DeleteDatabase():
                log.info("shard %d has moved away; deleting its database", shard_id)
                self._start(shard_id, partial(asyncio.to_thread, self._folders.discard, shard_id))
            case Regroup():
                self._running[shard_id].driver.step(Regrouped(effect.replicas))
            case LeaderStopped():
                self._leaders.note_stop(shard_id, effect.error)
            case SecondaryBlocked():
                _log_blocked(effect, self.lifecycle.status(shard_id)[1])

    def _start(self, shard_id: ShardId, work: Callable[[], Awaitable[object]]) -> None:
        async def run() -> None:
            with self._reporting_outcome(shard_id, task):
                await work()

        task = self._tasks[shard_id] = asyncio.create_task(run())

    @contextlib.contextmanager
    def _reporting_outcome(
        self, shard_id: ShardId, task: asyncio.Task[None] | None = None
    ) -> Iterator[None]:
        """Report the outcome of the enclosed task to the machine, unless the machine has cancelled `task`."""
        outcome: Done | Failed = Done(shard_id)
        try:
            yield
        except Exception as error:  # noqa: BLE001 - the other shards must continue
            outcome = Failed(shard_id, error)
        if task is None or not task.cancelling():
            self.step(outcome)

    async def _open(self, order: OpenReplica, folder: Path) -> None:
        sharers = self._leaders.sharers
        self._run(order, await open_in_thread(folder, self._genesis, order.shard_id, sharers))
        if order.leads:
            self._leaders.serve()

    def _run(self, order: OpenReplica, store: LevelDBStore) -> None:
        """Start a replica's machine. If that fails, close the database, so that it can be reopened."""
        shard_id, group, leads = order
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(store.close)
            if leads:
                shard: OpenShard = self._leaders.bring_up(shard_id, store, group)
            else:
                tell = partial(self._send_to_leader, group.leader)
                shard = SecondaryShard(self._genesis, shard_id, store, group.term, tell, self.step)
                shard.driver.start()
            on_failure.pop_all()
        self._running[shard_id] = shard
        shard.driver.failed.add_done_callback(partial(self._note_failure, shard))

    def _send_to_leader(self, leader: str, report: StreamReport) -> None:
        """Send a secondary's `report` to `leader`. A hanging disk isn't reported as writing, so the leader doesn't
        wait for it.
        """
        hangs = bool(disk_monitor.state.fault)
        self._peers.notify(leader, replace(report, is_writing=False) if hangs else report)

    def _note_failure(self, shard: OpenShard, failed: asyncio.Future[None]) -> None:
        error = None if failed.cancelled() else failed.exception()
        if error is not None and self._running.get(shard.shard_id) is shard:
            self.step(Failed(shard.shard_id, error))

    def _close(self, order: CloseReplica) -> None:
        shard_id = order.shard_id
        shard = self._running.pop(shard_id, None)
        if shard is None:
            (task := self._tasks[shard_id]).cancel()
            self._start(shard_id, partial(asyncio.wait, (task,)))
            return
        shard.driver.stop()
        reason = Unavailable(f"shard {shard_id} is being closed")
        if isinstance(shard, LeaderShard):
            reason = self._leaders.take_down(shard, order.error)
        closing = asyncio.create_task(shard.retire(reason))
        self._start(shard_id, partial(asyncio.shield, closing))

    async def _replay(self, order: ReplayBlocks, folder: Path) -> None:
        log.info("shard %d is catching up with its leader", order.shard_id)
        async with self._fetching(order, _new_id(order.group), folder) as copy:
            await copy.catch_up()

    async def _copy(self, order: CopyDatabase) -> None:
        shard_id, copy_id, folders = order.shard_id, _new_id(order.group), self._folders
        log.info("copying shard %d from its leader", shard_id)
        try:
            async with self._fetching(order, copy_id, folders.copy(shard_id, copy_id)) as copy:
                await copy.make()
                await copy.catch_up()
            if folders.inode(shard_id) in (None, order.replaces):
                folders.replace(shard_id, copy_id)
        finally:
            await _finish_despite_cancel(
                asyncio.to_thread(folders.discard_copy, shard_id, copy_id)
            )

    @contextlib.asynccontextmanager
    async def _fetching(
        self, order: ReplayBlocks | CopyDatabase, copy_id: MoveId, folder: Path
    ) -> AsyncIterator[ShardCopy]:
        ask = partial(self._peers.request, order.group.leader)
        copy = ShardCopy(
            self._genesis,
            order.shard_id,
            copy_id,
            folder,
            ask,
            self._request_master,
            self.copy_limiter,
        )
        self._copies[order.shard_id] = copy
        try:
            yield copy
        finally:
            del self._copies[order.shard_id]
            await _finish_despite_cancel(copy.close())


def _new_id(group: ShardGroup) -> MoveId:
    return MoveId(group.term, secrets.randbits(32))


async def _finish_despite_cancel(work: Awaitable[None]) -> None:
    """Wait for `work` even if the caller is cancelled, so that the next task finds the folder free."""
    done = asyncio.ensure_future(work)
    try:
        await asyncio.shield(done)
    finally:
        await asyncio.wait((done,))


def _log_blocked(blocked: SecondaryBlocked, reason: str) -> None:
    shard_id, stage, is_damaged = blocked
    if stage is ReplicaStage.STOPPED:
        log.error("the replica of shard %d has stopped: %s", shard_id, reason)
    elif stage is not ReplicaStage.COPYING:
        log.warning(
            "the replica of shard %d can't follow its leader yet: %s; if that lasts, run quarkparsec status",
            shard_id,
            reason,
        )
    elif is_damaged:
        log.warning(
            "shard %d is copied anew: %s; if this repeats, check the disk", shard_id, reason
        )
    else:
        log.info("shard %d is copied anew: %s", shard_id, reason)

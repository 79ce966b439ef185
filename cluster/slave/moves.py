"""A slave's part in moves: it copies the shards that are coming here, and serves copies of those that are leaving.

The state machine in quarkparsec/replication/moves/arrival.py decides what to do. This module does it, and reports the
results to that machine.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterable
from typing import Any, Final

from cluster.slave.lane_links import LaneLinks
from cluster.slave.leader_shard import LeaderShard
from cluster.slave.shard_copy import SendRequest, ShardCopy
from cluster.slave.shard_registry import ShardRegistry
from cluster.slave.snapshots import Snapshots
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import QuarkparsecError
from quarkparsec.limits import RESEND_MS
from quarkparsec.replication.moves import arrival
from quarkparsec.replication.moves.arrival import (
    Arrival,
    CopyHasFailed,
    CopyIsClose,
    CopyIsComplete,
    MasterDown,
    MasterUp,
    SendReport,
    ShardsAssigned,
)
from quarkparsec.types import ShardId
from quarkparsec.wire.copies import CopyQuery
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.moves import EndMove, MoveId, MoveOrder

log = logging.getLogger("moves")


class SlaveMoves:
    """All moves to or from one slave."""

    def __init__(
        self,
        genesis: Genesis,
        registry: ShardRegistry,
        lanes: LaneLinks,
        assigned: Iterable[ShardId],
        request_master: SendRequest,
        notify_master: Callable[[Message], None],
    ) -> None:
        """`assigned`: the shards that this slave holds according to the saved topology."""
        self._genesis: Final = genesis
        self._registry: Final = registry
        self._folders: Final = registry.folders
        self._lanes: Final = lanes
        self._request_master: Final = request_master
        self._notify_master: Final = notify_master
        self._snapshots: Final = Snapshots()
        self._copies: Final[dict[MoveId, ShardCopy]] = {}
        self._work: Final[dict[MoveId, asyncio.Task[None]]] = {}
        """The current task of each copy."""
        self._cleanups: Final[set[asyncio.Task[None]]] = set()
        self._arrival: Final = Arrival(self._recover_copies(frozenset(assigned)))
        self._ticker: Final = asyncio.get_running_loop().create_task(self._report())

    # --- events

    def take(self, order: MoveOrder) -> None:
        """Carry out an order of the master."""
        if isinstance(order, EndMove):
            self._snapshots.drop(order.shard_id, order.move)
        self._step(order)

    def meet_master(self) -> None:
        """Repeat the last report to a master that has just connected."""
        self._step(MasterUp())

    def lose_master(self) -> None:
        """Handle the loss of the master's connection, which aborts a cutover in progress."""
        self._step(MasterDown())

    def follow(self, shards: Iterable[ShardId]) -> None:
        """Adopt the complete copy of any of `shards`, which the topology assigns to this slave, as its database."""
        self._step(ShardsAssigned(frozenset(shards)))

    async def handle(self, shard: LeaderShard, query: CopyQuery) -> Message:
        """Answer a slave that copies one of the shards here. Raises Unavailable."""
        return await self._snapshots.handle(shard, query)

    def close(self) -> None:
        """Stop all copies."""
        self._ticker.cancel()
        for task in (*self._work.values(), *self._cleanups):
            task.cancel()
        self._snapshots.close()

    # --- the state machine

    def _step(self, event: arrival.Event) -> None:
        for effect in self._arrival.step(event):
            self._carry_out(effect)

    def _carry_out(self, effect: arrival.Effect) -> None:
        match effect:
            case SendReport():
                self._notify_master(effect.report)
            case arrival.Copy():
                self._start(effect.move, self._copy(effect))
            case arrival.Complete():
                self._start(effect.move, self._complete(effect))
            case arrival.Discard():
                self._clean_up(self._discard(effect))
            case arrival.Adopt():
                self._adopt(effect)

    # --- a shard arrives

    async def _copy(self, effect: arrival.Copy) -> None:
        shard_id, move, source = effect
        log.info("copying shard %d from %s", shard_id, source)
        await self._registry.retired(shard_id)
        copy = ShardCopy(
            self._genesis,
            shard_id,
            move,
            self._folders.copy(shard_id, move),
            lambda query: self._lanes.request(source, query),
            self._request_master,
            self._registry.replicas.copy_limiter,
        )
        self._copies[move] = copy
        await copy.make()
        self._step(CopyIsClose(move))
        await copy.keep_up()

    async def _complete(self, effect: arrival.Complete) -> None:
        copy = self._copies[effect.move]
        await copy.complete(effect.block_hash)
        self._folders.complete(effect.shard_id, effect.move)
        self._step(CopyIsComplete(effect.move))

    def _adopt(self, effect: arrival.Adopt) -> None:
        shard_id, move = effect
        self._folders.adopt(shard_id, move)
        self._work.pop(move, None)
        copy = self._copies.pop(move, None)
        if copy is not None:
            self._clean_up(copy.close())
        log.info("shard %d has moved here", shard_id)

    async def _discard(self, effect: arrival.Discard) -> None:
        work = self._work.pop(effect.move, None)
        if work is not None:
            work.cancel()
            await asyncio.gather(work, return_exceptions=True)
        copy = self._copies.pop(effect.move, None)
        if copy is not None:
            await copy.close()
        await asyncio.to_thread(self._folders.discard_copy, effect.shard_id, effect.move)

    def _recover_copies(self, assigned: frozenset[ShardId]) -> arrival.Whole | None:
        """Clean up the complete copies that an earlier process has left, and return the one that is still undecided.

        A copy of a shard in `assigned` becomes its database, if that is missing. Of the copies of other shards, the
        latest waits for the master's decision. All remaining copies are deleted.
        """
        undecided = None
        for whole in sorted(self._folders.whole(), key=lambda whole: whole.move, reverse=True):
            is_assigned = whole.shard_id in assigned
            if is_assigned and not self._folders.shard(whole.shard_id).exists():
                self._folders.adopt(*whole)
            elif is_assigned or undecided is not None:
                self._folders.discard_copy(*whole)
            else:
                undecided = whole
        return undecided

    # --- tasks

    def _start(self, move: MoveId, work: Awaitable[None]) -> None:
        """Start a copy's next task. It replaces the previous one."""
        before = self._work.get(move)
        self._work[move] = asyncio.ensure_future(self._run_after(move, before, work))

    async def _run_after(
        self, move: MoveId, before: asyncio.Task[None] | None, work: Awaitable[None]
    ) -> None:
        if before is not None:
            before.cancel()
            await asyncio.gather(before, return_exceptions=True)
        try:
            await work
        except (QuarkparsecError, TimeoutError, OSError) as error:
            log.warning(
                "copying a shard failed: %s; it stays where it is, so move it again", error
            )
            self._step(CopyHasFailed(move, str(error) or "timed out"))

    def _clean_up(self, work: Any) -> None:
        """Run the cleanup `work` as a background task."""
        task = asyncio.get_running_loop().create_task(work)
        self._cleanups.add(task)
        task.add_done_callback(self._cleanups.discard)

    async def _report(self) -> None:
        """Report the progress of a copy from time to time."""
        while True:
            await asyncio.sleep(RESEND_MS / 1000)
            if isinstance(self._arrival.state, arrival.Copying | arrival.Following):
                copy = self._copies.get(self._arrival.state.move)
                if copy is not None:
                    self._notify_master(copy.progress)

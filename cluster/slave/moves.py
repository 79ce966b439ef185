"""A slave's part in moves: it copies the shards that are coming here, and serves copies of those that are leaving.

The state machine in quarkparsec/replication/moves/arrival.py decides what to do. This module does it, and reports the
results to that machine.
"""

from __future__ import annotations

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
from quarkparsec.replication.moves import arrival as coming
from quarkparsec.replication.moves.arrival import (
    Arrival,
    Given,
    HasCome,
    HasFailed,
    IsWhole,
    MasterDown,
    MasterUp,
    Say,
)
from quarkparsec.types import ShardId
from quarkparsec.wire.copies import CopyQuery
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.moves import ClosePool, EndMove, MoveId, MoveOrder, PoolClosed

log = logging.getLogger("moves")


class SlaveMoves:
    """All moves to or from one slave."""

    def __init__(
        self,
        genesis: Genesis,
        registry: ShardRegistry,
        lanes: LaneLinks,
        given: Iterable[ShardId],
        request_master: SendRequest,
        tell_master: Callable[[Message], None],
    ) -> None:
        """`given` are the shards that this slave holds according to the saved topology."""
        self._genesis: Final = genesis
        self._registry: Final = registry
        self._folders: Final = registry.folders
        self._lanes: Final = lanes
        self._ask_master: Final = request_master
        self._tell_master: Final = tell_master
        self._snapshots: Final = Snapshots()
        self._copies: Final[dict[MoveId, ShardCopy]] = {}
        self._work: Final[dict[MoveId, asyncio.Task[None]]] = {}
        """The current task of each copy."""
        self._endings: Final[set[asyncio.Task[None]]] = set()
        self._arrival: Final = Arrival(self._decide_on_whole(frozenset(given)))
        self._ticker: Final = asyncio.get_running_loop().create_task(self._report())

    # --- events

    def take(self, order: MoveOrder) -> None:
        """Carry out an order of the master."""
        if isinstance(order, ClosePool):
            self._tell_master(PoolClosed(order.shard_id, order.move))
            return
        if isinstance(order, EndMove):
            self._snapshots.drop(order.shard_id, order.move)
        self._arrive(order)

    def meet_master(self) -> None:
        """The master has connected."""
        self._arrive(MasterUp())

    def lose_master(self) -> None:
        """The connection to the master was lost."""
        self._arrive(MasterDown())

    def follow(self, shards: Iterable[ShardId]) -> None:
        """The topology gives this slave these shards. The copies of newly arrived ones become their databases."""
        self._arrive(Given(frozenset(shards)))

    async def handle(self, shard: LeaderShard, query: CopyQuery) -> Message:
        """Answer a slave that copies one of the shards here. Raises Unavailable."""
        return await self._snapshots.handle(shard, query)

    def close(self) -> None:
        """Stop all copies."""
        self._ticker.cancel()
        for task in (*self._work.values(), *self._endings):
            task.cancel()
        self._snapshots.close()

    # --- the state machine

    def _arrive(self, event: coming.Event) -> None:
        for effect in self._arrival.step(event):
            self._carry_out(effect)

    def _carry_out(self, effect: coming.Effect) -> None:
        match effect:
            case Say():
                self._tell_master(effect.report)
            case coming.Copy():
                self._start(effect.move, self._copy(effect))
            case coming.Complete():
                self._start(effect.move, self._complete(effect))
            case coming.Discard():
                self._end(self._discard(effect))
            case coming.Adopt():
                self._adopt(effect)

    # --- a shard arrives

    async def _copy(self, effect: coming.Copy) -> None:
        shard_id, move, source = effect
        log.info("copying shard %d from %s", shard_id, source)
        await self._registry.retired(shard_id)
        copy = ShardCopy(
            self._genesis,
            shard_id,
            move,
            self._folders.copy(shard_id, move),
            lambda query: self._lanes.request(source, query),
            self._ask_master,
            self._registry.replicas.copy_limiter,
        )
        self._copies[move] = copy
        await copy.make()
        self._arrive(HasCome(move))
        await copy.keep_up()

    async def _complete(self, effect: coming.Complete) -> None:
        copy = self._copies[effect.move]
        await copy.complete(effect.block_hash)
        self._folders.complete(effect.shard_id, effect.move)
        self._arrive(IsWhole(effect.move))

    def _adopt(self, effect: coming.Adopt) -> None:
        shard_id, move = effect
        self._folders.adopt(shard_id, move)
        self._work.pop(move, None)
        copy = self._copies.pop(move, None)
        if copy is not None:
            self._end(copy.close())
        log.info("shard %d has moved here", shard_id)

    async def _discard(self, effect: coming.Discard) -> None:
        work = self._work.pop(effect.move, None)
        if work is not None:
            work.cancel()
            await asyncio.gather(work, return_exceptions=True)
        copy = self._copies.pop(effect.move, None)
        if copy is not None:
            await copy.close()
        await asyncio.to_thread(self._folders.discard_copy, effect.shard_id, effect.move)

    def _decide_on_whole(self, given: frozenset[ShardId]) -> coming.Whole | None:
        """Decide about complete copies that an earlier process left.

        The latest one is the shard, or waits until the master decides. All others are deleted.
        """
        undecided = None
        for whole in sorted(self._folders.whole(), key=lambda whole: whole.move, reverse=True):
            is_given = whole.shard_id in given
            if is_given and not self._folders.shard(whole.shard_id).exists():
                self._folders.adopt(*whole)
            elif is_given or undecided is not None:
                self._folders.discard_copy(*whole)
            else:
                undecided = whole
        return undecided

    # --- tasks

    def _start(self, move: MoveId, work: Awaitable[None]) -> None:
        """Start a copy's next task. It replaces the previous one."""
        before = self._work.get(move)
        self._work[move] = asyncio.ensure_future(self._try(move, before, work))

    async def _try(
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
            self._arrive(HasFailed(move, str(error) or "it took too long"))

    def _end(self, work: Any) -> None:
        """Clean up in the background."""
        task = asyncio.get_running_loop().create_task(work)
        self._endings.add(task)
        task.add_done_callback(self._endings.discard)

    async def _report(self) -> None:
        """Report the progress of a copy from time to time."""
        while True:
            await asyncio.sleep(RESEND_MS / 1000)
            if isinstance(self._arrival.state, coming.Copying | coming.Following):
                copy = self._copies.get(self._arrival.state.move)
                if copy is not None:
                    self._tell_master(copy.progress)

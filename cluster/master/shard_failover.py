"""Shard failover: replaces the leaders that are away or unable, and lets the first replicas lead again later.

quarkparsec/root/failover/leader_change.py decides when a shard needs another leader, and who that is.
This module asks the replicas what they have.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Mapping
from typing import Final

from cluster.bus.connection import Connection
from cluster.master.moves import MasterMoves
from cluster.runtime.driver import Driver, now_ms
from quarkparsec.errors import QuarkparsecError, Unavailable
from quarkparsec.root.failover.eligibility import Eligibility
from quarkparsec.root.failover.leader_change import Inquiry, LeaderChanges
from quarkparsec.root.failover.shard_failover import has_block, is_close, misplaced
from quarkparsec.root.machine import RootMachine
from quarkparsec.types import ShardId
from quarkparsec.wire.replication import ReadReplica, ReplicaState

FAILOVER_POLL_MS: Final = 100
"""How often the master looks for shards without a leader."""

REPLICA_RESPONSE_MS: Final = 1_000
"""Replicas that take longer aren't considered as leaders. One answers within milliseconds, unless it is opening."""

HANDOVER_MS: Final = 5_000
"""A shard is held for at most this long while its leader hands over. That usually takes 0.1 seconds."""

HANDOVER_POLL_MS: Final = 10
"""How often the master looks whether the shard is held, and then whether the new leader has its last block."""

FILL_UP_PAUSE_MS: Final = 500
"""The time between two changes to the number of replicas, so that the shards have joined again by then."""

log = logging.getLogger("master")


class ShardFailover:
    """The leaders of all shards."""

    def __init__(
        self,
        machine: RootMachine,
        driver: Driver,
        moves: MasterMoves,
        slaves: Mapping[str, Connection],
        eligibility: Eligibility,
        replicas: int,
    ) -> None:
        """`slaves` are the connected ones. `replicas`: how many each shard should have."""
        self._moves: Final = moves
        self._replicas: Final = replicas
        self._machine: Final = machine
        self._driver: Final = driver
        self._slaves: Final = slaves
        self._changes: Final = LeaderChanges(now_ms(), machine, eligibility)
        self._detector: Final = self._changes.detector
        self._watching: Final = asyncio.get_running_loop().create_task(self._watch())
        self._watching.add_done_callback(self._ended)

    def close(self) -> None:
        """Appoint nobody any more."""
        self._watching.cancel()

    def _ended(self, watching: asyncio.Task[None]) -> None:
        """Stop the master if the watching task has failed, so that it starts again. Without that task, shards would
        stay away."""
        if not watching.cancelled() and (error := watching.exception()) is not None:
            self._driver.fail(error)

    async def _watch(self) -> None:
        while self._replicas > 1 or any(
            len(group.replicas) > 1 for group in self._machine.topology.groups
        ):
            await asyncio.sleep(FAILOVER_POLL_MS / 1000)
            await asyncio.gather(*map(self._care_for, self._changes.inquiries(now_ms())))
            if not self._detector.is_calm(now_ms()):
                continue
            # Only one shard can be held, so a handover that isn't needed would delay a move.
            if not self._moves.mover.under_way:
                await self._spread()
            self._fill_up()

    async def _spread(self) -> None:
        """Let the first replica of a shard lead again, so that the leaders are as evenly spread as at first."""
        found = misplaced(self._machine.topology.groups, self._changes.able)
        if found is None:
            return
        shard_id, slave = found
        if not is_close(await self._ask(slave, shard_id), self._machine.head.number):
            self._detector.disturb(now_ms())  # it is being copied, or catches up
            return
        if self._moves.mover.under_way:  # a move has begun meanwhile
            return
        try:
            self._driver.run(lambda: self._machine.hold(now_ms(), shard_id))
        except QuarkparsecError:  # shards are moving or being split
            return
        try:
            async with asyncio.timeout(HANDOVER_MS / 1000):
                await self._hand_over(shard_id, slave)
        except (QuarkparsecError, TimeoutError) as failure:
            reason = str(failure) or "the handover took too long"
            log.warning(
                "%s can't lead shard %d yet: %s; if this repeats, read its log",
                slave,
                shard_id,
                reason,
            )
            self._detector.disturb(now_ms())
            with contextlib.suppress(QuarkparsecError):
                self._driver.run(lambda: self._machine.release(now_ms(), shard_id))

    def _fill_up(self) -> None:
        """Give each shard as many replicas as the configuration says, one change after the other."""
        try:
            if self._moves.fill_up(self._replicas):
                self._detector.disturb(now_ms(), FILL_UP_PAUSE_MS)
        except QuarkparsecError as failure:
            log.warning(
                "a shard has the wrong number of replicas: %s; start the slaves that are away, or add one",
                failure,
            )
            self._detector.disturb(now_ms())

    async def _hand_over(self, shard_id: ShardId, slave: str) -> None:
        """Let a replica lead, once the shard is held and the replica has its last block."""
        replica: ReplicaState | None = None
        while replica is None:
            await asyncio.sleep(HANDOVER_POLL_MS / 1000)
            member = self._machine.members[shard_id]
            if not (member.joined or member.is_held):
                raise Unavailable(member.absence)
            if member.is_held:
                state = await self._ask(slave, shard_id)
                block_hash = self._machine.head.summaries[shard_id].block_hash
                replica = state if has_block(state, block_hash) else None
        self._driver.run(lambda: self._machine.lead(now_ms(), shard_id, slave, replica))
        log.info("%s leads shard %d now", slave, shard_id)

    async def _care_for(self, inquiry: Inquiry) -> None:
        """Ask the replicas of a shard what they have, and let a better one lead."""
        shard_id, group, names, deposes = inquiry
        answers = await asyncio.gather(*(self._ask(name, shard_id) for name in names))
        replicas = {name: it for name, it in zip(names, answers, strict=True) if it is not None}
        leader = self._changes.choose(now_ms(), inquiry, replicas)
        if leader is None:
            return
        replica = replicas[leader]
        try:
            self._driver.run(
                lambda: self._machine.lead(now_ms(), shard_id, leader, replica, deposes)
            )
        except QuarkparsecError as refusal:  # it will be tried again
            log.info("%s can't lead shard %d yet: %s", leader, shard_id, refusal)
        else:
            self._detector.appoint(now_ms(), shard_id)
            log.info("%s leads shard %d now, instead of %s", leader, shard_id, group.leader)

    async def _ask(self, name: str, shard_id: ShardId) -> ReplicaState | None:
        """What a replica has; None if its slave is away, refuses, or takes too long."""
        connection = self._slaves.get(name)
        if connection is None:
            return None
        try:
            answer = await connection.request(ReadReplica(shard_id), REPLICA_RESPONSE_MS)
        except QuarkparsecError:
            return None
        return answer if isinstance(answer, ReplicaState) else None

"""Shard failover: replaces the leaders that are disconnected or ineligible, and later hands each shard back
to its preferred replica.

quarkparsec/root/failover/promotions.py decides when a shard needs another leader, and who that is.
This module asks the replicas what they have, and runs the timer.
"""

import asyncio
import contextlib
import logging
from collections.abc import Mapping
from typing import Any, Final

from cluster.bus.connection import Connection
from cluster.master.health import HealthMonitor
from cluster.master.moves import MasterMoves
from cluster.runtime.driver import Driver, now_ms
from quarkparsec.errors import QuarkparsecError, Unavailable
from quarkparsec.limits import RESPONSE_TIMEOUT_MS
from quarkparsec.primitives.effects import WakeAt
from quarkparsec.root.failover.eligibility import Eligibility
from quarkparsec.root.failover.promotions import (
    FAILOVER_POLL_MS,
    AskReplica,
    Effect,
    Event,
    FailoverTick,
    Promotions,
    ReplicaAnswered,
    ReplicaPromoted,
    RootStepped,
    TransferFailed,
)
from quarkparsec.root.machine import RootMachine
from quarkparsec.wire.replication import ReadReplica, ReplicaState

log = logging.getLogger("master")


class ShardFailover:
    """The driver of `Promotions`."""

    def __init__(
        self,
        machine: RootMachine,
        driver: Driver,
        moves: MasterMoves,
        slaves: Mapping[str, Connection],
        eligibility: Eligibility,
        health: HealthMonitor,
    ) -> None:
        """`slaves` are the connected ones."""
        self._moves: Final = moves
        self._health: Final = health
        self._machine: Final = machine
        self._driver: Final = driver
        self._slaves: Final = slaves
        self._promotions: Final = Promotions(now_ms(), machine, eligibility)
        self._queries: Final[set[asyncio.Task[None]]] = set()
        self._loop: Final = asyncio.get_running_loop()
        self._timer = self._loop.call_later(FAILOVER_POLL_MS / 1000, self._tick)

    def close(self) -> None:
        """Stop the timer, and cancel the open queries to replicas."""
        self._timer.cancel()
        for task in self._queries:
            task.cancel()

    def _tick(self) -> None:
        groups = self._machine.topology.groups
        # Each step sets the next timer. So a cluster that neither has nor will get replicas stops polling here.
        if self._health.config.replicas > 1 or any(len(group.replicas) > 1 for group in groups):
            self._step(FailoverTick(is_moving=bool(self._moves.movers.under_way)))

    def _step(self, event: Event) -> None:
        """Take a step within the root machine's driver, so that a bug stops the master, which then starts again."""

        def step() -> list[Any]:
            for effect in self._promotions.step(now_ms(), event):
                self._carry_out(effect)
            return []

        with contextlib.suppress(Unavailable):  # the master has stopped
            self._driver.run(step)

    def _carry_out(self, effect: Effect) -> None:
        match effect:
            case RootStepped(effects):
                self._driver.run(lambda: effects)
            case AskReplica():
                self._queries.add(task := self._loop.create_task(self._query_replica(effect)))
                task.add_done_callback(self._queries.discard)
            case WakeAt(at_ms):
                self._timer.cancel()
                self._timer = self._loop.call_later((at_ms - now_ms()) / 1000, self._tick)
            case ReplicaPromoted(shard_id, slave, ""):
                log.info("%s leads shard %d now", slave, shard_id)
            case ReplicaPromoted(shard_id, slave, former):
                log.info("%s leads shard %d now, instead of %s", slave, shard_id, former)
            case TransferFailed(shard_id, slave, reason):
                log.warning(
                    "%s can't lead shard %d yet: %s; if this repeats, read its log",
                    slave,
                    shard_id,
                    reason,
                )

    async def _query_replica(self, query: AskReplica) -> None:
        answer = None
        if (connection := self._slaves.get(query.slave)) is not None:
            with contextlib.suppress(QuarkparsecError):
                answer = await connection.request(ReadReplica(query.shard_id), RESPONSE_TIMEOUT_MS)
        self._step(ReplicaAnswered(query, answer if isinstance(answer, ReplicaState) else None))

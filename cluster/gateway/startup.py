"""Startup barrier: holds requests until the master and the shards that they need have started.

A gateway listens before the master and the slaves are up, and tools send requests as soon as it does. A shard has
started once it has taken part in the epochs, or has reported that it can't. If it fails later, its requests fail at
once.
"""

import asyncio
import contextlib
from collections.abc import Callable, Collection
from typing import Final

from cluster.disk.monitor import disk_monitor
from cluster.gateway.root_tracker import RootTracker
from cluster.limits import START_TIMEOUT_MS, START_WAIT_MS
from quarkparsec.root.topology import Topology
from quarkparsec.types import ShardId
from quarkparsec.wire.health import ReplicaStage

_POLL_S: Final = 0.02


class Startup:
    """Tracks which parts of the cluster one gateway still waits for."""

    def __init__(self) -> None:
        self.is_starting = False
        """True from `begin` until all shards have started, or START_TIMEOUT_MS has passed."""
        self._awaited: set[ShardId] | None = None
        """The shards that haven't started; None until the master has named them. The set only shrinks."""
        self._polled = asyncio.Event()
        """Set and replaced after each poll."""

    def begin(
        self,
        root: RootTracker,
        topology: Callable[[], Topology],
        is_connected: Callable[[str], bool],
    ) -> asyncio.Task[None]:
        """Start the barrier. Return the task that polls the master's reports and the connections until startup is
        over.
        """
        self.is_starting = True
        polling = asyncio.create_task(self._poll_until_started(root, topology, is_connected))
        limit = asyncio.get_running_loop().call_later(START_TIMEOUT_MS / 1000, polling.cancel)

        def end(_: object) -> None:
            limit.cancel()
            self.is_starting = False
            self._polled.set()

        polling.add_done_callback(end)
        return polling

    async def until_master(self) -> None:
        """Wait up to START_WAIT_MS until the latest block is known."""
        await self.until_shards(())

    async def until_shards(self, shards: Collection[ShardId]) -> None:
        """Wait up to START_WAIT_MS until the latest block is known and `shards` have started."""
        if not self.is_starting or disk_monitor.state.fault:  # the only master can't start
            return
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(START_WAIT_MS / 1000):
                while self.is_starting and (
                    self._awaited is None or not self._awaited.isdisjoint(shards)
                ):
                    await self._polled.wait()

    async def _poll_until_started(
        self,
        root: RootTracker,
        topology: Callable[[], Topology],
        is_connected: Callable[[str], bool],
    ) -> None:
        while True:
            if root.knows_head:
                self._poll(root, topology(), is_connected)
            if self._awaited == set():
                return
            await asyncio.sleep(_POLL_S)

    def _poll(
        self,
        root: RootTracker,
        topology: Topology,
        is_connected: Callable[[str], bool],
    ) -> None:
        """Remove the shards that have started from `_awaited`, and wake the waiting requests."""

        def has_started(shard_id: ShardId) -> bool:
            leader = topology.holder(shard_id)
            is_stopped = any(
                replica.slave == leader and replica.stage is ReplicaStage.STOPPED
                for replicas in root.cluster_health.replicas[shard_id : shard_id + 1]
                for replica in replicas
            )
            return is_connected(leader) and (is_stopped or shard_id not in root.trouble.shards)

        shards = map(ShardId, range(topology.shard_count))
        before = shards if self._awaited is None else self._awaited
        self._awaited = {shard_id for shard_id in before if not has_started(shard_id)}
        self._polled.set()
        self._polled = asyncio.Event()

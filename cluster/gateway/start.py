"""Requests that wait for the start of the cluster.

A gateway listens before the master and the slaves are up, and tools send requests as soon as it does. So a request
waits for the master, and for the shards that it needs. A shard has started once it has taken part in the epochs, or
has said that it can't. If it fails later, its requests fail at once.
"""

from __future__ import annotations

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


class Start:
    """What one gateway still waits for."""

    def __init__(self) -> None:
        self.lasts = False
        """True from `begin` until everything has started, or has had its time."""
        self._awaited: set[ShardId] | None = None
        """The shards that haven't started; None until the master has named them."""
        self._looked = asyncio.Event()
        """Set and replaced after each look."""

    def begin(
        self,
        root: RootTracker,
        topology: Callable[[], Topology],
        is_connected: Callable[[str], bool],
    ) -> asyncio.Task[None]:
        """The gateway begins to connect. Returns the task that looks at the others until the start is over."""
        self.lasts = True
        looking = asyncio.create_task(self._keep_looking(root, topology, is_connected))
        limit = asyncio.get_running_loop().call_later(START_TIMEOUT_MS / 1000, looking.cancel)

        def end(_: object) -> None:
            limit.cancel()
            self.lasts = False
            self._looked.set()

        looking.add_done_callback(end)
        return looking

    async def until_master(self) -> None:
        """Wait, for at most START_WAIT_MS, until a master has named the latest block."""
        await self.until_shards(())

    async def until_shards(self, shards: Collection[ShardId]) -> None:
        """Wait, for at most START_WAIT_MS, until a master has named the latest block and these shards have
        started."""
        if not self.lasts or disk_monitor.state.fault:  # the master in this process can't start
            return
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(START_WAIT_MS / 1000):
                while self.lasts and (
                    self._awaited is None or not self._awaited.isdisjoint(shards)
                ):
                    await self._looked.wait()

    async def _keep_looking(
        self,
        root: RootTracker,
        topology: Callable[[], Topology],
        is_connected: Callable[[str], bool],
    ) -> None:
        while True:
            if root.knows_head:
                self._look(root, topology(), is_connected)
            if self._awaited == set():
                return
            await asyncio.sleep(_POLL_S)

    def _look(
        self,
        root: RootTracker,
        topology: Topology,
        is_connected: Callable[[str], bool],
    ) -> None:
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
        self._looked.set()
        self._looked = asyncio.Event()

"""Starts the further slaves of a virtual cluster under load, and then only watches what the autopilot does."""

from __future__ import annotations

import asyncio
import time
from typing import Final

import aiohttp

from benchmarks.ordinary.flood import Flood, rate_of
from benchmarks.scale.model import Setting, Stage
from benchmarks.scale.virtual_cluster import VirtualCluster
from benchmarks.scale.warming import Warming
from cluster.access.rpc_client import RpcClient
from quarkparsec.errors import Unavailable

WARM_S: Final = 4
"""After a move, the caches need a moment."""
COUNTED_S: Final = 7
STAGE_S_MAX: Final = 300
"""The autopilot needs a minute of backlog for each split, and some seconds for each move."""


class Growing:
    """The stages of one run."""

    def __init__(
        self, cluster: VirtualCluster, flood: Flood, warming: Warming, setting: Setting
    ) -> None:
        self.stages: Final[list[Stage]] = []
        self.waiting = ""
        self._cluster: Final = cluster
        self._flood: Final = flood
        self._warming: Final = warming
        self._setting: Final = setting
        self._task: asyncio.Task[None] | None = None
        if setting.joining:
            self._offer(setting.slaves)

    def is_over(self, session: aiohttp.ClientSession) -> bool:
        """Whether the cluster has stopped growing. The first call lets it begin. Raises Unavailable."""
        if not self._setting.joining:
            return True
        if self._task is None:
            self._task = asyncio.create_task(
                self._watch(RpcClient(session, self._cluster.watched))
            )
        if self._task.done():
            self._task.result()
        return self._task.done()

    async def _watch(self, client: RpcClient) -> None:
        began_s, shards = time.monotonic(), self._setting.slaves
        await self._cluster.start_joining()
        await self._count(0, shards)
        while (shards := 2 * shards) <= self._setting.slaves + self._setting.joining:
            if not await self._reaches(client, shards):
                break
            await self._count(time.monotonic() - began_s, shards)
        if not self._is_settled():
            for _ in range(STAGE_S_MAX):
                await asyncio.sleep(0 if self._is_settled() else 1)
            await self._count(time.monotonic() - began_s, self.stages[-1].shards)

    def _is_settled(self) -> bool:
        """Whether the master has nothing more to spread. A candidate may be missing from a single look."""
        return time.monotonic() > self._warming.unsettled_s + WARM_S

    def _offer(self, shards: int) -> None:
        """Keep the backlog of twice as many shards. One txpool would refuse that of the final cluster."""
        setting = self._setting
        share = min(1, max(4, 2 * shards) / (setting.slaves + setting.joining))
        self._flood.backlog = round(share * setting.backlog)

    async def _count(self, since_s: float, shards: int) -> None:
        self._offer(shards)
        await asyncio.sleep(WARM_S)
        first = len(self._flood.blocks)
        await asyncio.sleep(COUNTED_S)
        self.stages.append(
            Stage(since_s, shards, rate_of(self._flood.blocks[first:]), len(self._warming.spread))
        )

    async def _reaches(self, client: RpcClient, leaders: int) -> bool:
        """Wait until so many slaves lead a shard, or the autopilot declines to split."""
        for _ in range(STAGE_S_MAX):
            await asyncio.sleep(1)
            view = await client.call("qp_getCluster")
            if (
                len({shard["slave"] for shard in view["shards"]}) == leaders
                and not self._flood.is_resting
            ):
                return True
            if "wouldn't help" in (view["autopilot"]["waiting"] or ""):
                self.waiting = view["autopilot"]["waiting"]
                return False
        raise Unavailable(f"the autopilot has neither split nor said why not: {view['autopilot']}")

"""A virtual cluster under a load. Its clients take no time, and see it only through its ports."""

from __future__ import annotations

import asyncio
import gc
import random
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Final, NamedTuple

import aiohttp

from benchmarks.ordinary.deployed import DeployedTraffic, traffic_of
from benchmarks.ordinary.flood import Flood, median_wait_ms, rate_of
from benchmarks.ordinary.loads import LOADS, Kind, Order, Traffic
from benchmarks.scale.patches import SIGNATURE_MARK
from benchmarks.scale.setting import Modelled, Setting, Stage
from benchmarks.scale.virtual.world import VirtualProcess, World
from benchmarks.scale.virtual_cluster import VirtualCluster, scrape
from benchmarks.scale.warming import WarmUp
from cluster.access.rpc_client import RpcClient
from cluster.commands.loadtest.signing import DYNAMIC_FEE, Signed
from cluster.disk.open_files import allow_open_files
from cluster.metrics.catalogue import Metric
from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Unavailable
from quarkparsec.types import Recipient

SETTLING_S: Final = 1
"""The slaves connect to each other within this time."""
_IN_ALL_LANES: Final = Metric.SHARD_TRANSACTIONS_TOTAL.full_name
_IN_LANE_3: Final = f'{Metric.TRANSACTIONS_TOTAL.full_name} lane="transfers"'
"""Payments to other shards, which are run once, and not where runs are counted."""

WARM_S: Final = 4
"""After a move, the caches need a moment."""
COUNTED_S: Final = 7
STAGE_S_MAX: Final = 300
"""The autopilot needs a minute of backlog for each split, and some seconds for each move."""


class _Mark(NamedTuple):
    """The counters at the moment when a block was seen."""

    number: int
    busy_s: dict[VirtualProcess, float]
    scrape: asyncio.Task[dict[str, float]]


def measure(world: World, folder: Path, setting: Setting, runs: Counter[int]) -> Modelled:
    """Run a cluster in a folder. Raises Rejected, Unavailable."""
    allow_open_files()
    gc.disable()  # the world charges each process for its own collections
    users = [Recipient(keccak(number.to_bytes(64))[12:]) for number in range(setting.users)]
    traffic = traffic_of(LOADS[setting.load], setting.slaves, users, setting.min_epoch_ms)
    cluster = VirtualCluster(
        world,
        folder,
        traffic.genesis(setting.slaves),
        setting.slaves,
        setting.joining,
        setting.replicas,
    )
    clients = VirtualProcess(world, "clients", is_free=True)
    return world.run(clients.start(_load(world, cluster, traffic, setting, runs)))


async def _load(
    world: World,
    cluster: VirtualCluster,
    traffic: Traffic | DeployedTraffic,
    setting: Setting,
    runs: Counter[int],
) -> Modelled:
    flood = Flood(_transactions(traffic), traffic.load.shares, setting.backlog, len(traffic.users))
    processes = [process for kind in cluster.processes.values() for process in kind]
    marks: list[_Mark] = []
    warming = WarmUp(flood, setting)
    growing = GrowthMonitor(cluster, flood, warming, setting)

    def is_over() -> bool:
        if len(flood.blocks) in (warming.blocks, warming.blocks + setting.epochs):
            busy_s = {process: process.busy_s for process in processes}
            # a gateway would repeat its answer
            url = cluster.urls[0] if marks else cluster.watched
            marks.append(_Mark(flood.head, busy_s, asyncio.create_task(scrape(session, url))))
        return len(marks) == 2 and growing.is_over(session)

    async with aiohttp.ClientSession() as session:
        await cluster.wait_until_ready(session)
        await asyncio.sleep(SETTLING_S)
        await traffic.set_up(RpcClient(session, cluster.watched))
        world.is_timed = True
        watching = asyncio.create_task(warming.watch(RpcClient(session, cluster.watched)))
        await flood.run(cluster.urls, cluster.watched, is_over)
        if not watching.cancel():
            watching.result()
        first, last = marks
        before, after = await first.scrape, await last.scrape
    counted = flood.blocks[warming.blocks - 1 : warming.blocks + setting.epochs]
    seconds, rate = counted[-1].at_s - counted[0].at_s, rate_of(counted)
    gains = {name: gain for name in after if (gain := after[name] - before.get(name, 0))}
    counted_runs = sum(runs[number] for number in range(first.number + 1, last.number + 1))
    lane_3_share = gains.get(_IN_LANE_3, 0) / gains.get(_IN_ALL_LANES, 1)
    return Modelled(
        per_s=rate,
        wait_ms=median_wait_ms(counted),
        runs=counted_runs / max(1, rate * seconds) + lane_3_share,
        busy={
            kind: [(last.busy_s[process] - first.busy_s[process]) / seconds for process in some]
            for kind, some in cluster.processes.items()
        },
        blocks=[len(block.waits_s) for block in flood.blocks],
        has_repeated=traffic.has_repeated,
        metrics=gains,
        last_block=last.number,
        stages=growing.stages,
        waiting=growing.waiting,
        spread=len(warming.spread),
    )


def _transactions(traffic: Traffic | DeployedTraffic) -> Iterator[tuple[Kind, Signed]]:
    rng = random.Random(2)  # noqa: S311 - it is no secret
    while True:
        order = traffic.next()
        yield order.kind, _with_fake_signature(order, rng)


def _with_fake_signature(order: Order, rng: random.Random) -> Signed:
    """Encode `order` with a fake signature of the real size. Real keys would make a run take half as long again."""
    own = order.unsigned
    numbers = own.chain_id, own.nonce, own.tip, own.fee_cap, own.gas_limit
    fields = [
        *map(rlp.encode_scalar, numbers),
        rlp.encode_bytes(own.to),
        rlp.encode_scalar(own.value),
        rlp.encode_bytes(own.data),
        rlp.encode_sequence([]),
        rlp.encode_scalar(1),
        rlp.encode_bytes(b"\x55" + rng.randbytes(27) + order.user.to_bytes(4)),
        rlp.encode_bytes(SIGNATURE_MARK + rng.randbytes(28)),
    ]
    raw = DYNAMIC_FEE + rlp.encode_sequence(fields)
    return Signed(raw, keccak(raw))


class GrowthMonitor:
    """Starts the further slaves of a virtual cluster under load, and records the stages of the autopilot's work."""

    def __init__(
        self, cluster: VirtualCluster, flood: Flood, warming: WarmUp, setting: Setting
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
        """Return whether the cluster has stopped growing. The first call starts the slaves. Raises Unavailable."""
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
            if not await self._wait_for_leaders(client, shards):
                break
            await self._count(time.monotonic() - began_s, shards)
        if not self._is_settled():
            for _ in range(STAGE_S_MAX):
                await asyncio.sleep(0 if self._is_settled() else 1)
            await self._count(time.monotonic() - began_s, self.stages[-1].shards)

    def _is_settled(self) -> bool:
        """Return whether the master has had nothing to spread for a while. One poll may miss a candidate."""
        return time.monotonic() > self._warming.unsettled_s + WARM_S

    def _offer(self, shards: int) -> None:
        """Keep the backlog of twice as many shards. One txpool would refuse that of the final cluster."""
        setting = self._setting
        share = min(1, max(4, 2 * shards) / (setting.slaves + setting.joining))
        self._flood.backlog = round(share * setting.backlog)

    async def _count(self, since_s: float, shards: int) -> None:
        """Measure the rate after a warm-up, and record it as a stage."""
        self._offer(shards)
        await asyncio.sleep(WARM_S)
        first = len(self._flood.blocks)
        await asyncio.sleep(COUNTED_S)
        self.stages.append(
            Stage(since_s, shards, rate_of(self._flood.blocks[first:]), len(self._warming.spread))
        )

    async def _wait_for_leaders(self, client: RpcClient, leaders: int) -> bool:
        """Wait until `leaders` slaves lead a shard. Return False if the autopilot declines to split."""
        for _ in range(STAGE_S_MAX):
            await asyncio.sleep(1)
            view = await client.call("qp_getCluster")
            if (
                len({shard["slave"] for shard in view["shards"]}) == leaders
                and not self._flood.is_paused
            ):
                return True
            if "wouldn't help" in (view["autopilot"]["waiting"] or ""):
                self.waiting = view["autopilot"]["waiting"]
                return False
        raise Unavailable(
            f"the autopilot neither split the shards nor reported a reason: {view['autopilot']}"
        )

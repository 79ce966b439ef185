"""A virtual follower imports a chain from one gateway of its producer, which has nothing else to do."""

from __future__ import annotations

import asyncio
import gc
import time
from pathlib import Path
from typing import Final, NamedTuple

import aiohttp

from benchmarks.ordinary.flood import STALL_S
from benchmarks.scale.setting import CaughtUp
from benchmarks.scale.virtual.world import VirtualProcess, World
from benchmarks.scale.virtual_cluster import VirtualCluster
from cluster.access.rpc_client import RpcClient
from cluster.disk.binding import plyvel
from cluster.disk.open_files import allow_open_files
from quarkparsec.codec.quantities import quantity
from quarkparsec.errors import Unavailable

SETTLING_S: Final = 3
"""The producer commits and indexes what is left in its txpools within this time."""
POLL_S: Final = 0.004
POLL_FACTOR_MAX: Final = 16
"""The further off a block is, the less often the follower is asked for it."""


class _Mark(NamedTuple):
    """The clocks when the follower had a block."""

    at_s: float
    busy_s: dict[VirtualProcess, float]


def catch_up(world: World, folder: Path, slaves: int, counted: range) -> CaughtUp:
    """Start the producer in a folder again, and a new follower with as many slaves. Raises Unavailable."""
    allow_open_files()
    for marker in folder.rglob("CURRENT"):
        # This empties the write-ahead logs, whose check at a start would take longer than the whole run.
        plyvel.DB(str(marker.parent)).close()
    gc.disable()  # the world charges each process for its own collections
    clients = VirtualProcess(world, "clients", is_free=True)
    return world.run(clients.start(_follow(world, folder, slaves, counted)))


async def _follow(world: World, folder: Path, slaves: int, counted: range) -> CaughtUp:
    genesis = (folder / "genesis.json").read_bytes()
    producer = VirtualCluster(world, folder, genesis, slaves)
    async with aiohttp.ClientSession() as session:
        await producer.wait_until_ready(session)
        await asyncio.sleep(SETTLING_S)
        (own := folder / "follower").mkdir()
        follower = VirtualCluster(world, own, genesis, slaves, source=producer.urls[0])
        # From the start, because the follower would otherwise have fetched its first ranges in no time.
        world.is_timed = True
        await follower.wait_until_ready(session)
        client = RpcClient(session, follower.watched)
        first = await _mark(client, counted[0] - 1, producer, follower)
        last = await _mark(client, counted[-1], producer, follower)
        counts = await RpcClient(session, producer.watched).all(
            ("eth_getBlockTransactionCountByNumber", [quantity(number)]) for number in counted
        )
    transactions, seconds = sum(int(count, 16) for count in counts), last.at_s - first.at_s
    worked_s = {process: last.busy_s[process] - first.busy_s[process] for process in last.busy_s}
    serving = producer.processes | {"gateway": producer.processes["gateway"][:1]}
    return CaughtUp(
        transactions / seconds,
        {
            kind: [worked_s[process] / seconds for process in processes]
            for kind, processes in follower.processes.items()
        },
        {
            kind: 1e6 * sum(worked_s[process] for process in processes) / transactions
            for kind, processes in serving.items()
        },
    )


async def _mark(client: RpcClient, number: int, *clusters: VirtualCluster) -> _Mark:
    """Wait until the follower has a block. Raises Unavailable if it stops before, or is past it already."""
    head, since_s = 0, time.monotonic()
    while (latest := int(await client.call("eth_blockNumber"), 16)) < number:
        if latest > head:
            head, since_s = latest, time.monotonic()
        elif time.monotonic() > since_s + STALL_S:
            raise Unavailable(f"the follower is stuck at block {head} for {STALL_S} s")
        await asyncio.sleep(POLL_S * min(number - latest, POLL_FACTOR_MAX))
    if latest > number:
        raise Unavailable(
            f"the follower passed block {number} between two polls; raise --warm or --backlog"
        )
    kinds = [processes for cluster in clusters for processes in cluster.processes.values()]
    return _Mark(time.monotonic(), {process: process.busy_s for kind in kinds for process in kind})

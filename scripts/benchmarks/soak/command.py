"""A mixed load with reads at a fixed rate, for a long time and with a split in the middle."""

import asyncio
from functools import partial

import uvloop

from benchmarks.local_cluster import LocalCluster, running_cluster
from benchmarks.options import count_option, shards_option, slaves_option
from benchmarks.ordinary.keys import addresses
from benchmarks.ordinary.loads import LOADS, Traffic
from benchmarks.results import Results, benchmark
from benchmarks.soak.ledger import Ledger
from benchmarks.soak.samples import CACHE_SIZE, PARTS, Sample, sample_for, show
from benchmarks.soak.visitors import Visitors, send_batch
from cluster.local.directory.admin_port import admin_client


@benchmark("soak")
@count_option("--seconds", 3_600, "seconds that the load lasts", least=PARTS)
@count_option("--rate", 150, "transactions a second")
@count_option("--users", 20_000, "users, who take turns", least=100)
@shards_option()
@slaves_option
def soak(results: Results, seconds: int, rate: int, users: int, shards: int, slaves: int) -> None:
    """Send a mixed load with reads for a long time, and double the shards in the middle.

    It fails unless the rate and each process's memory and open files are flat in the last quarter. The slaves get
    small caches, so that those are full by then. It needs npm.
    """
    traffic = Traffic(LOADS["mix"], shards, addresses(users))
    genesis = traffic.genesis(shards)
    with running_cluster(None, slaves, "--cache.size", CACHE_SIZE, genesis=genesis) as local:
        visitors = Visitors(partial(send_batch, local.url), Ledger(), traffic, rate)
        started, samples = local.processes, list[Sample]()
        with visitors.ledger.recording_errors():
            uvloop.run(_run(local, visitors, seconds, shards, samples))
        show(results, visitors, samples)
        results.saved["soak"]["shards"] = len(local.call("qp_getCluster")["shards"])
        if local.processes != started:
            results.flaws.append("a process was restarted")


async def _run(
    local: LocalCluster, visitors: Visitors, seconds: int, shards: int, samples: list[Sample]
) -> None:
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(visitors.run(seconds))
        tasks.create_task(_split(local, seconds / 2, 2 * shards))
        await sample_for(seconds, local.processes.copy, visitors.ledger, samples)


async def _split(local: LocalCluster, after_s: float, shards: int) -> None:
    await asyncio.sleep(after_s)
    async with admin_client(local.data_dir) as admin:
        await admin.call("admin_reshard", shards)

"""A mixed load with reads at a fixed rate, for a long time and with a split after its first quarter."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from typing import Final

import uvloop

from benchmarks.local_cluster import LocalCluster, running_cluster, scratch_folder
from benchmarks.options import count_option, shards_option, slaves_option
from benchmarks.ordinary.keys import addresses
from benchmarks.ordinary.loads import LOADS, Traffic
from benchmarks.results import Results, benchmark
from benchmarks.soak.connections import pool, send_batch
from benchmarks.soak.cost import CpuMeter
from benchmarks.soak.ledger import Ledger
from benchmarks.soak.samples import CACHE_SIZE, PARTS, Sample, sample_for, show
from benchmarks.soak.visitors import Visitors
from cluster.local.directory.admin_port import admin_client

MIN_EPOCH_MS: Final = 250
"""At the devnet's pace, nearly each wallet would get a block. A node that grew slower would then make fewer and
larger blocks, and the saving would hide its rising cost."""


@benchmark("soak")
@count_option("--seconds", 4_800, "seconds that the load lasts", least=PARTS)
@count_option("--rate", 60, "transactions a second")
@count_option("--users", 200_000, "users, who take turns", least=100)
@shards_option()
@slaves_option
def soak(results: Results, seconds: int, rate: int, users: int, shards: int, slaves: int) -> None:
    """Send a mixed load from wallets for a long time, and double the shards after a quarter of it. It needs npm.

    Wallets arrive at a fixed rate, whatever the node answers, and each makes one transaction of the load `mix` as
    viem and ethers do. It reads its balance, its pending nonce and the fees, has the gas estimated, signs with those
    values, sends, and waits for the receipt. Once a second, an indexer reads the new blocks' receipts, and the latest
    block with its logs and fees, on new connections. The chain makes at most four blocks a second, so that the work
    for a transaction doesn't depend on the machine's speed.

    No request may fail, also during the split, and no process may restart. Every accepted transaction must succeed
    and get exactly one receipt, without being sent again, and its wallet must get the same one as the indexer. No
    latest block or pending nonce may be outdated. A wallet gives up at its first error, so it never fills the gap of
    a lost transaction.

    For each quarter, the run prints the rate, and each process's memory and open files. The last quarter must be
    flat: at most 2 % above the third, plus 2 MiB or four files, and with a rate at most 2 % below the load's. Memory
    grows until the caches are full, so the slaves get the smallest --cache.size. After the split, the caches begin
    empty again. With the default --users, they are full a quarter of an hour later, and the heap takes as long again
    to settle. So the split comes half an hour before the first level that is compared. With far fewer users, the
    tries are smaller than the caches, so memory grows with the state. Such runs, and much shorter ones, aren't flat.

    For each eighth, it prints the CPU time for a transaction. The clients' work is nearly constant, so the node's
    time is judged in units of theirs, which cancels most of the machine's changing speed. The run fails if that cost
    keeps rising by over 12 % a quarter, both in the last three quarters and in the second half. The split,
    one further step, bursts and a logarithm don't count. Without noise, this finds a linear growth of 75 % over the
    run; in generated runs with much noise, it finds a third of the doublings, and nine of ten triplings. Work that
    comes less often than once a sample, of which there are 120, counts as a burst: it is printed, but not judged.
    Much shorter runs are too noisy for this rule.

    The default rate is meant for two slow cores that do nothing else. A run ends early if the chain falls two minutes
    behind. Each line of progress has the CPU time so far; if that of the clients grows faster, suspect the machine.
    """
    traffic = Traffic(LOADS["mix"], shards, addresses(users), min_epoch_ms=MIN_EPOCH_MS)
    genesis = traffic.genesis(shards)
    with _restarted_cluster(genesis, slaves) as local:
        visitors = Visitors(partial(send_batch, local.url), Ledger(), traffic, rate)
        started, samples = local.processes, list[Sample]()
        with visitors.ledger.recording_errors():
            uvloop.run(_run(local, visitors, seconds, shards, samples))
        show(results, visitors, samples)
        results.saved["soak"]["shards"] = len(local.call("qp_getCluster")["shards"])
        if local.processes != started:
            results.flaws.append("a process was restarted")


@contextmanager
def _restarted_cluster(genesis: bytes, slaves: int) -> Iterator[LocalCluster]:
    """Run a cluster for the second time. The first start leaves freed memory, which a leak could fill unseen."""
    with scratch_folder() as folder:
        start = partial(
            running_cluster, None, slaves, "--cache.size", CACHE_SIZE, data_dir=folder / "data"
        )
        with start(genesis=genesis, wait_for_idle=False):
            pass
        with start() as local:
            yield local


async def _run(
    local: LocalCluster, visitors: Visitors, seconds: int, shards: int, samples: list[Sample]
) -> None:
    meter = CpuMeter()
    meter.watch(local.pid)
    async with pool(local.url, visitors.per_s) as send, asyncio.TaskGroup() as tasks:
        tasks.create_task(visitors.run(seconds, send))
        tasks.create_task(_split(local, seconds / 4, 2 * shards))
        await sample_for(seconds, local.processes.copy, meter, visitors.ledger, samples)


async def _split(local: LocalCluster, after_s: float, shards: int) -> None:
    await asyncio.sleep(after_s)
    async with admin_client(local.data_dir) as admin:
        await admin.call("admin_reshard", shards)

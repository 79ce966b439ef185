"""Real clusters with many shards, and with many blocks."""

from __future__ import annotations

import time
from pathlib import Path
from typing import Final

from rich.console import Console

from benchmarks.cpu_time import US_PER_S, cpu_times_s
from benchmarks.funded_chain import run_funded, write_funded_genesis
from benchmarks.load.payments import Transfers
from benchmarks.load.plan import LoadPlan
from benchmarks.local_cluster import running_cluster
from cluster.local.rpc_client import CALLS_PER_BATCH
from quarkparsec.errors import invariant

SLAVES: Final = 2
BLOCKS_PER_CALL: Final = 10_000
"""Even a slow machine mines so many before the request times out."""


def measure_shards(
    folder: Path, shards: int, transactions: int, console: Console
) -> dict[str, float]:
    """The µs of CPU time that a transfer within a shard costs while all shards are loaded."""
    flags = [
        "--genesis",
        str(write_funded_genesis(folder, shards)),
        "--slaves",
        str(SLAVES),
        "--quiet",
    ]
    with running_cluster(flags) as local:
        local.wait_until_at_rest()
        plan = LoadPlan(
            local.url,
            transactions,
            Transfers(),
            CALLS_PER_BATCH,
            probes=0,
            processes=local.processes,
        )
        report = run_funded(plan, shards, console)
    invariant(len(report.shards) == shards, "every shard has senders")
    each_us = {name: spent * US_PER_S / transactions for name, spent in report.cpu_s.items()}
    total = sum(each_us.values())
    slaves = sum(us for name, us in each_us.items() if name.startswith("slave"))
    return {"master and gateway": total - slaves, "slaves": slaves, "total": total}


def measure_starts(folder: Path, blocks: int) -> dict[int, dict[str, float]]:
    """The seconds until all shards of a development chain are available: when it is new, and with empty blocks."""
    starts = {}
    for height in (0, blocks):
        began = time.perf_counter()
        with running_cluster(["--dev", "--quiet"], data_dir=folder / "data") as local:
            elapsed = time.perf_counter() - began
            starts[height] = {**cpu_times_s({"CPU": local.launcher}), "elapsed": elapsed}
            invariant(int(local.call("eth_blockNumber"), 16) == height, "a start keeps all blocks")
            for mined in range(height, blocks, BLOCKS_PER_CALL):
                local.call("hardhat_mine", hex(min(BLOCKS_PER_CALL, blocks - mined)))
    return starts

"""The cost of a continuous backup: two clusters, one with `--backup-to`, get bursts of the same load in turn."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple

from benchmarks.bursts import Bursts, run_interleaved
from benchmarks.cpu_time import US_PER_S, cpu_meter
from benchmarks.local_cluster import LocalCluster, running_cluster, scratch_folder
from benchmarks.options import count_option, shards_option, slaves_option
from benchmarks.results import Results, benchmark
from benchmarks.rounds import ratio, summary
from cluster.commands.loadtest.command import workload_of
from cluster.commands.loadtest.options import kind_option
from quarkparsec.errors import Unavailable

WITHOUT, WITH = "without a backup", "with a backup"
STORE_TIMEOUT_S: Final = 240
"""The longest wait for the backup. The first one includes a full backup."""
POLL_S: Final = 0.5


class BurstCost(NamedTuple):
    """The result of one burst on one cluster."""

    per_s: float
    cpu_us: float
    """The CPU time of all processes for a transaction, including the backup of its block."""


@benchmark("backup")
@count_option("--rounds", 5, "bursts on each cluster, after one that doesn't count")
@count_option("--transactions", 20_000, "transactions in a burst")
@shards_option()
@slaves_option
@kind_option
def backup(
    results: Results, rounds: int, transactions: int, shards: int, slaves: int, kind: str
) -> None:
    """Measure what a continuous backup to a folder costs.

    A cluster with --backup-to and one without get bursts of the same load in turn. The CPU time counts until the
    burst's last block is stored. The first full backup is made before, and doesn't count.
    """
    total = (1 + rounds) * transactions
    with (
        scratch_folder() as folder,
        running_cluster(shards, slaves, wait_for_idle=False) as plain,
        running_cluster(
            shards, slaves, "--backup-to", str(folder), wait_for_idle=False
        ) as backed_up,
    ):
        senders = {}
        for name, local in {WITHOUT: plain, WITH: backed_up}.items():
            bursts = Bursts(local, workload_of(kind, 0), total)
            senders[name] = partial(_measure_burst, local, bursts, transactions)
        wait_until_stored(backed_up)
        costs = results.saved["backup"] = run_interleaved(senders, rounds)
    load = "payments" if kind == "transfer" else "ERC-20 transfers"
    _show(results, f"bursts of {transactions:,} {load}, {shards} shards on {slaves} slaves", costs)


def _measure_burst(local: LocalCluster, bursts: Bursts, transactions: int) -> BurstCost:
    # The backup's writer is a child of the master, so the meter includes it.
    meter = cpu_meter(local.processes)
    report = bursts.send(transactions)
    wait_until_stored(local)
    return BurstCost(report.committed_per_s, US_PER_S * sum(meter().values()) / transactions)


def wait_until_stored(local: LocalCluster) -> None:
    """Wait until the cluster's backup, if it has one, can restore the present head. Raises Unavailable."""
    head, deadline_s = local.head(), time.monotonic() + STORE_TIMEOUT_S
    while status := local.call("qp_getCluster")["backup"]:
        if status["fullBlock"] is not None and int(status["block"], 16) >= head:
            return
        if time.monotonic() > deadline_s:
            reason = status["trouble"] or "the cluster reports no error"
            raise Unavailable(f"the backup lacks block {head} after {STORE_TIMEOUT_S} s: {reason}")
        time.sleep(POLL_S)


def _show(results: Results, title: str, costs: Mapping[str, Sequence[BurstCost]]) -> None:
    rows = []
    for label, field in ("committed/s", "per_s"), ("CPU µs for a transaction", "cpu_us"):
        plain, backed_up = (
            [getattr(cost, field) for cost in costs[key]] for key in (WITHOUT, WITH)
        )
        rows.append((label, summary(plain), summary(backed_up), ratio(backed_up, plain)))
    results.show(title, ("", WITHOUT, WITH, "with ÷ without"), rows)

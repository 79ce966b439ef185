"""Throughput and latency of a new cluster, with one transaction in a request and with batches."""

from collections.abc import Sequence
from typing import Final

from benchmarks.local_cluster import running_cluster
from benchmarks.options import quick_option, shards_option, slaves_option
from benchmarks.results import Results, benchmark, percentiles
from cluster.commands.loadtest.command import workload_of
from cluster.commands.loadtest.options import cross_shard_option, kind_option

BATCHES: Final = (1, 100)
TRANSACTIONS: Final = 10_000
TRANSACTIONS_QUICK: Final = 2_000


@benchmark("cluster")
@quick_option
@shards_option()
@slaves_option
@kind_option
@cross_shard_option(0)
def cluster(
    results: Results, quick: bool, shards: int, slaves: int, kind: str, cross_shard: int
) -> None:
    """Start a cluster on this machine and run a load test on it."""
    transactions = TRANSACTIONS_QUICK if quick else TRANSACTIONS
    workload, reports = workload_of(kind, cross_shard), {}
    for batch in BATCHES:
        name = f"{batch} in a request"
        with running_cluster(shards, slaves) as local:
            reports[name] = results.check(
                name, local.try_load(workload, transactions, batch=batch, probes=100)
            )
    results.saved["cluster"] = list(reports.values())
    load = "payments" if kind == "transfer" else "ERC-20 transfers"
    title = f"{transactions:,} {load}, {shards} shards on {slaves} slaves"
    rows: list[Sequence[object]] = [
        (
            name,
            report.committed_per_s,
            report.committed / sum(report.cpu_s.values()),
            percentiles(report.loaded),
        )
        for name, report in reports.items()
    ]
    # Without load, the size of a batch makes no difference.
    rows.insert(0, ("none", "", "", percentiles(next(iter(reports.values())).idle)))
    results.show(
        title, ("load", "committed/s", "per CPU-second", "receipt after p50 / p99, ms"), rows
    )

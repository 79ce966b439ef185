"""What replicas cost, and how fast a cluster recovers from a loss."""

import shutil
import signal
import subprocess
import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Final, NamedTuple

from benchmarks.local_cluster import running_cluster, scratch_folder
from benchmarks.options import count_option, shards_option
from benchmarks.replication.recovery import measure_recovery
from benchmarks.results import Results, benchmark, console, percentiles
from benchmarks.rounds import middle
from cluster.commands.loadtest.options import transactions_option
from cluster.commands.loadtest.payments import Transfers
from cluster.commands.loadtest.report import LoadReport

REPLICAS: Final = (1, 3)
SLAVES: Final = 3
"""The slaves of every cluster, even with one replica, so that only the replicas differ."""
TRACED_SHARE: Final = 5
"""Counting synced writes slows a cluster down, so that has a load of its own: a fifth of the other."""
SHARE_MIN: Final = 0.5
"""The lowest share of the rate with one replica."""

SYNCS: Final = ("fsync", "fdatasync", "msync")
ATTACH_POLL_S: Final = 0.01


class ReplicaCost(NamedTuple):
    """One run of one cluster. The writes are those of all its processes."""

    replicas: int
    bytes_per_epoch: float
    syncs_per_epoch: float | None
    """The syncs of the disk in an epoch; None without strace."""
    load: LoadReport


@benchmark("replication")
@count_option("--runs", 3, "load tests with each number of replicas", least=0)
@count_option("--losses", 10, "rounds of each kind of loss", least=0)
@shards_option()
@transactions_option(10_000)
def replication(results: Results, runs: int, losses: int, shards: int, transactions: int) -> None:
    """Measure what three replicas cost, and how fast the cluster recovers from a loss.

    Clusters with one and with three replicas take the same load in turn; the run with the median rate counts. Then
    processes are killed and stay dead until a payment has its receipt.

    Exits with status 1 if three replicas have less than half the rate of one.
    """
    costs = [_measure(results, replicas, shards, transactions) for replicas in runs * REPLICAS]
    costs.sort(key=lambda cost: cost.replicas)
    results.saved["cost"] = costs
    if runs:
        halves = costs[:runs], costs[runs:]
        _show_costs(
            results, *(middle(own, lambda cost: cost.load.committed_per_s) for own in halves)
        )
    times = measure_recovery(shards, losses) if losses else {}
    results.saved["recovery"] = times
    if losses:
        rows = [
            (kind, latency.samples, latency.p50_ms, latency.max_ms)
            for kind, latency in times.items()
            if latency
        ]
        results.show(
            "failover: from a loss to a receipt",
            ("lost", "rounds", "p50, ms", "longest, ms"),
            rows,
        )


def _measure(results: Results, replicas: int, shards: int, transactions: int) -> ReplicaCost:
    with (
        running_cluster(shards, SLAVES, "--replicas", str(replicas), wait_for_idle=False) as local,
        scratch_folder() as folder,
    ):
        report = results.check(
            f"--replicas {replicas}", local.try_load(Transfers(), transactions, probes=100)
        )
        processes, trace = list(local.processes.values()), folder / "trace"
        first, written = local.head(), written_bytes(processes)
        with traced(processes, trace):
            local.try_load(Transfers(), transactions // TRACED_SHARE)
        epochs, written = local.head() - first, written_bytes(processes) - written
        syncs = count_syncs(trace) / epochs if trace.exists() else None
    console.print(f"--replicas {replicas}: {report.committed_per_s:,.0f} committed/s", style="dim")
    return ReplicaCost(replicas, written / epochs, syncs, report)


def _show_costs(results: Results, one: ReplicaCost, three: ReplicaCost) -> None:
    rate = one.load.committed_per_s
    results.show_columns(
        f"payments in batches on {SLAVES} slaves",
        {"1 replica": one, "3 replicas": three},
        {
            "committed/s": lambda cost: cost.load.committed_per_s,
            "of the rate with one": lambda cost: (
                f"{cost.load.committed_per_s / rate:.2f}" if rate else ""
            ),
            "latency under load, p50 / p99, ms": lambda cost: percentiles(cost.load.loaded),
            "latency without load, p50 / p99, ms": lambda cost: percentiles(cost.load.idle),
            "written to storage per epoch, kB": lambda cost: cost.bytes_per_epoch / 1e3,
            "synced writes per epoch": lambda cost: (
                "no strace" if cost.syncs_per_epoch is None else f"{cost.syncs_per_epoch:,.1f}"
            ),
        },
    )
    if three.load.committed_per_s < SHARE_MIN * rate:
        results.misses.append("three replicas have less than half the rate of one")


def written_bytes(processes: Iterable[int]) -> int:
    """Return the bytes that `processes` have sent to storage so far, as the kernel counts them.

    That is more than the rows: LevelDB and etcd write logs first, and rewrite their tables.
    """
    lines = [Path(f"/proc/{pid}/io").read_text().splitlines() for pid in processes]
    fields = [line.split(": ") for process_lines in lines for line in process_lines]
    return sum(int(count) for name, count in fields if name == "write_bytes")


@contextmanager
def traced(processes: Sequence[int], trace: Path) -> Iterator[None]:
    """Record the synced writes of `processes` in the file `trace`. Without strace, no file is written."""
    if shutil.which("strace") is None:
        yield
        return
    command = ["strace", "-f", "-qq", "-e", f"trace={','.join(SYNCS)}", "-o", str(trace)]
    command += [argument for pid in processes for argument in ("-p", str(pid))]
    tracer = subprocess.Popen(command, stderr=subprocess.DEVNULL)
    try:
        while tracer.poll() is None and not all(map(_is_traced, processes)):
            time.sleep(ATTACH_POLL_S)
        yield
    finally:
        tracer.send_signal(signal.SIGINT)
        tracer.wait()


def count_syncs(trace: Path) -> int:
    """Return the number of synced writes in the file `trace`."""
    with trace.open() as lines:
        return sum(any(f"{call}(" in line for call in SYNCS) for line in lines)


def _is_traced(process: int) -> bool:
    return "TracerPid:\t0\n" not in Path(f"/proc/{process}/status").read_text()

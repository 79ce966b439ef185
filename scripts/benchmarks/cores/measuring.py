"""Payments on a cluster that may use only some of this machine's cores.

The generators of the load get the other cores, if any are left. One generator can't keep a large cluster busy, so
there is one for every few shards. They prepare their loads independently, and begin to send together.
"""

from __future__ import annotations

import math
import multiprocessing
import os
from collections.abc import Collection, Iterator, Mapping, Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import contextmanager
from functools import partial
from threading import Barrier, BrokenBarrierError
from typing import Final, NamedTuple

from rich.console import Console

from benchmarks.cpu_time import cpu_times_s
from benchmarks.local_cluster import LocalCluster, funders, running_cluster
from benchmarks.results import describe_flaws
from cluster.commands.loadtest.command import run
from cluster.commands.loadtest.payments import Transfers
from cluster.commands.loadtest.plan import LoadPlan
from cluster.commands.loadtest.report import LoadReport
from cluster.commands.loadtest.signing import Wallet
from cluster.rpc_client import CALLS_PER_BATCH
from quarkparsec.errors import Rejected

SHARDS_PER_GENERATOR: Final = 8
SAMPLED_RECEIPTS: Final = 1_000
"""All nonces are checked, too. Reading every receipt would take longer than the load."""


class Layout(NamedTuple):
    """A cluster, and the cores that it may use."""

    cores: tuple[int, ...]
    shards: int
    slaves: int
    gateways: int


class Round(NamedTuple):
    """One load."""

    committed: int
    seconds: float
    cpu_s: dict[str, float]
    """By process."""

    @property
    def per_s(self) -> float:
        return self.committed / self.seconds


def measure(layout: Layout, transactions: int, rounds: int) -> list[Round]:
    """Start a cluster, and send so many payments in each round. Raises Rejected unless all succeed."""
    others = os.sched_getaffinity(0) - set(layout.cores)
    flags = "--gateways", str(layout.gateways), "--quiet"
    with (
        _on_cores(layout.cores),
        running_cluster(layout.shards, layout.slaves, *flags) as cluster,
        _on_cores(others or layout.cores),
    ):
        return [_load(cluster, layout.shards, transactions) for _ in range(rounds)]


def shares(rounds: Sequence[Round]) -> dict[str, float]:
    """Each process's part of the CPU time of all rounds."""
    spent_s = {name: sum(each.cpu_s[name] for each in rounds) for name in sorted(rounds[0].cpu_s)}
    return {name: each / sum(spent_s.values()) for name, each in spent_s.items()}


@contextmanager
def _on_cores(cores: Collection[int]) -> Iterator[None]:
    """The processes that this thread starts meanwhile keep that affinity."""
    before = os.sched_getaffinity(0)
    os.sched_setaffinity(0, cores)
    try:
        yield
    finally:
        os.sched_setaffinity(0, before)


def _load(cluster: LocalCluster, shards: int, transactions: int) -> Round:
    count = math.ceil(shards / SHARDS_PER_GENERATOR)
    context = multiprocessing.get_context("spawn")
    with context.Manager() as shared, ProcessPoolExecutor(count, context) as generators:
        start = shared.Barrier(count)
        generate = partial(_generate, cluster.url, cluster.processes, transactions // count, start)
        keys = [each.private_key for each in funders(shards)]
        parts = generators.map(generate, [keys[first::count] for first in range(count)])
        reports = [each for each in parts if each]
    for report in reports:
        if not report.is_flawless:
            raise Rejected(describe_flaws(f"payments on {shards} shards", report))
    # All began together, so the last one to end has seen the whole.
    last = max(reports, key=lambda each: each.commit_s)
    return Round(sum(each.committed for each in reports), last.commit_s, last.cpu_s)


def _generate(
    url: str,
    processes: Mapping[str, int],
    transactions: int,
    start: Barrier,
    keys: Sequence[bytes],
) -> LoadReport | None:
    """Load the shards of the funders with these keys. None if another generator has failed, and has the error."""
    has_begun = False

    def read_cpu_times() -> dict[str, float]:
        """A load test first calls this just before it sends."""
        nonlocal has_begun
        if not has_begun:
            start.wait()
            has_begun = True
        return cpu_times_s(processes)

    plan = LoadPlan(
        url,
        transactions,
        Transfers(),
        batch=CALLS_PER_BATCH,
        probes=0,
        sampled_receipts=SAMPLED_RECEIPTS,
        cpu_times_s=read_cpu_times,
    )
    try:
        return run(plan, list(map(Wallet, keys)), Console(quiet=True))
    except BrokenBarrierError:
        return None
    finally:
        if not has_begun:
            start.abort()

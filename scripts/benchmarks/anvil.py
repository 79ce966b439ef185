"""Compares a cluster with anvil, foundry's development node in Rust, and with a cluster of another commit.

All take turns with each load, because the speed of the machine may change at any time. anvil's npm package has the
program itself, for each system, so Node.js is only needed to install it.
"""

from __future__ import annotations

import asyncio
import random
import shutil
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from itertools import chain, product
from operator import truediv
from pathlib import Path
from typing import Any, Final, NamedTuple

import click

from benchmarks.baseline import checked_out
from benchmarks.cpu_time import cpu_us
from benchmarks.local_cluster import HOST, LocalCluster, Node, free_port, running, running_cluster
from benchmarks.npm import run_npm
from benchmarks.options import count_option, queries_option, shards_option, slaves_option
from benchmarks.reads import Inquiry, Served, ask_many, create_holders
from benchmarks.results import Results, benchmark, console
from benchmarks.rounds import summary
from benchmarks.workloads.applications import APPLICATIONS, Application
from benchmarks.workloads.uniswap import Uniswap
from benchmarks.workloads.uniswap_code import install_uniswap
from cluster.commands.loadtest.command import funded_wallets
from cluster.commands.loadtest.options import (
    TRANSACTIONS_MAX,
    backlog_option,
    timeout_option,
    transactions_option,
)
from cluster.commands.loadtest.payments import TokenTransfers, Transfers
from cluster.commands.loadtest.report import LoadReport
from cluster.commands.loadtest.workload import Workload
from cluster.rpc_client import CALLS_PER_BATCH
from quarkparsec.errors import Unavailable

VERSION: Final = "1.7.1"
OPTIONS: Final = ("--silent", "--block-time", "1", "--gas-limit", "1000000000")
"""Blocks that take whatever waits, one each second. Without a block time, each transaction has a block of its own."""
ANVIL_RECEIPTS: Final = 100
"""The receipts that are checked after each run. anvil needs minutes for all those of such large blocks."""
BACKLOG: Final = 15_000
"""Transactions that may wait for a block. With a block each second, fewer would limit anvil's rate."""
BATCHES: Final = (1, 100)
WRITES: Final = {"transfer": Transfers(), "ERC-20, a token for each shard": TokenTransfers()}
APPLICATION_SENDERS: Final = 100
CHOICES: Final = ("writes", "reads", *APPLICATIONS)

OURS, BASELINE, ANVIL = "ours", "baseline", "theirs"
"""The keys of the nodes, also in the JSON file."""


class Load(NamedTuple):
    """A row of the tables."""

    name: str
    batch: int
    """The calls in one of its requests."""
    run: Callable[[Node], Served]


Rounds = Mapping[str, Sequence[Served]]
"""What one load came to, by node."""


@benchmark("against-anvil")
@count_option("--rounds", 3, "times that each load runs")
@transactions_option(30_000)
@queries_option
@shards_option()
@slaves_option
@click.option(
    "--baseline",
    metavar="COMMIT",
    help="Also run a cluster of this commit, except for the plain writes.",
)
@click.option("--alone", is_flag=True, help="Leave anvil out.")
@click.option(
    "--only",
    multiple=True,
    type=click.Choice(CHOICES),
    help="Run only this load, or all plain writes or reads. Can be repeated.",
)
@count_option("--uses", 4_000, "transactions in the load of an application", 1, TRANSACTIONS_MAX)
@backlog_option(4_000)
@timeout_option
def against_anvil(
    results: Results,
    rounds: int,
    transactions: int,
    questions: int,
    shards: int,
    slaves: int,
    baseline: str | None,
    alone: bool,
    only: tuple[str, ...],
    uses: int,
    **plan: Any,
) -> None:
    """Compare a cluster with anvil, foundry's development node in Rust.

    Both run on this machine, and get the same load in turn: plain writes and reads, and then six applications.
    These are payments, one token, and swaps on Uniswap v2 and v3; v2-spread has its contracts on four shards, and
    v2-pairs has eight pairs, too. --uses, --backlog and --timeout-s are for the applications. npm installs anvil and
    Uniswap's contracts if they are missing.

    A figure is the median of the rounds, with their range. A ratio is taken within each round.
    """
    program = None if alone else find_anvil() or install_anvil()
    applications = _applications(only)
    title = f"{shards} shards on {slaves} slaves"
    with ExitStack() as stack:
        code = stack.enter_context(checked_out(baseline)) if baseline else None
        nodes: dict[str, Node] = {OURS: stack.enter_context(running_cluster(shards, slaves))}
        if code:
            nodes[BASELINE] = stack.enter_context(running_cluster(shards, slaves, code=code))
        if program:
            nodes[ANVIL] = stack.enter_context(_running_anvil(program))
            title += f", and {nodes[ANVIL].call('web3_clientVersion')}"
        writes = list(_writes(transactions)) if not only or "writes" in only else []
        reads = _reads(nodes.values(), questions) if not only or "reads" in only else ()
        # The plain writes take longest, and the applications compare the same work with the baseline.
        writers = {name: node for name, node in nodes.items() if name != BASELINE}
        measured = {load: _take_turns(results, writers, rounds, load) for load in writes}
        for load in chain(reads, _uses(applications, uses, plan)):
            measured[load] = _take_turns(results, nodes, rounds, load)
    title += f", {rounds} round{'s' * (rounds > 1)}"
    _show(results, f"CPU µs each: {title}", measured, partial(costs, baseline=baseline))
    _show(results, f"rates: {title}", measured, rates)


@contextmanager
def _running_anvil(program: Path) -> Iterator[Node]:
    port = free_port()
    with running("anvil", [program, "--port", port, *OPTIONS]) as (pid, wait_until):
        anvil = Node(f"http://{HOST}:{port}", pid, funded_wallets())
        wait_until(partial(anvil.call, "eth_chainId"))
        yield anvil


def _applications(only: Sequence[str]) -> list[Application]:
    """The chosen ones, with their contracts installed. Raises Unavailable if one that was named can't run."""
    chosen = [each for name, each in APPLICATIONS.items() if not only or name in only]
    without_swaps = [each for each in chosen if not isinstance(each.workload, Uniswap)]
    try:
        if chosen != without_swaps:
            install_uniswap()
    except Unavailable as error:
        if only:
            raise
        console.print(f"{error}\nSo the swaps are left out.", style="yellow", markup=False)
        return without_swaps
    return chosen


def _take_turns(results: Results, nodes: Mapping[str, Node], rounds: int, load: Load) -> Rounds:
    with console.status(f"{load.name}, {load.batch} in a request"):
        turns = [[load.run(node) for node in nodes.values()] for _ in range(rounds)]
    runs = dict(zip(nodes, zip(*turns, strict=True), strict=True))
    saved = {"load": load.name, "batch": load.batch, **runs}
    results.saved.setdefault("against-anvil", []).append(saved)
    return runs


def _show(
    results: Results,
    title: str,
    measured: Mapping[Load, Rounds],
    cells_of: Callable[[Rounds], Mapping[str, str]],
) -> None:
    """A table with the columns that any of the loads has."""
    cells = {load: cells_of(runs) for load, runs in measured.items()}
    columns = max(cells.values(), key=len)
    rows = [
        (load.name, load.batch, *(own.get(each, "") for each in columns))
        for load, own in cells.items()
    ]
    results.show(title, ("load", "in a request", *columns), rows)


def costs(runs: Rounds, baseline: str | None) -> dict[str, str]:
    """The CPU time of each node, and how ours compares with the others, by heading."""
    spent = {node: [each.cpu_us for each in own] for node, own in runs.items()}
    cells = {"QuarkParsec": summary(spent[OURS])}
    if baseline and BASELINE in spent:
        cells[baseline] = summary(spent[BASELINE])
        cells[f"ours ÷ {baseline}'s"] = summary(map(truediv, spent[OURS], spent[BASELINE]), 2)
    if ANVIL in spent:
        cells["anvil"] = summary(spent[ANVIL])
        cells["anvil's ÷ ours"] = summary(map(truediv, spent[ANVIL], spent[OURS]), 2)
    return cells


def rates(runs: Rounds) -> dict[str, str]:
    """Our rate with the longest wait in any round, and anvil's rate, by heading."""
    longest_ms = max(each.latency.max_ms for each in runs[OURS] if each.latency)
    cells = {
        "QuarkParsec/s": summary(each.per_s for each in runs[OURS]),
        "longest wait, ms": f"{longest_ms:,.0f}",
    }
    if ANVIL in runs:
        cells["anvil/s"] = summary(each.per_s for each in runs[ANVIL])
    return cells


def find_anvil() -> Path | None:
    """The program, if it is on the PATH or was installed for an earlier comparison."""
    if found := shutil.which("anvil"):
        return Path(found)
    return next(_npm_folder().glob("node_modules/@foundry-rs/anvil-*/bin/anvil"), None)


def install_anvil() -> Path:
    """Install the program with npm, and return it. Raises Unavailable."""
    advice = "the comparison needs anvil; install foundry, or Node.js with npm"
    package = f"@foundry-rs/anvil@{VERSION}"
    run_npm("install", package, "--prefix", str(_npm_folder()), without_npm=advice)
    if (program := find_anvil()) is None:
        raise Unavailable("anvil's npm package has no program for this machine")
    return program


def _npm_folder() -> Path:
    return Path(sys.prefix) / f"anvil-{VERSION}"


def _served(report: LoadReport) -> Served:
    return Served(report.committed_per_s, cpu_us(report), report.waits)


def _uses(
    applications: Iterable[Application], transactions: int, plan: Mapping[str, Any]
) -> Iterator[Load]:
    """Each load raises Rejected unless every receipt says that it has succeeded."""

    def use(workload: Workload, node: Node) -> Served:
        return _served(node.load(workload, transactions, senders=APPLICATION_SENDERS, **plan))

    for name, workload in applications:
        yield Load(name, CALLS_PER_BATCH, partial(use, workload))


def _writes(transactions: int) -> Iterator[Load]:
    def write(workload: Workload, batch: int, node: Node) -> Served:
        sampled = None if isinstance(node, LocalCluster) else ANVIL_RECEIPTS
        return _served(
            node.load(
                workload, transactions, batch=batch, backlog=BACKLOG, sampled_receipts=sampled
            )
        )

    for name, batch in product(WRITES, BATCHES):
        yield Load(name, batch, partial(write, WRITES[name], batch))


def _reads(nodes: Iterable[Node], queries: int) -> Iterator[Load]:
    holders = {node: asyncio.run(create_holders(node)) for node in nodes}
    source = random.Random(0)  # noqa: S311 - any accounts will do

    def read(query: Inquiry, is_new: bool, batch: int, node: Node) -> Served:
        draw = partial(holders[node].request, query, source, is_new=is_new)
        return asyncio.run(ask_many(node, draw, queries, batch))

    for is_new, query, batch in product((False, True), Inquiry, BATCHES):
        yield Load(
            f"{query}, never the same" if is_new else query,
            batch,
            partial(read, query, is_new, batch),
        )

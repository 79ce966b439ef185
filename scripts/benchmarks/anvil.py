"""Compares a cluster with anvil, foundry's development node in Rust.

Both take turns with each load, because the speed of the machine may change at any time. anvil's npm package has the
program itself, for each system, so Node.js is only needed to install it.
"""

from __future__ import annotations

import asyncio
import random
import shutil
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from functools import partial
from itertools import chain, product
from pathlib import Path
from statistics import median
from typing import Any, Final

import click

from benchmarks.cpu_time import cpu_us
from benchmarks.local_cluster import HOST, LocalCluster, Node, free_port, running, running_cluster
from benchmarks.npm import run_npm
from benchmarks.options import count_option, queries_option, shards_option, slaves_option
from benchmarks.reads import Inquiry, Served, ask_many, create_holders
from benchmarks.results import Results, benchmark, console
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
from cluster.local.rpc_client import CALLS_PER_BATCH
from quarkparsec.errors import Unavailable

VERSION: Final = "1.7.1"
OPTIONS: Final = ("--silent", "--block-time", "1", "--gas-limit", "1000000000")
"""Blocks that take whatever waits, one each second. Without a block time, each transaction has a block of its own."""
ANVIL_RECEIPTS: Final = 100
"""The receipts that are checked after each run. anvil needs minutes for all those of such large blocks."""
BACKLOG: Final = 15_000
"""Transactions that may wait for a block. With a block each second, fewer would limit anvil's rate."""
BATCHES: Final = (1, 100)
WRITES: Final = {"transfer": Transfers(), "ERC-20 transfer": TokenTransfers()}
HEADINGS: Final = ("load", "in a request", "QuarkParsec/s", "CPU µs each")
ANVIL_HEADINGS: Final = ("anvil/s", "anvil's CPU µs", "ratio of the rates")
COST_HEADINGS: Final = ("load", "QuarkParsec/s", "CPU µs each", "longest wait, ms")
ANVIL_COST_HEADINGS: Final = ("anvil/s", "anvil's CPU µs", "anvil's CPU ÷ ours")
APPLICATION_SENDERS: Final = 100
CHOICES: Final = ("writes", "reads", *APPLICATIONS)

Load = Callable[[Node], Served]


@benchmark("against-anvil")
@count_option("--rounds", 3, "times that each load runs. The medians count")
@transactions_option(30_000)
@queries_option
@shards_option()
@slaves_option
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
    """
    program = None if alone else find_anvil() or install_anvil()
    applications = _applications(only)
    title = f"{shards} shards on {slaves} slaves"
    with ExitStack() as stack:
        nodes: dict[str, Node] = {"ours": stack.enter_context(running_cluster(shards, slaves))}
        if program:
            port = free_port()
            pid, wait_until = stack.enter_context(
                running("anvil", [program, "--port", port, *OPTIONS])
            )
            nodes["theirs"] = anvil = Node(f"http://{HOST}:{port}", pid, funded_wallets())
            wait_until(partial(anvil.call, "eth_chainId"))
            title += f", and {anvil.call('web3_clientVersion')}"
        loads = chain(
            _writes(transactions) if not only or "writes" in only else (),
            _reads(nodes.values(), questions) if not only or "reads" in only else (),
        )
        rows = [
            [name, batch, *medians(*_take_turns(results, nodes, rounds, name, batch, run))]
            for name, batch, run in loads
        ]
        if rows:
            results.show(title, HEADINGS + (ANVIL_HEADINGS if program else ()), rows)
        rows = []
        for name, workload in applications:
            run = partial(_use, workload, uses, plan)
            runs = _take_turns(results, nodes, rounds, name, CALLS_PER_BATCH, run)
            rows.append([name, *costs(*runs)])
        if rows:
            headings = COST_HEADINGS + (ANVIL_COST_HEADINGS if program else ())
            results.show(f"applications: {title}", headings, rows)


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


def _take_turns(
    results: Results, nodes: Mapping[str, Node], rounds: int, name: str, batch: int, run: Load
) -> list[Sequence[Served]]:
    """Run a load on each node in turn. Returns the runs of each."""
    with console.status(f"{name}, {batch} in a request"):
        turns = [[run(node) for node in nodes.values()] for _ in range(rounds)]
    runs = dict(zip(nodes, zip(*turns, strict=True), strict=True))
    results.saved.setdefault("against-anvil", []).append({"load": name, "batch": batch, **runs})
    return list(runs.values())


def costs(ours: Sequence[Served], theirs: Sequence[Served] = ()) -> list[str | float]:
    """The rate, the CPU time, and the longest wait in any run. With anvil's runs, also the ratio of the CPU times."""
    longest_ms = max(each.latency.max_ms for each in ours if each.latency)
    cells = [*medians(ours), longest_ms]
    if not theirs:
        return cells
    our_us, their_us = (median(each.cpu_us for each in runs) for runs in (ours, theirs))
    return [*cells, *medians(theirs), f"{their_us / our_us:.3f}"]


def medians(*nodes: Sequence[Served]) -> list[str | float]:
    """The rate and the CPU time of each node. Of two nodes, also the ratio of their rates."""
    pairs = [
        (median(each.per_s for each in runs), median(each.cpu_us for each in runs))
        for runs in nodes
    ]
    ratios = [f"{pairs[0][0] / rate:.2f}" for rate, _ in pairs[1:]]
    return [*(figure for pair in pairs for figure in pair), *ratios]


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


def _use(workload: Workload, transactions: int, plan: Mapping[str, Any], node: Node) -> Served:
    """Run an application's load. Raises Rejected unless every receipt says that it has succeeded."""
    return _served(node.load(workload, transactions, senders=APPLICATION_SENDERS, **plan))


def _writes(transactions: int) -> Iterator[tuple[str, int, Load]]:
    """The name of each load, the calls in one of its requests, and a function that runs it."""

    def write(workload: Workload, batch: int, node: Node) -> Served:
        sampled = None if isinstance(node, LocalCluster) else ANVIL_RECEIPTS
        return _served(
            node.load(
                workload, transactions, batch=batch, backlog=BACKLOG, sampled_receipts=sampled
            )
        )

    for name, batch in product(WRITES, BATCHES):
        yield name, batch, partial(write, WRITES[name], batch)


def _reads(nodes: Iterable[Node], queries: int) -> Iterator[tuple[str, int, Load]]:
    """The same for reads."""
    holders = {node: asyncio.run(create_holders(node)) for node in nodes}
    source = random.Random(0)  # noqa: S311 - any accounts will do

    def read(query: Inquiry, is_new: bool, batch: int, node: Node) -> Served:
        draw = partial(holders[node].request, query, source, is_new=is_new)
        return asyncio.run(ask_many(node, draw, queries, batch))

    for is_new, query, batch in product((False, True), Inquiry, BATCHES):
        yield (
            f"{query}, never the same" if is_new else query,
            batch,
            partial(read, query, is_new, batch),
        )

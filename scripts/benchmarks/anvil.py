"""Compares a cluster with anvil, foundry's development node in Rust.

Both take turns with each load, because the speed of the machine may change at any time. anvil's npm package has the
program itself, for each system, so Node.js is only needed to install it.
"""

from __future__ import annotations

import asyncio
import random
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack
from functools import partial
from itertools import product
from pathlib import Path
from statistics import median
from typing import Final

import click

from benchmarks.cpu_time import cpu_us
from benchmarks.local_cluster import HOST, LocalCluster, Node, free_port, running, running_cluster
from benchmarks.options import count_option, queries_option, shards_option, slaves_option
from benchmarks.reads import Inquiry, Served, ask_many, create_holders
from benchmarks.results import Results, benchmark, console
from cluster.commands.loadtest.command import funded_wallets
from cluster.commands.loadtest.options import transactions_option
from cluster.commands.loadtest.payments import TokenTransfers, Transfers
from cluster.commands.loadtest.workload import Workload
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


@benchmark("against-anvil")
@count_option("--rounds", 3, "times that each load runs. The medians count")
@transactions_option(30_000)
@queries_option
@shards_option()
@slaves_option
@click.option("--alone", is_flag=True, help="Leave anvil out.")
def against_anvil(
    results: Results,
    rounds: int,
    transactions: int,
    questions: int,
    shards: int,
    slaves: int,
    alone: bool,
) -> None:
    """Compare a cluster with anvil, foundry's development node in Rust.

    Both run on this machine, and get the same load in turn. If anvil isn't installed, npm installs it for this.
    """
    program = None if alone else find_anvil() or install_anvil()
    title = f"{shards} shards on {slaves} slaves"
    rows, saved = [], []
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
        for name, batch, run in _loads(nodes.values(), transactions, questions):
            with console.status(f"{name}, {batch} in a request"):
                turns = [[run(node) for node in nodes.values()] for _ in range(rounds)]
            runs = dict(zip(nodes, zip(*turns, strict=True), strict=True))
            rows.append([name, batch, *medians(*runs.values())])
            saved.append({"load": name, "batch": batch, **runs})
    results.saved["against-anvil"] = saved
    results.show(title, HEADINGS + (ANVIL_HEADINGS if program else ()), rows)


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
    npm, package = shutil.which("npm"), f"@foundry-rs/anvil@{VERSION}"
    if npm is None:
        raise Unavailable("the comparison needs anvil; install foundry, or Node.js with npm")
    command = [
        npm,
        "install",
        "--prefix",
        str(_npm_folder()),
        "--ignore-scripts",
        "--no-audit",
        package,
    ]
    done = subprocess.run(command, capture_output=True, text=True)
    if done.returncode:
        raise Unavailable(f"npm can't install {package}:\n{done.stderr.strip()}")
    if (program := find_anvil()) is None:
        raise Unavailable("anvil's npm package has no program for this machine")
    return program


def _npm_folder() -> Path:
    return Path(sys.prefix) / f"anvil-{VERSION}"


def _loads(
    nodes: Iterable[Node], transactions: int, queries: int
) -> Iterator[tuple[str, int, Callable[[Node], Served]]]:
    """The name of each load, the calls in one of its requests, and a function that runs it."""
    holders = {node: asyncio.run(create_holders(node)) for node in nodes}
    source = random.Random(0)  # noqa: S311 - any accounts will do

    def write(workload: Workload, batch: int, node: Node) -> Served:
        sampled = None if isinstance(node, LocalCluster) else ANVIL_RECEIPTS
        report = node.load(
            workload, transactions, batch=batch, backlog=BACKLOG, sampled_receipts=sampled
        )
        return Served(report.committed_per_s, cpu_us(report), report.waits)

    def read(query: Inquiry, is_new: bool, batch: int, node: Node) -> Served:
        draw = partial(holders[node].request, query, source, is_new=is_new)
        return asyncio.run(ask_many(node, draw, queries, batch))

    for name, batch in product(WRITES, BATCHES):
        yield name, batch, partial(write, WRITES[name], batch)
    for is_new, query, batch in product((False, True), Inquiry, BATCHES):
        yield (
            f"{query}, never the same" if is_new else query,
            batch,
            partial(read, query, is_new, batch),
        )

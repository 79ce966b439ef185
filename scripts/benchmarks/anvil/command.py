"""The command line of the comparison with anvil, and its tables."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from functools import partial
from statistics import fmean
from typing import Any

import click

from benchmarks.anvil.loads import CHOICES, BurstSizes, Load, chosen_loads
from benchmarks.anvil.program import BLOCK_TIME_S, find_anvil, install_anvil, running_anvil
from benchmarks.baseline import checked_out
from benchmarks.local_cluster import Node, running_cluster
from benchmarks.options import count_option, shards_option, slaves_option
from benchmarks.reads import Served
from benchmarks.results import Results, benchmark, console
from benchmarks.rounds import ratio, run_interleaved, summary
from cluster.commands.loadtest.options import (
    number_option,
)

OURS, BASELINE, ANVIL = "ours", "baseline", "theirs"
"""The keys of the nodes, also in the JSON file."""


Rounds = Mapping[str, Sequence[Served]]
"""The results of one load's rounds, by node."""


@benchmark("against-anvil")
@count_option("--rounds", 8, "bursts of each load that are measured, after one that warms up")
@count_option("--questions", 3_000, "queries in a burst; a fifth without batches", 100)
@count_option("--singles", 200, "requests in a lone client's burst; a tenth for one wallet")
@count_option("--users", 400, "users of viem or ethers in a burst, who send a transaction each")
@number_option("--scale", 1, "Make every burst this many times as large.", 1, 100)
@shards_option()
@slaves_option
@click.option(
    "--gateways",
    type=click.IntRange(1),
    help="Number of gateway processes, instead of the launcher's choice.",
)
@click.option(
    "--block-ms",
    type=click.IntRange(1),
    help="Give all nodes this time between blocks, instead of the devnet's and anvil's second.",
)
@click.option(
    "--baseline", metavar="COMMIT", help="Also run a cluster of this commit, on the same Python."
)
@click.option("--alone", is_flag=True, help="Leave anvil out.")
@click.option(
    "--only",
    multiple=True,
    type=click.Choice(CHOICES),
    help="Run this load or group of loads, instead of reads and lone. Can be repeated.",
)
def against_anvil(
    results: Results,
    rounds: int,
    scale: int,
    shards: int,
    slaves: int,
    gateways: int | None,
    block_ms: int | None,
    baseline: str | None,
    alone: bool,
    only: tuple[str, ...],
    **given: Any,
) -> None:
    """Compare what single requests cost on a cluster and on anvil, foundry's development node in Rust.

    The nodes stay up, and get short bursts in turn: reads of many clients, and the requests of lone ones. npm
    installs anvil if it is missing. The benchmark growth compares rates of transactions.

    Further groups deploy dapps. A lone client reads them on an idle chain (dapps), or with a block before each
    request (after-blocks). In floods, the cost and the rate are those of the heavy calls, and the wait is another
    client's. The users of viem and ethers send transfers and swaps, with a client each and the default options.

    A figure is the median of the rounds, with their range. A ratio is the geometric mean of the rounds' ratios, with
    its standard error.
    """
    program = None if alone else find_anvil() or install_anvil()
    sizes = BurstSizes(*(scale * given.pop(name) for name in BurstSizes._fields))
    loads = list(chosen_loads(only, sizes))
    title = f"{shards} shards on {slaves} slaves"
    flags = [f"--gateways={gateways}"] if gateways else []
    flags += [f"--min-epoch-ms={block_ms}"] if block_ms else []
    start = partial(running_cluster, shards, slaves, *flags)
    with ExitStack() as stack:
        code = stack.enter_context(checked_out(baseline)) if baseline else None
        nodes: dict[str, Node] = {OURS: stack.enter_context(start())}
        if code:
            nodes[BASELINE] = stack.enter_context(start(code=code))
        if program:
            block_time_s = block_ms / 1_000 if block_ms else BLOCK_TIME_S
            nodes[ANVIL] = stack.enter_context(running_anvil(program, block_time_s=block_time_s))
            title += f", and {nodes[ANVIL].call('web3_clientVersion')}"
        measured = {load: _measure(results, nodes, rounds, load) for load in loads}
    title += f", {rounds} round{'s' * (rounds > 1)}"
    _show(results, f"CPU µs each: {title}", measured, partial(costs, baseline=baseline))
    _show(results, f"rates: {title}", measured, rates)
    if wallets := {load: runs for load, runs in measured.items() if load.waits_for_blocks}:
        _show(results, "time to an answer, median ms", wallets, partial(waits, baseline=baseline))
    names = {OURS: "QuarkParsec", BASELINE: baseline or "", ANVIL: "anvil"}
    for load, runs in measured.items():
        if runs[OURS][0].counts:
            headings = "", *(names[node] for node in runs)
            results.show(f"for each transaction: {load.name}", headings, requests(runs))


def _measure(results: Results, nodes: Mapping[str, Node], rounds: int, load: Load) -> Rounds:
    with console.status(f"{load.name}, {load.batch} in a request"):
        bursts = {
            name: load.prepare(node, load.size, 1 + rounds)
            for name, node in nodes.items()
            if not (name == ANVIL and load.waits_for_blocks)
        }
        runs = run_interleaved(bursts, rounds)
    saved = {"load": load.name, "batch": load.batch, **runs}
    results.saved.setdefault("against-anvil", []).append(saved)
    return runs


def _show(
    results: Results,
    title: str,
    measured: Mapping[Load, Rounds],
    cells_of: Callable[[Rounds], Mapping[str, str]],
) -> None:
    """Print a table with the columns that any of the loads has."""
    cells = {load: cells_of(runs) for load, runs in measured.items()}
    columns = max(cells.values(), key=len)
    rows = [
        (load.name, load.batch, *(own.get(column, "") for column in columns))
        for load, own in cells.items()
    ]
    results.show(title, ("load", "in a request", *columns), rows)


def costs(runs: Rounds, baseline: str | None) -> dict[str, str]:
    """Return the CPU time of each node, and how ours compares with the others, by heading."""
    spent = {node: [burst.cpu_us for burst in own] for node, own in runs.items()}
    return _compared(spent, baseline)


def waits(runs: Rounds, baseline: str | None) -> dict[str, str]:
    """Return the median latency of each node, and how ours compares with the others, by heading."""
    medians = {
        node: [burst.latency.p50_ms for burst in own if burst.latency]
        for node, own in runs.items()
    }
    return _compared(medians, baseline, digits=1)


def _compared(
    figures: Mapping[str, Sequence[float]], baseline: str | None, digits: int = 0
) -> dict[str, str]:
    cells = {"QuarkParsec": summary(figures[OURS], digits)}
    for node, name in (BASELINE, baseline), (ANVIL, "anvil"):
        if name and node in figures:
            cells[name] = summary(figures[node], digits)
            cells[f"ours ÷ {name}'s"] = ratio(figures[OURS], figures[node])
    return cells


def requests(runs: Rounds) -> list[list[str]]:
    """Return a row for each method that a library has asked, with its mean count on each node."""
    counted = [[burst.counts or {} for burst in own] for own in runs.values()]
    methods = sorted({method for own in counted for counts in own for method in counts})
    return [
        [method, *(f"{fmean(counts.get(method, 0) for counts in own):.2f}" for own in counted)]
        for method in methods
    ]


def rates(runs: Rounds) -> dict[str, str]:
    """Return our rate, our longest wait in any round, and the other nodes' rates, by heading."""
    longest_ms = max(burst.latency.max_ms for burst in runs[OURS] if burst.latency)
    cells = {
        "QuarkParsec/s": summary(burst.per_s for burst in runs[OURS]),
        "longest wait, ms": f"{longest_ms:,.0f}",
    }
    for node, heading in (BASELINE, "baseline/s"), (ANVIL, "anvil/s"):
        if node in runs:
            cells[heading] = summary(burst.per_s for burst in runs[node])
    return cells

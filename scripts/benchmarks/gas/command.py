"""The command line of the benchmark of gas."""

from __future__ import annotations

import gc
from contextlib import closing
from statistics import median
from typing import Final

import click
from rich.progress import track

from benchmarks.gas.loops import loops
from benchmarks.gas.measuring import Bench, Result
from benchmarks.gas.programs import programs
from benchmarks.local_cluster import scratch_folder
from benchmarks.results import Results, benchmark, console
from benchmarks.rounds import summary
from cluster.__main__ import GARBAGE_THRESHOLDS
from cluster.runtime.engine import start_engine

TRANSACTION_GAS: Final = 2**24
SLOW_S: Final = 0.5
"""The time for TRANSACTION_GAS above which a loop is marked."""


@benchmark("gas")
@click.option(
    "--gas",
    "limit",
    type=click.IntRange(100_000),
    default=TRANSACTION_GAS,
    help="Gas for each loop.",
)
@click.option(
    "--only", default="", help="Run only loops whose name contains this text.", show_default=False
)
@click.option("--interpreted", is_flag=True, help="Use the plain interpreter, for comparison.")
@click.option(
    "--rounds",
    type=click.IntRange(1, 20),
    default=1,
    help="Run all loops so often, and show the median and the range of each.",
)
@click.option("--slowest", type=click.IntRange(1), help="Show only this many loops.")
def gas(
    results: Results, limit: int, only: str, interpreted: bool, rounds: int, slowest: int | None
) -> None:
    """Find what is slow for its gas: opcodes, precompiles, and whatever contracts in Lua can do.

    Each one runs in a loop until the gas is used up.
    """
    chosen = [loop for loop in (*loops(), *programs()) if only.casefold() in loop.name.casefold()]
    engine = "plain" if interpreted else start_engine().name
    with scratch_folder() as folder, closing(Bench(folder)) as bench:
        gc.freeze()
        gc.set_threshold(*GARBAGE_THRESHOLDS)  # as in a node
        by_loop: dict[str, list[Result]] = {loop.name: [] for loop in chosen}
        runs = [(turn, loop) for turn in range(rounds) for loop in chosen]
        for turn, loop in track(runs, "loops", console=console, transient=True):
            by_loop[loop.name].append(bench.measure(loop, limit, turn))
    medians = [
        own[0]._replace(seconds=median(each.seconds for each in own)) for own in by_loop.values()
    ]
    timed = sorted(medians, key=lambda each: each.seconds, reverse=True)
    results.saved.update(gas=limit, loops=timed)
    slow_s = SLOW_S * limit / TRANSACTION_GAS
    rows = [
        (
            name,
            summary((each.seconds for each in by_loop[name]), 2),
            f"{seconds / limit * 1e9:,.1f}",
            "slow" * (seconds > slow_s),
            error or "",
        )
        for name, seconds, error in timed[:slowest]
    ]
    results.show(
        f"processor time for {limit:,} gas in the {engine} interpreter, slowest first",
        ("loop", "s", "ns/gas", "", "error"),
        rows,
    )

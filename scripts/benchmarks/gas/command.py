"""The command line of the benchmark of gas."""

from __future__ import annotations

import gc
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import click
from rich.console import Console
from rich.progress import track
from rich.table import Table

from benchmarks.gas.loops import loops
from benchmarks.gas.measuring import Bench, Result
from benchmarks.gas.programs import programs
from benchmarks.gas.wasted import wasted
from benchmarks.options import json_option
from benchmarks.results import print_machine, save
from cluster.__main__ import GARBAGE_THRESHOLDS
from quarkparsec.runners.evm.jit.program import Programs
from quarkparsec.runners.evm.watched import NeverCompiled

BLOCK_GAS: Final = 30_000_000
SLOW_S: Final = 2.0
"""Red in the table."""


@click.command("gas")
@click.option(
    "--gas", "limit", type=click.IntRange(100_000), default=BLOCK_GAS, help="Gas for each loop."
)
@click.option(
    "--only", default="", help="Run only loops whose name contains this text.", show_default=False
)
@click.option("--interpreted", is_flag=True, help="Compile no EVM code, for comparison.")
@json_option
def gas(limit: int, only: str, json_path: Path | None, *, interpreted: bool) -> None:
    """Find what is slow for its gas: opcodes, precompiles, and whatever contracts in Lua can do.

    Each one runs in a loop until the gas is used up.
    """
    console = Console()
    print_machine(console)
    chosen = [
        loop
        for loop in (*loops(), *programs(), *wasted())
        if only.casefold() in loop.name.casefold()
    ]
    with TemporaryDirectory(prefix="quarkparsec-bench-") as folder:
        bench = Bench(Path(folder))
        gc.freeze()
        gc.set_threshold(*GARBAGE_THRESHOLDS)  # as in a node
        tracked = track(chosen, "loops", console=console, transient=True)
        cache = NeverCompiled if interpreted else Programs
        results = [bench.measure(loop, limit, cache) for loop in tracked]
        bench.close()
    results.sort(key=lambda result: -result.seconds)
    console.print(_table(results, limit))
    save(json_path, {"gas": limit, "loops": [result.as_json() for result in results]})


def _table(results: list[Result], limit: int) -> Table:
    title = f"processor time for {limit:,} gas, slowest first"
    table = Table("loop", title=title, title_justify="left", title_style="bold")
    table.add_column("s", justify="right")
    table.add_column("ns/gas", justify="right")
    table.add_column("error")
    for result in results:
        slow = result.seconds * BLOCK_GAS / limit > SLOW_S
        price = result.seconds / limit * 1e9
        cells = (result.name, f"{result.seconds:.2f}", f"{price:,.1f}", result.error or "")
        table.add_row(*cells, style="red" if slow else None)
    return table

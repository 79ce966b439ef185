"""The command line of the comparison with anvil."""

from __future__ import annotations

from contextlib import ExitStack
from pathlib import Path
from typing import Final

import click
from rich.console import Console
from rich.table import Table

from benchmarks.anvil.anvil import find_anvil, running_anvil
from benchmarks.anvil.rounds import Contender, Contest, Scores, compare, cpu_us, per_s
from benchmarks.local_cluster import running_cluster
from benchmarks.options import (
    json_option,
    queries_option,
    shards_option,
    slaves_option,
    transactions_option,
)
from benchmarks.results import print_machine, save

ANVIL_RECEIPTS: Final = 100
"""The receipts that are checked after each run. anvil needs minutes for all those of such large blocks."""


@click.command("against-anvil")
@click.option("--rounds", type=click.IntRange(1), default=3, help="The medians of them count.")
@transactions_option(30_000)
@queries_option
@shards_option()
@slaves_option
@json_option
def against_anvil(
    rounds: int,
    transactions: int,
    queries: int,
    shards: int,
    slaves: int,
    json_path: Path | None,
) -> None:
    """Compare a cluster with anvil, foundry's development node in Rust.

    Both run on this machine, and get the same load in turn. If anvil isn't installed, npm installs it for this.
    """
    console = Console()
    print_machine(console)
    table = Table("load", "in a request")
    for heading in ("QuarkParsec/s", "anvil/s", "ratio", "CPU µs each", "anvil's"):
        table.add_column(heading, justify="right")
    program, rows = find_anvil(), []
    with ExitStack() as stack:
        with console.status("starting both nodes"):
            flags = ["--shards", str(shards), "--slaves", str(slaves)]
            local = stack.enter_context(running_cluster(flags))
            local.wait_until_at_rest()
            url, process = stack.enter_context(running_anvil(program))
        ours = Contender("QuarkParsec", local.url, local.processes)
        theirs = Contender("anvil", url, {"anvil": process}, ANVIL_RECEIPTS)
        for load, result in compare(ours, theirs, transactions, queries, rounds, console):
            table.add_row(*_cells(load, result))
            runs = {
                side: [run.to_json() for run in each] for side, each in result._asdict().items()
            }
            rows.append({"load": load.name, "batch": load.batch, **runs})
    console.print(table)
    save(json_path, {"against-anvil": rows})


def _cells(load: Contest, result: Scores) -> list[str]:
    ours, theirs = result
    rates = [f"{per_s(each):,.0f}" for each in (ours, theirs)]
    times = [f"{cpu_us(each):,.0f}" for each in (ours, theirs)]
    return [load.name, str(load.batch), *rates, f"{result.ratio:.2f}", *times]

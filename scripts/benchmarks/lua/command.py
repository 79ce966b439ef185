"""The command line of the benchmark of Lua contracts."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import click
from rich.console import Console
from rich.table import Table

from benchmarks.cpu_time import US_PER_S
from benchmarks.load.payments import TokenTransfers, issue
from benchmarks.load.workload import Workload
from benchmarks.lua.measuring import Series, measure
from benchmarks.lua.one_token import OneToken, Payee, issue_lua, issue_reading
from benchmarks.options import (
    backlog_option,
    batch_option,
    json_option,
    senders_option,
    shards_option,
    timeout_option,
    transactions_option,
)
from benchmarks.results import print_machine, save
from cluster import exit_status

GROWING: Final[dict[str, Workload]] = {
    "Solidity, within a shard": OneToken(issue, Payee.NEIGHBOUR),
    "Lua, within a shard": OneToken(issue_lua, Payee.NEIGHBOUR),
}
LOADS: Final[dict[str, Workload]] = {
    "Solidity, within a shard, with a token on each": TokenTransfers(0),
    **GROWING,
    "Solidity, to another shard": TokenTransfers(100),
    "Lua, to another shard": OneToken(issue_lua, Payee.STRANGER),
    "Lua, to another shard, reading the balance there": OneToken(issue_reading, Payee.STRANGER),
    "Solidity, all to one account": OneToken(issue, Payee.SAME),
    "Lua, all to one account": OneToken(issue_lua, Payee.SAME),
}
LOADS_BY_SLAVES: Final = {1: GROWING, 2: LOADS, 4: GROWING}


@click.command("lua")
@click.option(
    "--rounds",
    type=click.IntRange(1),
    default=3,
    help="Number of times that each load runs. The median counts.",
)
@transactions_option(4_000)
@senders_option
@batch_option(100)
@backlog_option(1_000)
@timeout_option
@shards_option(least=4)
@json_option
def lua(rounds: int, shards: int, json_path: Path | None, **plan: Any) -> None:
    """Compare the same token in Solidity and in Lua.

    All loads take turns on a cluster with 2 slaves. Everybody uses one token, unless the table says otherwise. In
    Solidity, payments to another shard are calls of a token there.

    Payments within a shard also run on 1 and 4 slaves. The second table shows how many payments the busiest slave
    could make if it had a core for itself. So it doesn't matter how many cores this machine has.
    """
    console = Console()
    print_machine(console)
    results = {
        slaves: measure(loads, shards, slaves, rounds, {**plan, "probes": 0}, console)
        for slaves, loads in LOADS_BY_SLAVES.items()
    }
    console.print(_load_table(results[2]))
    console.print(_growth_table(results))
    by_slaves = {str(slaves): _as_json(loads) for slaves, loads in results.items()}
    save(json_path, {"slaves": by_slaves})
    if not all(series.is_flawless for loads in results.values() for series in loads.values()):
        sys.exit(exit_status.FAILED)


def _load_table(loads: Mapping[str, Series]) -> Table:
    table = Table("payments with a token in")
    for heading in ("committed/s", "CPU µs each"):
        table.add_column(heading, justify="right")
    for label, series in loads.items():
        style = None if series.is_flawless else "red"
        table.add_row(
            label, f"{series.committed_per_s:,.0f}", f"{series.cpu_us:,.0f}", style=style
        )
    return table


def _growth_table(results: Mapping[int, Mapping[str, Series]]) -> Table:
    table = Table("payments/s of the busiest slave")
    for slaves in results:
        table.add_column(f"{slaves} slave{'s' * (slaves > 1)}", justify="right")
    for label in GROWING:
        rates = [US_PER_S / loads[label].busiest_slave_us for loads in results.values()]
        table.add_row(label, *[f"{rate:,.0f}" for rate in rates])
    return table


def _as_json(loads: Mapping[str, Series]) -> dict[str, Any]:
    return {
        label: [report.as_json() for report in series.reports] for label, series in loads.items()
    }

"""The command line of the benchmarks."""

from __future__ import annotations

import gc
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import click
from rich.console import Console
from rich.progress import Progress
from rich.table import Table

from benchmarks.anvil.command import against_anvil
from benchmarks.cross_shard.command import cross_shard
from benchmarks.door import door
from benchmarks.engine.comparison import Comparison, render
from benchmarks.engine.ordering import measure_ordering, render_ordering
from benchmarks.engine.ours import Ours
from benchmarks.engine.pipeline import compare_pipelines
from benchmarks.engine.reads import compare_reads
from benchmarks.engine.scenario import FULL, QUICK, QUICK_FULL_BLOCKS, ScenarioSize, make_scenario
from benchmarks.engine.stock import Stock
from benchmarks.engine.tries import compare_tries
from benchmarks.gas.command import gas
from benchmarks.growth.command import growth
from benchmarks.load.command import funded_wallets, run, workload_of
from benchmarks.load.plan import LoadPlan
from benchmarks.load.report import Latency, LoadReport
from benchmarks.local_cluster import running_cluster
from benchmarks.lua.command import lua
from benchmarks.options import (
    cross_shard_option,
    json_option,
    kind_option,
    shards_option,
    slaves_option,
)
from benchmarks.page.command import page, picture
from benchmarks.replication.command import replication
from benchmarks.reshard.command import reshard
from benchmarks.results import print_machine, save
from benchmarks.scale.command import scale
from benchmarks.standings import standings
from benchmarks.store.command import store
from cluster import exit_status
from cluster.command import Group
from quarkparsec.crypto.mnemonic import TEST_MNEMONIC

BATCHES: Final = (1, 100)
LOAD_TRANSACTIONS: Final = 10_000
LOAD_TRANSACTIONS_QUICK: Final = 2_000

_quick = click.option(
    "--quick", is_flag=True, help="Measure less. This is faster but less precise."
)


@click.group(cls=Group, invoke_without_command=True)
@_quick
@json_option
@click.pass_context
def main(context: click.Context, quick: bool, json_path: Path | None) -> None:
    """Measure how fast QuarkParsec is.

    Without a command, this compares the engine with py-evm.
    """
    if context.invoked_subcommand is None:
        console = Console()
        print_machine(console)
        tables = run_engine(QUICK if quick else FULL, console)
        save(json_path, {"engine": [table.as_json() for table in tables]})


@main.command()
@_quick
@json_option
def ordering(quick: bool, json_path: Path | None) -> None:
    """Measure the overhead of the ordering machine in lane 1."""
    console = Console()
    print_machine(console)
    with TemporaryDirectory(prefix="quarkparsec-bench-") as folder:
        with console.status("signing transactions and writing accounts"):
            scenario = make_scenario(QUICK_FULL_BLOCKS if quick else FULL)
            ours = Ours(Path(folder) / "ours", scenario)
        gc.freeze()
        with console.status("lane 1, with and without the engines"):
            rows = measure_ordering(ours, scenario)
        ours.close()
    console.print(render_ordering(rows))
    save(json_path, {"ordering": [row.as_json() for row in rows]})


@main.command()
@_quick
@json_option
@shards_option()
@slaves_option
@kind_option
@cross_shard_option(0)
def cluster(
    quick: bool, json_path: Path | None, shards: int, slaves: int, kind: str, cross_shard: int
) -> None:
    """Start a cluster on this machine and run a load test on it."""
    console = Console()
    print_machine(console)
    flags = ["--shards", str(shards), "--slaves", str(slaves)]
    transactions = LOAD_TRANSACTIONS_QUICK if quick else LOAD_TRANSACTIONS
    workload = workload_of(kind, cross_shard)
    reports = []
    for batch in BATCHES:
        with console.status("starting a cluster"), running_cluster(flags) as local:
            local.wait_until_at_rest()
            plan = LoadPlan(local.url, transactions, workload, batch, processes=local.processes)
            reports.append(run(plan, funded_wallets(TEST_MNEMONIC, ()), console))
    title = (
        f"{transactions:,} × {workload.name}, {shards} shards on {slaves} slaves; latency in ms"
    )
    console.print(_load_table(reports, title))
    save(json_path, {"cluster": [report.as_json() for report in reports]})
    if not all(report.is_flawless for report in reports):
        sys.exit(exit_status.FAILED)


def run_engine(size: ScenarioSize, console: Console) -> list[Comparison]:
    """Compare the engine with py-evm, and print the results."""
    with TemporaryDirectory(prefix="quarkparsec-bench-") as folder:
        with console.status("signing transactions and writing accounts"):
            scenario = make_scenario(size)
            stock = Stock(Path(folder) / "stock", scenario)
            ours = Ours(Path(folder) / "ours", scenario)
        gc.freeze()  # what is set up so far is garbage of neither
        with Progress(console=console, transient=True) as progress:
            tables = compare_pipelines(stock, ours, scenario, progress)
        with console.status("tries and reads"):
            tables.append(compare_tries(scenario.recipients))
            tables.append(compare_reads(stock, ours, scenario.recipients))
        stock.close()
        ours.close()
    for table in tables:
        console.print(render(table))
    return tables


def _load_table(reports: list[LoadReport], title: str) -> Table:
    table = Table("sent", title=title, title_justify="left", title_style="bold")
    for heading in ("committed/s", "per CPU-second", "idle p50", "p99", "loaded p50", "p99"):
        table.add_column(heading, justify="right")
    for report in reports:
        how = f"{report.batch} per request"
        table.add_row(
            how,
            f"{report.committed_per_s:,.0f}",
            f"{report.committed / sum(report.cpu_s.values()):,.0f}",
            *_milliseconds(report.idle),
            *_milliseconds(report.loaded),
            style=None if report.is_flawless else "red",
        )
    return table


def _milliseconds(latency: Latency | None) -> tuple[str, str]:
    if latency is None:
        return "", ""
    return f"{latency.p50_ms:,.0f}", f"{latency.p99_ms:,.0f}"


main.add_command(against_anvil)
main.add_command(cross_shard)
main.add_command(door)
main.add_command(gas)
main.add_command(growth)
main.add_command(lua)
main.add_command(page)
main.add_command(picture)
main.add_command(replication)
main.add_command(reshard)
main.add_command(scale)
main.add_command(standings)
main.add_command(store)

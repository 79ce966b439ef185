"""The command line of the benchmark of stores."""

from __future__ import annotations

from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Final

import click
from rich.console import Console

from benchmarks.cpu_time import US_PER_S
from benchmarks.engine.scenario import ScenarioSize, make_scenario
from benchmarks.options import count_option, json_option
from benchmarks.results import figures, print_machine, save
from benchmarks.store.recording import record
from benchmarks.store.replaying import StoreTimes, replay

HEADINGS: Final = ("", "reads", "writes", "compactions", "all CPU", "elapsed")


@click.command("store")
@count_option("--accounts", 100_000, "accounts in the shard")
@count_option("--block-size", 1_000, "transactions in a block")
@count_option("--blocks", 20, "blocks of each kind")
@count_option("--rounds", 3, "replays on new databases. The median counts")
@json_option
def store(
    accounts: int, block_size: int, blocks: int, rounds: int, json_path: Path | None
) -> None:
    """Compare LevelDB with RocksDB on the reads and writes of real blocks."""
    console = Console()
    print_machine(console)
    with console.status("recording"), TemporaryDirectory(prefix="quarkparsec-bench-") as folder:
        recording = record(Path(folder), make_scenario(ScenarioSize(accounts, block_size, blocks)))
    runs = []
    for _ in range(rounds):
        with (
            console.status("replaying"),
            TemporaryDirectory(prefix="quarkparsec-bench-") as folder,
        ):
            runs.append(replay(Path(folder), recording))
    count = blocks * block_size
    results = {}
    for load, traffic in recording.loads.items():
        times = {
            name: _us_each([run[load][name] for run in runs], count) for name in runs[0][load]
        }
        reads = sum(len(block.keys) for block in traffic) / count
        written = sum(len(batch) for block in traffic for batch, _ in block.writes) / count
        title = f"{load}, µs each: {reads:.1f} rows read, {written:.1f} written"
        rows = [(name, *(f"{us:,.1f}" for us in each.values())) for name, each in times.items()]
        console.print(figures(title, HEADINGS, rows))
        results[load] = {"rows_read": reads, "rows_written": written, "us": times}
    save(json_path, {"store": results})


def _us_each(runs: list[StoreTimes], transactions: int) -> dict[str, float]:
    columns = zip(StoreTimes._fields, zip(*runs, strict=True), strict=True)
    return {name: median(seconds) * US_PER_S / transactions for name, seconds in columns}

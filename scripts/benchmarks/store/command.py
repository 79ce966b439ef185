"""The command line of the benchmark of stores."""

from __future__ import annotations

from statistics import median
from typing import Final

from benchmarks.cpu_time import US_PER_S
from benchmarks.engine.scenario import ScenarioSize, make_scenario
from benchmarks.local_cluster import scratch_folder
from benchmarks.options import count_option
from benchmarks.results import Results, benchmark, console
from benchmarks.store.recording import record
from benchmarks.store.replaying import StoreTimes, replay

HEADINGS: Final = ("", "reads", "writes", "compactions", "all CPU", "elapsed")


@benchmark("store")
@count_option("--accounts", 100_000, "accounts in the shard")
@count_option("--block-size", 1_000, "transactions in a block")
@count_option("--blocks", 20, "blocks of each kind")
@count_option("--rounds", 3, "replays on new databases. The median counts")
def store(results: Results, accounts: int, block_size: int, blocks: int, rounds: int) -> None:
    """Compare LevelDB with RocksDB on the reads and writes of real blocks."""
    with console.status("recording"), scratch_folder() as folder:
        recording = record(folder, make_scenario(ScenarioSize(accounts, block_size, blocks)))
    runs = []
    for _ in range(rounds):
        with console.status("replaying"), scratch_folder() as folder:
            runs.append(replay(folder, recording))
    count = blocks * block_size
    saved = results.saved["store"] = {}
    for load, traffic in recording.loads.items():
        times = {
            name: _us_each([run[load][name] for run in runs], count) for name in runs[0][load]
        }
        reads = sum(len(block.keys) for block in traffic) / count
        written = sum(len(batch) for block in traffic for batch, _ in block.writes) / count
        title = f"{load}, µs each: {reads:.1f} rows read, {written:.1f} written"
        rows = [(name, *(f"{us:,.1f}" for us in each.values())) for name, each in times.items()]
        results.show(title, HEADINGS, rows)
        saved[load] = {"rows_read": reads, "rows_written": written, "us": times}


def _us_each(runs: list[StoreTimes], transactions: int) -> dict[str, float]:
    columns = zip(StoreTimes._fields, zip(*runs, strict=True), strict=True)
    return {name: median(seconds) * US_PER_S / transactions for name, seconds in columns}

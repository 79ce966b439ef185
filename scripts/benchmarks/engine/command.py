"""The command line of the comparison with py-evm."""

from __future__ import annotations

import gc
from contextlib import closing
from typing import Final

from rich.progress import Progress

from benchmarks.cpu_time import US_PER_S
from benchmarks.engine.ours import Ours
from benchmarks.engine.pipeline import compare_pipelines
from benchmarks.engine.reads import compare_reads
from benchmarks.engine.scenario import FULL, QUICK, make_scenario
from benchmarks.engine.stock import Stock
from benchmarks.engine.tries import compare_tries
from benchmarks.local_cluster import scratch_folder
from benchmarks.options import quick_option
from benchmarks.results import Results, benchmark, console

HEADINGS: Final = ("", "py-evm µs", "ours µs", "py-evm/s", "ours/s", "times as fast")


@benchmark("engine")
@quick_option
def engine(results: Results, quick: bool) -> None:
    """Compare the engine with py-evm: whole blocks, trie updates and reads."""
    scenario = make_scenario(QUICK if quick else FULL)
    with (
        scratch_folder() as folder,
        console.status("writing accounts, making blocks, updating tries and reading"),
        closing(Stock(folder / "stock", scenario)) as stock,
        closing(Ours(folder / "ours", scenario)) as ours,
    ):
        gc.freeze()  # what is set up so far is garbage of neither
        with Progress(console=console, transient=True) as progress:
            tables = compare_pipelines(stock, ours, scenario, progress)
        tables += [
            compare_tries(scenario.recipients),
            compare_reads(stock, ours, scenario.recipients),
        ]
    results.saved["engine"] = tables
    for title, rows in tables:
        cells = [
            (
                work,
                f"{theirs:,.1f}",
                f"{mine:,.1f}",
                US_PER_S / theirs,
                US_PER_S / mine,
                f"{theirs / mine:.1f}",
            )
            for work, theirs, mine in rows
        ]
        results.show(title, HEADINGS, cells)

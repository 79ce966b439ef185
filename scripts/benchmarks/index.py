"""What the history index costs, beside what its transactions cost.

Two clusters would differ by more than that through noise alone. So a cluster without an index takes the load, and
then this process indexes its databases as a slave does, with LevelDB's compactions.
"""

from __future__ import annotations

import time
from contextlib import closing
from pathlib import Path
from typing import Final, NamedTuple

import click

from benchmarks.cpu_time import US_PER_S, cpu_us, wait_for_compactions
from benchmarks.local_cluster import running_cluster, scratch_folder
from benchmarks.options import count_option
from benchmarks.results import Results, benchmark
from benchmarks.workloads.applications import APPLICATIONS
from cluster.disk.leveldb import LevelDBStore
from cluster.runtime.engine import start_engine
from quarkparsec.errors import InvalidInput
from quarkparsec.primitives.store import Reader, prefix_stop
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.index.indexer import Indexer
from quarkparsec.shard.index.segments import INDEX, read_segments
from quarkparsec.shard.index.steps import finish
from quarkparsec.state.tables import CHANGED, DIFF

LOADS: Final = ("payment", "token", "v2")

_HISTORY: Final = (rows.HEADER, rows.ENTRY, rows.INDEX, rows.BLOOM, DIFF, CHANGED)
"""The tables that grow with every transaction of an archive chain."""


class Cost(NamedTuple):
    """What one transaction costs."""

    cpu_us: float
    index_cpu_us: float
    history_bytes: float
    index_bytes: float
    """The index, and the rows of callees that the commits have written for it."""


@benchmark("index")
@count_option("--transactions", 20_000, "transactions of each load")
@click.option(
    "--only", type=click.Choice(LOADS), multiple=True, help="Run only this load. Can be repeated."
)
def index(results: Results, transactions: int, only: tuple[str, ...]) -> None:
    """Measure the CPU time and the disk that the history index adds to a transaction. npm installs Uniswap."""
    # Like a slave. Otherwise the indexer's kernel would run as Python, and take many times as long.
    results.saved["engine"] = start_engine().name
    costs = {
        APPLICATIONS[name].title: _measure(results, name, transactions) for name in only or LOADS
    }
    results.saved["index"] = costs
    results.show_columns(
        f"the index, for each of {transactions:,} transactions in batches",
        costs,
        {
            "CPU µs": lambda cost: f"{cost.index_cpu_us:.1f}",
            "of the transaction's CPU, %": lambda cost: (
                f"{100 * cost.index_cpu_us / cost.cpu_us:.1f}"
            ),
            "bytes": lambda cost: cost.index_bytes,
            "of its bytes, %": lambda cost: f"{100 * cost.index_bytes / cost.history_bytes:.1f}",
        },
    )


def _measure(results: Results, name: str, transactions: int) -> Cost:
    with scratch_folder() as folder:
        with running_cluster(4, 2, "--history.logs.disable", data_dir=folder / "data") as local:
            load = local.try_load(APPLICATIONS[name].workload, transactions, batch=100, probes=0)
        spent_s, count, history_bytes, index_bytes = map(
            sum, zip(*map(_index, folder.glob("data/*/shard-*/CURRENT")), strict=True)
        )
    if not count:
        raise InvalidInput("the index takes no batch that is so small; raise --transactions")
    own_us = US_PER_S * spent_s / count
    return Cost(
        cpu_us(results.check(name, load)), own_us, history_bytes / count, index_bytes / count
    )


def _index(current: Path) -> tuple[float, int, int, int]:
    """Index the database with this file. Returns the seconds, its transactions, their bytes, and the index's."""
    with closing(LevelDBStore(current.parent)) as store:
        wait_for_compactions()
        indexer, began_s = Indexer(), time.process_time()
        while batch := finish(indexer.next_batch(store.snapshot())):
            store.write(batch, sync=False)
        store.flush()
        wait_for_compactions()
        spent_s = time.process_time() - began_s
        count = sum(segment.transactions for segment in read_segments(store))
        return spent_s, count, _bytes(store, *_HISTORY), _bytes(store, INDEX, rows.CALLEES)


def _bytes(reader: Reader, *tables: bytes) -> int:
    found = (row for table in tables for row in reader.scan(table, prefix_stop(table)))
    return sum(len(key) + len(value) for key, value in found)

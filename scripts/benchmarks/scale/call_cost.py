"""The slaves' CPU time for a call, on real processes and in the model.

Few cores can't confirm the rates of many slaves, but they can confirm their work. A call costs less in a large
block, so the model's backlog is adjusted until its blocks are as large as the real ones.
"""

from __future__ import annotations

from statistics import fmean
from typing import Final, NamedTuple

import click

from benchmarks.options import count_option, pace_option
from benchmarks.ordinary.loads import LOADS
from benchmarks.results import Results, benchmark
from benchmarks.scale.check import on_processes
from benchmarks.scale.command import ROUND_TRIP_MS, Sizing, compared, sizes_option
from benchmarks.scale.running import run_all
from benchmarks.scale.setting import Setting
from cluster.access.rpc_client import CALLS_PER_BATCH

BLOCKS_DIFFERENCE_MAX: Final = 0.15
"""Blocks count as equally large if their means differ by at most this share."""
ATTEMPTS_MAX: Final = 3


class Cost(NamedTuple):
    """What the calls of a run have cost."""

    block: float
    """The mean number of calls in a block."""
    cpu_us: float
    """The time of all slaves for a call."""

    def difference_from(self, block: float) -> float:
        return abs(self.block / block - 1)


@benchmark("call-cost")
@click.option(
    "--load",
    "names",
    multiple=True,
    type=click.Choice([name for name, load in LOADS.items() if load.dapp]),
    default=("coin", "coin-spread"),
    help="A load. Can be repeated.",
)
@sizes_option(4, 16)
@count_option("--backlog", 500, "transactions without a block, for each real shard")
@count_option("--warm", 5, "epochs before those that count")
@count_option("--epochs", 6, "epochs that count")
@pace_option
def call_cost(
    results: Results,
    names: tuple[str, ...],
    sizes: tuple[int, ...],
    backlog: int,
    warm: int,
    epochs: int,
    min_epoch_ms: int | None,
) -> None:
    """Compare the CPU time of real slaves with the model's.

    Both times are this machine's, and both sides have equally large blocks. Real slaves that share a core also pay
    for taking turns on it.
    """
    sizing = Sizing(0, backlog, warm, epochs, ROUND_TRIP_MS, True, min_epoch_ms)
    rows, results.saved["costs"] = [], []
    for setting in (sizing.setting(name, size) for name in names for size in sizes):
        real = on_processes(setting, is_pinned=False)
        model = _modelled(setting, real.block)
        results.saved["costs"].append({"setting": setting, "model": model, "real": real})
        times = compared(model.cpu_us, real.cpu_us, ",.0f")
        rows.append((LOADS[setting.load].title, setting.slaves, model.block, real.block, *times))
        if model.difference_from(real.block) > BLOCKS_DIFFERENCE_MAX:
            results.misses.append(
                f"the blocks of {setting.load} on {setting.slaves} slaves differ; lower --backlog"
            )
    results.show(
        "the slaves' CPU time for a call, in the model and on real processes",
        ("load", "slaves", "model's block", "real block", "model, µs", "real, µs", "error"),
        rows,
    )


def _modelled(setting: Setting, block: float) -> Cost:
    """Run the model a few times, and return the cost with the blocks that are nearest to this size."""
    backlog, costs = block, []
    for _ in range(ATTEMPTS_MAX):
        in_batches = round(backlog / CALLS_PER_BATCH) * CALLS_PER_BATCH
        usable = in_batches if backlog > CALLS_PER_BATCH else max(1, round(backlog))
        (found,) = run_all([setting._replace(backlog=usable)], jobs=1)
        costs.append(Cost(fmean(found.blocks[setting.warm :]), found.slaves_cpu_us))
        if costs[-1].difference_from(block) <= BLOCKS_DIFFERENCE_MAX:
            break
        backlog = usable * block / costs[-1].block
    return min(costs, key=lambda run: run.difference_from(block))

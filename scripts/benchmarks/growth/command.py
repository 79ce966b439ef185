"""What more accounts, more shards and more blocks cost."""

from __future__ import annotations

import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import click

from benchmarks.cpu_time import cpu_times_s, cpu_us
from benchmarks.growth.accounts import measure_accounts
from benchmarks.local_cluster import running_cluster, scratch_folder
from benchmarks.options import count_option
from benchmarks.results import Results, benchmark, console
from cluster.commands.loadtest.options import transactions_option
from cluster.commands.loadtest.payments import Transfers
from quarkparsec.errors import invariant
from quarkparsec.limits import SHARDS_MAX

SLAVES: Final = 2

Rows = Mapping[int, Mapping[str, float]]


def _accounts(folder: Path, given: Mapping[str, Any]) -> tuple[str, str, Rows]:
    shards = given["spread_over"]
    sizes = [each // shards for each in given["accounts"]]
    measured = measure_accounts(folder, sizes, given["block_size"], given["blocks"])
    title = f"CPU µs per transfer in one of the {shards} shards that share the accounts"
    return title, "accounts", dict(zip(given["accounts"], measured, strict=True))


def _shards(_: Path, given: Mapping[str, Any]) -> tuple[str, str, Rows]:
    """What a transfer within a shard costs while all shards are loaded."""
    rows = {}
    for shards in given["shards"]:
        with running_cluster(shards, SLAVES, "--quiet") as local:
            report = local.load(Transfers(), given["transactions"])
        invariant(len(report.shards) == shards, "every shard has senders")
        total, slaves = cpu_us(report), cpu_us(report, "slave")
        rows[shards] = {"master and gateway": total - slaves, "slaves": slaves, "total": total}
    return f"CPU µs per transfer on {SLAVES} slaves", "shards", rows


def _start(folder: Path, given: Mapping[str, Any]) -> tuple[str, str, Rows]:
    """The time until all shards of a development chain are available: when it is new, and with empty blocks."""
    rows, blocks, data_dir = {}, given["height"], folder / "data"
    for height in (0, blocks):
        began = time.perf_counter()
        with running_cluster(
            None, None, "--dev", "--quiet", data_dir=data_dir, at_rest=False
        ) as local:
            elapsed = time.perf_counter() - began
            rows[height] = {**cpu_times_s({"CPU": local.pid}), "elapsed": elapsed}
            invariant(local.head() == height, "a start keeps all blocks")
            local.mine(blocks - height)
    return "seconds of a start", "blocks", rows


PARTS: Final = {"accounts": _accounts, "shards": _shards, "start": _start}
"""Each returns its title, what grows, and its rows."""


@benchmark("growth")
@click.option(
    "--only",
    type=click.Choice(list(PARTS)),
    multiple=True,
    help="Run only this part. Can be repeated.",
)
@click.option(
    "--accounts",
    type=click.IntRange(1),
    multiple=True,
    default=(10_000, 1_000_000),
    help="Number of accounts in the cluster. Repeat it for each size.",
)
@count_option("--spread-over", 4, "shards that share the accounts. Only one is built")
@count_option("--block-size", 1_000, "transfers in a block of that shard")
@count_option("--blocks", 80, "such blocks. The first quarter warms up")
@click.option(
    "--shards",
    type=click.IntRange(SLAVES, SHARDS_MAX),
    multiple=True,
    default=(4, 64),
    help="Number of shards of a real cluster. Repeat it for each cluster.",
)
@transactions_option(10_000)
@count_option("--height", 100_000, "blocks before the start")
def growth(results: Results, only: tuple[str, ...], **given: Any) -> None:
    """Measure what more accounts, more shards and more blocks cost."""
    results.saved.update(options=given, growth={})
    for name in only or PARTS:
        with scratch_folder() as folder, console.status(f"measuring: {name}"):
            title, growing, rows = PARTS[name](folder, given)
        results.saved["growth"][name] = rows
        first = next(iter(rows.values()))
        *_, last = first
        lines = [
            (size, *(f"{each:,.1f}" for each in row.values()), f"{row[last] / first[last]:.2f}")
            for size, row in rows.items()
        ]
        results.show(title, (growing, *first, "ratio"), lines)

"""The command line of the benchmark of growth."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import click
from rich.console import Console
from rich.table import Table

from benchmarks.growth.accounts import measure_accounts
from benchmarks.growth.clusters import SLAVES, measure_shards, measure_starts
from benchmarks.options import count_option, json_option, transactions_option
from benchmarks.results import figures, print_machine, save
from quarkparsec.limits import SHARDS_MAX

Rows = Mapping[int, Mapping[str, float]]


def _accounts(folder: Path, given: Mapping[str, Any], console: Console) -> Rows:
    shards = given["spread_over"]
    sizes = [each // shards for each in given["accounts"]]
    with console.status("writing accounts and making blocks"):
        measured = measure_accounts(folder, sizes, given["block_size"], given["blocks"])
    rows = dict(zip(given["accounts"], measured, strict=True))
    title = f"CPU µs per transfer in one of the {shards} shards that share the accounts"
    console.print(_table(title, "accounts", rows))
    return rows


def _shards(folder: Path, given: Mapping[str, Any], console: Console) -> Rows:
    rows = {
        each: measure_shards(folder, each, given["transactions"], console)
        for each in given["shards"]
    }
    console.print(_table(f"CPU µs per transfer on {SLAVES} slaves", "shards", rows))
    return rows


def _start(folder: Path, given: Mapping[str, Any], console: Console) -> Rows:
    with console.status("mining and starting again"):
        rows = measure_starts(folder, given["height"])
    console.print(_table("seconds of a start", "blocks", rows))
    return rows


PARTS: Final = {"accounts": _accounts, "shards": _shards, "start": _start}


@click.command("growth")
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
@json_option
def growth(only: tuple[str, ...], json_path: Path | None, **given: Any) -> None:
    """Measure what more accounts, more shards and more blocks cost."""
    console = Console()
    print_machine(console)
    results = {}
    for name in only or PARTS:
        with TemporaryDirectory(prefix="quarkparsec-bench-") as folder:
            rows = PARTS[name](Path(folder), given, console)
        results[name] = {str(size): row for size, row in rows.items()}
    save(json_path, {"options": given, "growth": results})


def _table(title: str, growing: str, rows: Rows) -> Table:
    """The last figure of each row is also shown relative to the first row."""
    first = next(iter(rows.values()))
    *_, last = first
    lines = [
        (f"{size:,}", *(f"{each:,.1f}" for each in row.values()), f"{row[last] / first[last]:.2f}")
        for size, row in rows.items()
    ]
    return figures(title, (growing, *first, "ratio"), lines)

"""What a chain takes of the disk, how pruning bounds that, and what a backup costs."""

from __future__ import annotations

import os
import subprocess
import sys
import time
from pathlib import Path
from typing import Any, Final

import click

from benchmarks.charts import BLUE, GRID, ORANGE, new_chart, save_chart
from benchmarks.cpu_time import own_memory_kib
from benchmarks.local_cluster import running_cluster, scratch_folder
from benchmarks.options import count_option
from benchmarks.results import Results, benchmark, console
from cluster import ROOT
from cluster.commands.loadtest.payments import Transfers
from cluster.disk.binding import plyvel
from quarkparsec.errors import Rejected

MB: Final = 10**6

WINDOWS: Final = 10
"""The load runs for this many times the kept blocks."""

LOAD_STEP: Final = 10_000
"""Transfers between two looks at the disk."""


def _sizes(results: Results, given: dict[str, Any]) -> None:
    """The growth between two heights, once all databases are compacted."""
    blocks, payments, rows = given["blocks"], given["transactions"], []
    for shards in given["shards"]:
        with scratch_folder() as folder:
            sizes = []
            for count in (blocks // 10, blocks):
                with running_cluster(
                    shards, None, "--dev", "-q", data_dir=folder / "idle", at_rest=False
                ) as local:
                    local.mine(count)
                sizes.append(_compacted_bytes(folder / "idle"))
            for count in (payments // 10, payments):
                with running_cluster(
                    shards, None, "-q", data_dir=folder / "busy", at_rest=False
                ) as local:
                    local.load(Transfers(), count)
                sizes.append(_compacted_bytes(folder / "busy"))
        rows.append((shards, (sizes[1] - sizes[0]) / blocks, (sizes[3] - sizes[2]) / payments))
    results.show(
        "bytes on the disk, with all states kept", ("shards", "an empty block", "a payment"), rows
    )


def _pruning(results: Results, given: dict[str, Any]) -> None:
    """The size of the folders as they are, under a steady load. Each step pays among new accounts."""
    window, curves = given["keep_blocks"], {}
    for name, flags in (
        ("all blocks", ()),
        (f"--keep-blocks {window}", ("--keep-blocks", str(window))),
    ):
        with running_cluster(4, None, "-q", *flags) as local:
            points = [(0, _folder_bytes(local.data_dir) / MB)]
            while points[-1][0] < WINDOWS * window:
                local.load(Transfers(), LOAD_STEP)
                points.append((local.head(), _folder_bytes(local.data_dir) / MB))
        curves[name] = points
    results.saved["pruning"] = curves
    marks = [window * each for each in (2, 4, 6, 8, WINDOWS)]
    rows = [
        (name, *(next(size for height, size in points if height >= mark) for mark in marks))
        for name, points in curves.items()
    ]
    results.show(
        "MB of the databases, after so many blocks", ("", *(f"{each:,}" for each in marks)), rows
    )
    figure = new_chart()
    axes = figure.subplots()
    for (name, points), colour in zip(curves.items(), (ORANGE, BLUE), strict=True):
        axes.plot(*zip(*points, strict=True), color=colour, label=name)
    axes.set(xlabel="block", ylabel="MB of all databases", ylim=0, xlim=0)
    axes.grid(axis="y", color=GRID)
    axes.legend(frameon=False)
    save_chart(figure, given["plot"])


def _backups(results: Results, given: dict[str, Any]) -> None:
    """Each backup is of a running cluster. Empty blocks are compared with a new chain: both are development
    chains."""
    chains = [(f"{each:,} accounts", each, 0) for each in given["accounts"]]
    chains = [
        ("a new chain", 0, 0),
        *chains,
        (f"{given['blocks']:,} empty blocks", 0, given["blocks"]),
    ]
    rows = []
    for name, accounts, blocks in chains:
        flags = () if accounts else ("--dev",)
        with (
            scratch_folder() as folder,
            running_cluster(4, None, "-q", *flags, accounts=accounts) as local,
        ):
            local.mine(0 if accounts else max(1, blocks))
            made = _cost("backup.py", folder / "backup", "--data-dir", local.data_dir)
            restored = _cost("restore.py", folder / "backup", "--data-dir", folder / "restored")
        rows.append((name, *made, *restored))
    results.show(
        "backups",
        ("chain", "backup, CPU s", "memory, MB", "restore, CPU s", "its memory, MB"),
        rows,
    )


def _cost(script: str, *arguments: object) -> tuple[str, float]:
    """The CPU time and the most memory of a command. Raises Rejected if it fails."""
    command = [sys.executable, ROOT / "scripts" / script, *arguments]
    with subprocess.Popen(
        list(map(str, command)), stdout=subprocess.PIPE, stderr=subprocess.STDOUT
    ) as process:
        peak_kb = 0
        while not (ended := os.wait4(process.pid, os.WNOHANG))[0]:
            peak_kb = max(peak_kb, own_memory_kib(process.pid))
            time.sleep(0.02)
        if ended[1]:
            raise Rejected(f"{script} has failed: {process.communicate()[0].decode()}")
    return f"{ended[2].ru_utime + ended[2].ru_stime:.1f}", peak_kb * 1024 / MB


def _databases(data_dir: Path) -> list[Path]:
    return [path.parent for path in data_dir.rglob("CURRENT")]


def _folder_bytes(data_dir: Path) -> int:
    sizes = subprocess.run(
        ["du", "-scb", *_databases(data_dir)], capture_output=True, check=False
    ).stdout
    return int(sizes.split()[-2])


def _compacted_bytes(data_dir: Path) -> int:
    for path in _databases(data_dir):
        database = plyvel.DB(str(path), compression=None, bloom_filter_bits=10)
        database.compact_range(start=b"\0", stop=b"\xff")
        database.close()
    return sum(table.stat().st_size for table in data_dir.rglob("*.ldb"))


PARTS: Final = {"sizes": _sizes, "pruning": _pruning, "backups": _backups}


@benchmark("disk")
@click.option(
    "--only",
    type=click.Choice(list(PARTS)),
    multiple=True,
    help="Run only this part. Can be repeated.",
)
@click.option(
    "--shards",
    type=click.IntRange(1),
    multiple=True,
    default=(4, 16),
    help="Number of shards for the sizes. Can be repeated.",
)
@count_option("--blocks", 20_000, "empty blocks")
@count_option("--transactions", 20_000, "payments for the sizes")
@count_option("--keep-blocks", 200, "blocks that pruning keeps")
@click.option(
    "--accounts",
    type=click.IntRange(1),
    multiple=True,
    default=(100_000, 500_000),
    help="Number of accounts in a backup. Can be repeated.",
)
@click.option(
    "--plot",
    type=click.Path(path_type=Path),
    default="bench-results/pruning.svg",
    help="File for the chart of pruning.",
)
def disk(results: Results, only: tuple[str, ...], **given: Any) -> None:
    """Measure the disk space of blocks and payments, pruning under load, and backups."""
    results.saved["options"] = {**given, "plot": str(given["plot"])}
    for name in only or PARTS:
        console.print(f"measuring: {name}")
        PARTS[name](results, given)

"""Runs the benchmarks in turn, each in a process of its own, and writes their tables into the manual.

Nothing is written until all have succeeded. The README's figures and the comparison with other nodes are read
from the new page, so they can't differ from it.
"""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
import time
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Any, Final, NamedTuple

import click
import orjson

from benchmarks.anvil import find_anvil
from benchmarks.local_cluster import scratch_folder, stop
from benchmarks.manual import (
    PAGE,
    PICTURES,
    README,
    batched_writes,
    markdown,
    parts_of,
    rows_of,
    with_parts,
)
from benchmarks.results import Figures, console, describe_machine
from benchmarks.standings import PICTURE, draw
from cluster import ROOT
from quarkparsec.errors import Rejected
from quarkparsec.versions import RELEASE

BENCH: Final = ROOT / "scripts" / "bench"
TIMEOUT_S: Final = 900
"""For one benchmark."""
MODEL_PICTURE: Final = Path("bench-results/scale.svg")
"""Where `scale` draws, from its working directory."""

COMMANDS: Final = {
    "against-anvil": "--rounds 1 --transactions 20000 --questions 5000 --uses 2000",
    "cluster": "",
    "rpc": "--questions 3000 --blocks 2000 --heads 20",
    "cross-shard": "--transactions 2000 --probes 0",
    "lua": "--rounds 1 --transactions 2000",
    "replication": "--runs 1 --losses 2 --transactions 5000",
    "reshard": "--accounts 20000 --transactions 80000 --normal-s 3 --settle-s 0",
    "engine": "--quick",
    "store": "--blocks 5 --rounds 1",
    "scale": "--epochs 15",
}
"""The options of each benchmark. With them, all together take about ten minutes on two cores."""


class PagePart(NamedTuple):
    """A generated part of the page."""

    benchmark: str
    without: Collection[str] = ()
    """Rows and columns. Most would repeat a figure that another part has."""
    titles: tuple[str, ...] = ("",)
    """It has the tables whose titles begin like one of these."""


PARTS: Final = {
    "throughput": PagePart("against-anvil"),
    "latency": PagePart("cluster", ("committed/s", "per CPU-second")),
    "rpc": PagePart("rpc", ("eth_getBalance", "eth_call")),
    "shares": PagePart("cross-shard", ("committed/s", "p50 / p99, ms"), ("transfers",)),
    "calls": PagePart(
        "cross-shard", ("of the first rate", "p50 / p99, ms"), ("calls", "hot", "swaps")
    ),
    "lua": PagePart("lua", ("Solidity, within a shard, with a token on each",)),
    "replication": PagePart("replication", ("committed/s",)),
    "split": PagePart(
        "reshard", ("databases once compacted, MB", "committed/s in split and sweep")
    ),
    "engine": PagePart("engine", ("py-evm/s", "ours/s")),
    "store": PagePart("store"),
    "costs": PagePart("scale", titles=("measured",)),
    "model": PagePart("scale", titles=("model",)),
}


class Run(NamedTuple):
    """A benchmark that has succeeded."""

    command: str
    tables: list[Figures]


@click.command()
def report() -> None:
    """Run the benchmarks in turn, and write the figures and charts of the manual.

    This takes about ten minutes on two cores, and the machine should do nothing else. It changes
    docs/performance.md, two pictures and the README, and none of them if a benchmark fails. anvil takes part if
    it is installed; against-anvil installs it.
    """
    commands = {name: f"{name} {options}".strip() for name, options in COMMANDS.items()}
    if find_anvil() is None:
        console.print("anvil isn't installed, so it is left out.", style="yellow")
        commands["against-anvil"] += " --alone"
    write_report(ROOT, commands)


def write_report(root: Path, commands: Mapping[str, str]) -> None:
    """Run the commands, and write the manual under `root`. Raises Rejected if one fails."""
    # A page without the right marks should fail now, not after minutes.
    with_parts((root / PAGE).read_text(), dict.fromkeys(("machine", *PARTS), ""))
    with_parts((root / README).read_text(), {"": ""})
    runs, began = {}, time.monotonic()
    with scratch_folder() as folder:
        for number, (name, command) in enumerate(commands.items(), 1):
            step = f"{number} of {len(commands)}, after {time.monotonic() - began:.0f} s"
            console.print(f"\n{step}: scripts/bench {command}", style="bold", soft_wrap=True)
            runs[name] = run(command, folder)
        write_manual(root, runs, folder)
    console.print(
        f"\nWrote {PAGE}, its pictures and {README} after {time.monotonic() - began:.0f} s."
    )


def run(command: str, folder: Path) -> Run:
    """Run one benchmark in a folder. Raises Rejected unless its figures are sound; they may miss a goal."""
    path, failed = (
        folder / "results.json",
        f"nothing was written, because `scripts/bench {command}`",
    )
    path.unlink(missing_ok=True)
    process = subprocess.Popen(
        [sys.executable, BENCH, *command.split(), "--json", path], cwd=folder
    )
    try:
        status = process.wait(TIMEOUT_S)
    except subprocess.TimeoutExpired:
        raise Rejected(f"{failed} took more than {TIMEOUT_S} s") from None
    finally:
        stop(process)
    saved: dict[str, Any] = orjson.loads(path.read_bytes()) if path.exists() else {}
    if not saved.get("sound"):
        raise Rejected(f"{failed} failed with status {status}")
    return Run(command, [Figures(**each) for each in saved["tables"]])


def write_manual(root: Path, runs: Mapping[str, Run], folder: Path) -> None:
    """Write the page, its pictures and the README's figures. `folder` is where the benchmarks ran."""
    machine = describe_machine()
    day = machine.pop("date").partition("T")[0]
    parts = {"machine": f"Release {RELEASE} on {day}: {', '.join(machine.values())}.\n"}
    for name, part in PARTS.items():
        command, tables = runs[part.benchmark]
        chosen = [
            markdown(each, part.without) for each in tables if each.title.startswith(part.titles)
        ]
        parts[name] = "\n".join([f"```sh\nscripts/bench {command}\n```\n", *chosen, ""])
    page = with_parts((root / PAGE).read_text(), parts)
    readme = with_parts((root / README).read_text(), {"": headlines(page)})
    draw(page, folder / PICTURE.name)
    shutil.copyfile(folder / MODEL_PICTURE, root / PICTURES / "hosts.svg")
    shutil.copyfile(folder / PICTURE.name, root / PICTURE)
    (root / PAGE).write_text(page)
    (root / README).write_text(readme)


def headlines(page: str) -> str:
    """The README's three figures, from the page."""
    rates = [
        (f"{load}s a second, in batches", row["QuarkParsec/s"])
        for load, row in batched_writes(page).items()
    ]
    (idle,) = (row for row in rows_of(page, "latency") if row["load"] == "none")
    median_ms = idle["receipt after p50 / p99, ms"].partition(" /")[0]
    rows = [*rates, ("time to a receipt on an idle cluster", f"{median_ms} ms")]
    cores = re.findall(r"\d+ cores", parts_of(page)["machine"])[-1]
    return markdown(Figures("", (f"with 4 shards on {cores}", "measured"), rows))

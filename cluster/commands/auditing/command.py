"""The command line of the audit."""

from __future__ import annotations

import re
import sys
from pathlib import Path

import click
import orjson
from rich.console import Console

from cluster import exit_status
from cluster.command import Command
from cluster.commands.auditing.opening import opened
from cluster.commands.auditing.report import as_json, render
from cluster.engine import start_engine
from cluster.options import data_dir_option
from cluster.progress import progress_bars
from quarkparsec.audit.auditor import Auditor, Databases
from quarkparsec.progress import Track
from quarkparsec.types import Epoch

_EPOCHS = re.compile(r"([0-9]{1,18})(?:-([0-9]{1,18}))?")


@click.command(cls=Command)
@data_dir_option
@click.option(
    "--epoch",
    "epochs",
    help="Root block to verify, or a range such as 5-9.",
    show_default="the latest",
)
@click.option(
    "--all",
    "everything",
    is_flag=True,
    help="Execute every block again, from genesis or the first kept one.",
)
@click.option("--json", "is_json", is_flag=True, help="Print the result as JSON.")
def main(data_dir: Path, epochs: str | None, everything: bool, is_json: bool) -> None:
    """Verify the databases of a cluster: every hash, every root, and the supply to the wei.

    Follows the root chain from genesis, and verifies the shard blocks, the states and the supply at the epochs you
    ask for. A state that is no longer stored is computed again from all blocks since genesis. The cluster can keep
    running, because the audit works on a copy.

    Exits with status 1 if it finds an error.
    """
    with progress_bars() as track, opened(data_dir, track) as databases:
        auditor = audit(databases, epochs, everything, track)
    if is_json:
        click.echo(orjson.dumps(as_json(auditor), option=orjson.OPT_INDENT_2))
    else:
        Console().print(render(auditor))
    if auditor.findings.count:
        sys.exit(exit_status.FAILED)


def audit(databases: Databases, epochs: str | None, everything: bool, track: Track) -> Auditor:
    """Verify the epochs asked for, and show the progress."""
    auditor = Auditor(databases, track)
    first, last = _range(epochs, everything, auditor.head())
    if everything or first < auditor.head():  # blocks may be executed again
        start_engine()
    auditor.check(first, last, replay=everything)
    return auditor


def _range(epochs: str | None, everything: bool, head: Epoch) -> tuple[Epoch, Epoch]:
    """The first and the last epoch to verify. Raises BadParameter."""
    if everything and epochs is None:
        return Epoch(0), head
    if epochs is None:
        return head, head
    found = _EPOCHS.fullmatch(epochs)
    if found is None:
        raise click.BadParameter(f"{epochs} is neither an epoch nor a range", param_hint="--epoch")
    first = int(found[1])
    last = int(found[2]) if found[2] else first
    if not first <= last <= head:
        raise click.BadParameter(f"the root chain goes from 0 to {head}", param_hint="--epoch")
    return Epoch(first), Epoch(last)

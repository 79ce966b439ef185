"""`quarkparsec audit`: runs the audit on copies of the databases, and prints its report as text or JSON."""

import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import click
import orjson
from rich.console import Console, Group, RenderableType
from rich.padding import Padding
from rich.text import Text

from cluster.command_line.command import Command
from cluster.command_line.options import data_dir_option
from cluster.command_line.progress import progress_bars
from cluster.command_line.tables import number_lines
from cluster.commands.auditing.opening import opened
from cluster.runtime import exit_status
from cluster.runtime.engine import start_engine
from quarkparsec.maintenance.audit.auditor import Auditor, Databases
from quarkparsec.maintenance.audit.findings import Finding
from quarkparsec.maintenance.audit.money import Money
from quarkparsec.primitives.progress import Track
from quarkparsec.types import Epoch

_EPOCHS = re.compile(r"([0-9]{1,18})(?:-([0-9]{1,18}))?")


_ALWAYS_COUNTED: Final = ("root blocks", "shard blocks", "states", "blocks run again")
"""The counters that the JSON report always has, even if they are 0."""


@click.command(cls=Command, examples=["audit", "audit --all"])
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
    """Verify `databases` at the `epochs` of `--epoch`, and return the auditor with its findings.

    With `everything`, the blocks are also re-executed.
    """
    auditor = Auditor(databases, track)
    first, last = _epoch_range(epochs, everything, auditor.head())
    start_engine()
    auditor.check(first, last, replay=everything)
    return auditor


def _epoch_range(epochs: str | None, everything: bool, head: Epoch) -> tuple[Epoch, Epoch]:
    """Return the first and the last epoch to verify, given `--epoch` and `--all`. Raises BadParameter."""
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


def render(auditor: Auditor) -> RenderableType:
    """Render the report of `auditor` for a terminal: what was verified, the supply, and the errors."""
    findings = auditor.findings
    parts: list[RenderableType] = [*map(Text, number_lines([*_summary(auditor)]))]
    parts += [f"[yellow]{text}[/yellow]" for text in _unchecked_notes(auditor)]
    if not findings.count:
        return Group(*parts, "[green]no errors found[/green]")
    parts += map(_render_finding, findings.noted)
    if findings.count > len(findings.noted):
        parts.append(f"and {findings.count - len(findings.noted):,} more")
    return Group(*parts, f"[red]{findings.count:,} errors found[/red]")


def as_json(auditor: Auditor) -> dict[str, Any]:
    """Return the report of `auditor` as JSON values.

    Amounts in wei are decimal strings, as they don't fit JSON numbers.
    """
    money = auditor.money
    return {
        "checked": dict.fromkeys(_ALWAYS_COUNTED, 0) | dict(auditor.checked),
        "money": None if money is None else {**_amounts_json(money), "epoch": money.epoch},
        "unchecked": list(_unchecked_notes(auditor)),
        "count": auditor.findings.count,
        "findings": [_finding_json(finding) for finding in auditor.findings.noted],
    }


def _finding_json(finding: Finding) -> dict[str, object]:
    """Return `finding` as JSON, where its reason has the key "words"."""
    return {
        "words" if name == "reason" else name: value for name, value in finding._asdict().items()
    }


def _amounts_json(money: Money) -> dict[str, str]:
    return {name: str(amount) for name, amount in money._asdict().items() if name != "epoch"}


def _summary(auditor: Auditor) -> Iterator[tuple[str, str]]:
    """List what the `auditor` has counted and summed, with labels."""
    for what, count in auditor.checked.items():
        yield what, f"{count:,}"
    if (money := auditor.money) is None:
        yield "supply", "cannot be summed"
        return
    yield f"balances at epoch {money.epoch}, in wei", f"{money.balances:,}"
    yield "fees not yet paid out", f"{money.fees_pending:,}"
    less = ", less what was created" * (money.supply > money.genesis_supply)
    yield f"burned since genesis{less}", f"{money.genesis_supply - money.supply:,}"
    yield "sum", f"{money.balances + money.fees_pending + money.genesis_supply - money.supply:,}"
    yield "genesis supply", f"{money.genesis_supply:,}"


def _unchecked_notes(auditor: Auditor) -> Iterator[str]:
    """Yield a note for each thing that the audit couldn't check: pruned blocks, and missing or lagging replicas."""
    if auditor.first_kept:
        yield f"the blocks before {auditor.first_kept:,} are pruned, so the audit began there"
    if not auditor.has_proved_landmarks:
        yield "the members haven't certified what is kept of those blocks; audit again after the next checkpoint"
    if (epochs := auditor.unreplayable) and auditor.first_kept:
        yield (
            f"the states before block {epochs[-1]:,} are no longer kept, or a split has divided them; "
            f"the hashes and roots of blocks {epochs[0]:,} to {epochs[-1]:,} were checked, "
            "but they were not run again"
        )
    elif epochs:
        yield (
            f"blocks {epochs[0]:,} to {epochs[-1]:,} are from before the chain's migration ended; "
            "their hashes and roots were checked, but they were not run again"
        )
    for shard_id, slave in auditor.missing:
        yield f"{slave}'s replica of shard {shard_id} is not here, so it was not checked"
    for (shard_id, slave), epoch in auditor.lagging.items():
        yield f"{slave}'s replica of shard {shard_id} lags; it was checked up to epoch {epoch:,}"


def _render_finding(finding: Finding) -> RenderableType:
    """Render the location of `finding`, and below it the error, whose hashes need the whole width."""
    epoch, shard_id, check, text, slave = finding
    place = f"epoch {epoch:,}", "" if shard_id is None else f"shard {shard_id}", slave
    return Group(
        Text(f"{', '.join(filter(None, place))}: {check}", "bold"),
        Padding(Text(text), (0, 0, 0, 2)),
    )

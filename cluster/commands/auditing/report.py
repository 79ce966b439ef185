"""The result of an audit, for a terminal and for programs."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from rich.console import Group, RenderableType
from rich.table import Table

from quarkparsec.audit.auditor import Auditor
from quarkparsec.audit.findings import Finding
from quarkparsec.audit.money import Money

_ALWAYS_COUNTED: Final = ("root blocks", "shard blocks", "states", "blocks run again")
"""Programs find these fields even if there was nothing of the kind to check."""


def render(auditor: Auditor) -> RenderableType:
    """What was verified, the supply, and the errors found."""
    findings = auditor.findings
    parts: list[RenderableType] = [_summary(auditor)]
    parts += [f"[yellow]{words}[/yellow]" for words in _unchecked(auditor)]
    if not findings.count:
        return Group(*parts, "[green]no errors found[/green]")
    parts.append(_table(findings.noted))
    if findings.count > len(findings.noted):
        parts.append(f"and {findings.count - len(findings.noted):,} more")
    return Group(*parts, f"[red]{findings.count:,} errors found[/red]")


def as_json(auditor: Auditor) -> dict[str, Any]:
    """Plain values. Amounts in wei are decimal strings, because they do not fit JSON numbers."""
    money = auditor.money
    return {
        "checked": dict.fromkeys(_ALWAYS_COUNTED, 0) | dict(auditor.checked),
        "money": None if money is None else {**_wei(money), "epoch": money.epoch},
        "unchecked": list(_unchecked(auditor)),
        "count": auditor.findings.count,
        "findings": [finding._asdict() for finding in auditor.findings.noted],
    }


def _wei(money: Money) -> dict[str, str]:
    return {name: str(amount) for name, amount in money._asdict().items() if name != "epoch"}


def _summary(auditor: Auditor) -> Table:
    table = Table(show_header=False, box=None, padding=(0, 2, 0, 0))
    table.add_column()
    table.add_column(justify="right")
    for what, count in auditor.checked.items():
        table.add_row(what, f"{count:,}")
    money = auditor.money
    if money is None:
        table.add_row("supply", "[red]cannot be summed[/red]")
        return table
    table.add_section()
    table.add_row(f"balances at epoch {money.epoch}, in wei", f"{money.balances:,}")
    table.add_row("fees not yet paid out", f"{money.fees_pending:,}")
    table.add_row("burned since genesis", f"{money.genesis_supply - money.supply:,}")
    total = money.balances + money.fees_pending + money.genesis_supply - money.supply
    table.add_row("sum", f"{total:,}")
    table.add_row("genesis supply", f"{money.genesis_supply:,}")
    return table


def _unchecked(auditor: Auditor) -> Iterator[str]:
    """Replicas that weren't checked, or not up to the end, and blocks that can't be run again."""
    if auditor.first_kept:
        yield f"the blocks before {auditor.first_kept:,} are pruned, so the audit began there"
    if (epochs := auditor.unreplayable) and auditor.first_kept:
        yield (
            f"the states before block {epochs[-1]:,} are no longer kept; the hashes and roots of blocks "
            f"{epochs[0]:,} to {epochs[-1]:,} were checked, but they were not run again"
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


def _table(findings: list[Finding]) -> Table:
    table = Table("epoch", "shard", "replica", "check")
    table.add_column("error", overflow="fold")
    for epoch, shard_id, check, words, slave in findings:
        shard = "" if shard_id is None else str(shard_id)
        table.add_row(f"{epoch:,}", shard, slave, check, words)
    return table

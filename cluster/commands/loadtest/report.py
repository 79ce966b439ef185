"""The report of a load test."""

from collections.abc import Sequence
from dataclasses import asdict, dataclass
from typing import Any, NamedTuple

from rich.console import Group, RenderableType

from cluster.command_line.tables import LabelledRows
from quarkparsec.codec.plurals import counted
from quarkparsec.types import ShardId


class Latency(NamedTuple):
    """Time from sending a transaction to its receipt, in milliseconds."""

    samples: int
    p50_ms: float
    p99_ms: float
    max_ms: float


@dataclass(frozen=True)
class LoadReport:
    """The results of one load test."""

    url: str
    client: str
    chain_id: int
    kind: str
    batch: int
    in_flight: int
    senders: int
    shards: list[ShardId]
    """The shards that took load."""
    shards_without_funds: list[int]
    transactions: int
    accepted: int
    committed: int
    failed: int
    """The number of transactions that were committed, but have no successful receipt."""
    skipped: int
    """The number of transactions that were never sent."""
    wrong_nonces: int
    errors: dict[str, int]
    blocks: int
    send_s: float
    """Seconds from the first transaction that was sent to the last that was accepted."""
    commit_s: float
    """Seconds from the first transaction that was sent to the last receipt."""
    idle: Latency | None
    """The latency of single transactions without other load."""
    loaded: Latency | None
    """The latency of single transactions under the load."""
    waits: Latency | None
    """The time from sending to a block for the load itself. The generator keeps a backlog, so this isn't latency."""
    cpu_s: dict[str, float]
    """The CPU time of each process of the node, if the plan knows it."""
    style: str = "signed"
    """How the transactions were sent: "signed", or by "wallets"."""
    retries: int = 0
    """The wallets' reads that were repeated, because the node couldn't serve them at once."""

    @property
    def accepted_per_s(self) -> float:
        return self.accepted / self.send_s if self.send_s else 0.0

    @property
    def committed_per_s(self) -> float:
        """Successful transactions per second, from the first send to the last receipt."""
        return (self.committed - self.failed) / self.commit_s if self.commit_s else 0.0

    @property
    def is_flawless(self) -> bool:
        """Whether all transactions were committed and succeeded, without errors or wrong nonces."""
        complete = self.committed == self.transactions
        return complete and not (self.failed or self.wrong_nonces or self.errors)

    def as_json(self) -> dict[str, Any]:
        """Return the report as JSON values, including the rates."""
        return {
            **asdict(self),
            "idle": self.idle._asdict() if self.idle else None,
            "loaded": self.loaded._asdict() if self.loaded else None,
            "waits": self.waits._asdict() if self.waits else None,
            "accepted_per_s": round(self.accepted_per_s, 1),
            "committed_per_s": round(self.committed_per_s, 1),
            "flawless": self.is_flawless,
        }


def measure_latency(elapsed_ms: Sequence[float]) -> Latency | None:
    """Return the median, the 99th percentile by nearest rank, and the maximum of `elapsed_ms`; None if empty."""
    if not elapsed_ms:
        return None
    ordered = sorted(elapsed_ms)
    p50, p99 = (ordered[-(-len(ordered) * percent // 100) - 1] for percent in (50, 99))
    return Latency(len(ordered), round(p50, 2), round(p99, 2), round(ordered[-1], 2))


def render(report: LoadReport) -> RenderableType:
    """Render `report` for a terminal."""
    table = LabelledRows()
    how = "one per request" if report.batch == 1 else f"{report.batch} per request"
    how = "from wallets" if report.style == "wallets" else how
    shards = ", ".join(map(str, report.shards))
    table.add_row("node", f"{report.client} at {report.url}, chain id {report.chain_id}")
    table.add_row(
        "load",
        f"{report.transactions:,} × {report.kind}, {how}, {counted(report.senders, 'sender')}",
    )
    table.add_row("shards", shards)
    table.add_row("accepted", f"{report.accepted:,} in {report.send_s:.2f} s")
    table.add_row("accepted/s", f"{report.accepted_per_s:,.0f}")
    table.add_row(
        "committed", f"{report.committed:,} in {report.commit_s:.2f} s, {report.blocks} blocks"
    )
    table.add_row("[bold]committed/s", f"[bold]{report.committed_per_s:,.0f}")
    table.add_row("latency, idle", _latency(report.idle))
    table.add_row("latency, under load", _latency(report.loaded))
    if report.waits:
        table.add_row("longest wait for a block", f"{report.waits.max_ms:,.0f} ms")
    table.add_row("result", _verdict(report))
    return Group(table, *_remarks(report))


def _latency(latency: Latency | None) -> str:
    """Format `latency` for the report."""
    if latency is None:
        return "not measured"
    return f"p50 {latency.p50_ms:,.1f} ms, p99 {latency.p99_ms:,.1f} ms, {latency.samples} samples"


def _verdict(report: LoadReport) -> str:
    if report.is_flawless:
        return "[green]all transactions succeeded, all nonces are correct[/green]"
    counts = {
        "accepted but not seen in a block": report.accepted - report.committed,
        "failed": report.failed,
        "wrong nonces": report.wrong_nonces,
        "refused or unanswered": report.transactions - report.accepted - report.skipped,
        "not sent": report.skipped,
    }
    return f"[red]{', '.join(f'{count:,} {what}' for what, count in counts.items())}[/red]"


def _remarks(report: LoadReport) -> list[str]:
    remarks = [f"[red]{count} × {reason}[/red]" for reason, count in report.errors.items()]
    if report.retries:
        remarks.append(
            f"[yellow]the node couldn't serve {report.retries:,} reads, which were repeated[/yellow]"
        )
    if report.shards_without_funds:
        shards = ", ".join(map(str, report.shards_without_funds))
        remarks.append(
            f"[yellow]no load on shard {shards}: no paying account lives there[/yellow]"
        )
    return remarks

"""`quarkparsec spread`: spreads an existing contract over all shards, exempts one, or shows the progress."""

import asyncio
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

import click

from cluster.command_line.command import Command, confirm
from cluster.command_line.options import Account, data_dir_option
from cluster.commands.operating.reshard import POLL_S, read_status_with_retries
from cluster.local.directory.admin_port import admin_client, ask_admin, ask_status
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.jsonrpc.answers.admin import AdminStatus
from quarkparsec.jsonrpc.answers.cluster import CurrentSpreading, Spreadings
from quarkparsec.types import Recipient
from quarkparsec.wire.autopilot import NO_SPREADING

NAMED_MAX: Final = 2
"""The most contracts that one line of `status` names."""

WALKED: Final = (
    "has calls that read long chains or very many of its slots, so the node wouldn't spread it. "
    "Spreading may make those calls many times slower, for good."
)


@click.command(
    cls=Command, examples=["spread", "spread 0x5FbDB2315678afecb367f032d93F642f64180aa3"]
)
@click.argument("contract", type=Account(), required=False)
@click.option(
    "--exempt/--no-exempt",
    default=None,
    help="Never spread the contract, not even on request, or allow that again.",
)
@click.option("--yes", "-y", is_flag=True, help="Don't ask, even in a terminal.")
@data_dir_option
def main(contract: Recipient | None, exempt: bool | None, yes: bool, data_dir: Path) -> None:
    """Spread the storage of a contract over all shards while it stays in use. This can't be undone.

    The node does the same by itself when a contract's storage has limited the chain for a minute. Behind a proxy,
    name the proxy, because it has the storage. The command warns if the contract's calls would become much slower.
    Ctrl-C stops this command but not the spreading. Without a contract, the command shows what is being spread,
    and what is exempt.
    """
    if contract is None and exempt is not None:
        raise click.UsageError("name the contract to exempt")
    try:
        view = ask_status(data_dir)
    except Unavailable as error:
        raise Unavailable(f"{error}; this command needs a running cluster") from error
    spreading = _spreadings(view)
    if contract is None:
        click.echo("\n".join(spreading_lines(spreading)) or "No contract is being spread.")
        for address in spreading.exempt:
            click.echo(f"{address} is exempt while this cluster produces the blocks")
        if spreading.walked:
            names = _abbreviated_list(spreading.walked)
            click.echo(f"The node won't spread {names}, where calls read too many slots.")
    elif exempt is None:
        if data(contract) in spreading.walked:
            click.echo(f"warning: {data(contract)} {WALKED}", err=True)
        confirm(f"Spreading {data(contract)} can't be undone. Continue?", yes=yes)
        try:
            asyncio.run(_spread(data(contract), data_dir))
        except KeyboardInterrupt:
            click.echo(
                "If the spreading has started, it continues. `quarkparsec spread` shows its progress.",
                err=True,
            )
            raise
    else:
        ask_admin(data_dir, "admin_exemptContract", data(contract), exempt)
        name = data(contract)
        click.echo(f"This cluster will not spread {name}." if exempt else f"{name} is not exempt.")


async def _spread(contract: str, data_dir: Path) -> None:
    """Start spreading `contract`, and print its progress until it is done."""
    async with admin_client(data_dir) as admin:
        current = Spreadings.read(await admin.call("admin_spreadContract", contract)).current
        shown = None
        while current and current.contract == contract:
            news = current.stage, current.percent // 10, current.waits_for
            if news != shown:
                click.echo(_progress_line(current))
            await asyncio.sleep(POLL_S)
            current, shown = _spreadings(await read_status_with_retries(admin)).current, news
    click.echo(f"{contract} is spread over all shards.")


def _spreadings(status: AdminStatus) -> Spreadings:
    """Return the spreadings in `status`. Raises Rejected if the gateway doesn't report them."""
    if status.spreading is None:
        raise Rejected(NO_SPREADING)
    return status.spreading


def spreading_lines(spreading: Spreadings) -> Iterator[str]:
    """Yield lines for the contract that is being spread, and for the candidates to be spread next."""
    if current := spreading.current:
        yield _progress_line(current)
        if current.reason:
            yield f"it was chosen because {current.reason}"
    if watched := spreading.candidates:
        when = "next, if this load lasts" if current else "if this load lasts for a minute"
        yield f"{_abbreviated_list(watched)} will be spread {when}"


def _progress_line(current: CurrentSpreading) -> str:
    waits = f"; this waits for {current.waits_for}" if current.waits_for else ""
    return f"{current.contract} {current.text}{waits}"


def _abbreviated_list(contracts: Sequence[str]) -> str:
    """List the first `NAMED_MAX` of `contracts`, and count the rest."""
    further = len(contracts) - NAMED_MAX
    return ", ".join(contracts[:NAMED_MAX]) + (f" and {further} more" if further > 0 else "")

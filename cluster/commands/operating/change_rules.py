"""The command line of `change_rules.py`."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import click

from cluster.command import Command
from cluster.commands.sending.arguments import AddressOrRecipient, Destination
from cluster.local.admin_port import admin_client
from cluster.options import data_dir_option
from quarkparsec.chain.fork import FORKS
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.checksum import with_checksum

_NAMES: Final = {
    "fork": "fork",
    "gasLimit": "gas limit of a shard",
    "transactionGasLimit": "gas limit of a transaction",
    "coinbase": "coinbase",
}


class _Number(click.ParamType[int]):
    """A positive number as people write it: 60000000, 60_000_000, 60,000,000 or 0x3938700."""

    name = "number"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        text = str(value).replace(",", "_")
        try:
            number = int(text, 16 if text.lower().startswith("0x") else 10)
        except ValueError:
            number = 0
        if not 0 < number < 2**63:
            self.fail(f"{value!r} is not a whole number between 1 and 2^63 - 1", param, ctx)
        return number


@click.command(cls=Command)
@click.option("--gas-limit", type=_Number(), help="Gas limit of each shard's block.")
@click.option("--transaction-gas-limit", type=_Number(), help="Gas limit of one transaction.")
@click.option(
    "--fork", type=click.Choice(FORKS, case_sensitive=False), help="A later Ethereum fork."
)
@click.option(
    "--coinbase", type=AddressOrRecipient(), help="Account that receives the priority fees."
)
@click.option(
    "--at-block",
    type=_Number(),
    help="First block with the new rules.",
    show_default="the next after the one that records the change",
)
@click.option("--dry-run", is_flag=True, help="Only check and show the change.")
@click.option("--yes", "-y", is_flag=True, help="Don't ask, even in a terminal.")
@data_dir_option
def main(
    gas_limit: int | None,
    transaction_gas_limit: int | None,
    fork: str | None,
    coinbase: Destination | None,
    at_block: int | None,
    dry_run: bool,
    yes: bool,
    data_dir: Path,
) -> None:
    """Change the fork, the gas limits or the coinbase of a running chain.

    A block records the change, and it holds from a later one. Earlier blocks keep their rules, and the genesis file
    stays as it is. To withdraw a change that is still to come, ask for the old values at its block.
    """
    if coinbase is not None and coinbase.shard_key is not None:
        raise click.UsageError(
            "--coinbase takes 20 bytes: tips are paid at the address's home key"
        )
    payee = None if coinbase is None else data(coinbase.recipient)
    values = dict(zip(_NAMES, (fork, gas_limit, transaction_gas_limit, payee), strict=True))
    if not any(values.values()):
        raise click.UsageError(
            "name a new --gas-limit, --transaction-gas-limit, --fork or --coinbase"
        )
    wanted = {**values, "atBlock": at_block}
    plan = asyncio.run(_ask(data_dir, {**wanted, "dryRun": True}))
    click.echo(f"From {f'block {at_block:,}' if at_block else 'the next block'} on:")
    click.echo(_differences(plan["before"], plan["after"]))
    if dry_run:
        click.echo("Nothing was changed.")
        return
    if sys.stdin.isatty() and not yes and not click.confirm("Make this change?"):
        raise click.ClickException("nothing was changed")
    made = asyncio.run(_ask(data_dir, wanted))
    click.echo(f"Recorded: the new rules hold from block {int(made['atBlock'], 16):,} on.")


async def _ask(data_dir: Path, change: Mapping[str, Any]) -> Any:
    async with admin_client(data_dir) as admin:
        return await admin.call("admin_changeRules", change)


def _differences(before: Mapping[str, str], after: Mapping[str, str]) -> str:
    width = max(map(len, _NAMES.values()))
    return "\n".join(
        f"  {words:{width}}  {_shown(name, before[name])} → {_shown(name, after[name])}"
        for name, words in _NAMES.items()
        if before[name] != after[name]
    )


def _shown(name: str, value: str) -> str:
    if name == "coinbase":
        return f"0x{with_checksum(value[2:])}"
    return value if name == "fork" else f"{int(value, 16):,}"

"""The command line of `change_rules.py`."""

from __future__ import annotations

import asyncio
import re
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
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.versions import RELEASE

_NAMES: Final = {
    "fork": "fork",
    "gasLimit": "gas limit of a shard",
    "transactionGasLimit": "gas limit of a transaction",
    "coinbase": "coinbase",
}

_DECIMAL: Final = re.compile(r"\d{1,19}|\d{1,3}(?:[,_]\d{3}){1,6}", re.ASCII)
_HEXADECIMAL: Final = re.compile(r"0[xX][0-9a-fA-F]{1,16}")


class _Number(click.ParamType[int]):
    """A positive number as people write it: 60000000, 60_000_000, 60,000,000 or 0x3938700."""

    name = "number"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        text, number = str(value), 0
        if _DECIMAL.fullmatch(text):
            number = int(text.replace(",", ""))
        elif _HEXADECIMAL.fullmatch(text):
            number = int(text, 16)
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
        raise click.UsageError("--coinbase takes 20 bytes, without a shard key")
    payee = None if coinbase is None else data(coinbase.recipient)
    values = dict(zip(_NAMES, (fork, gas_limit, transaction_gas_limit, payee), strict=True))
    if not any(values.values()):
        raise click.UsageError(
            "name a new --gas-limit, --transaction-gas-limit, --fork or --coinbase"
        )
    wanted = {**values, "atBlock": at_block}
    plan = _preview(data_dir, wanted)
    click.echo(f"From {f'block {at_block:,}' if at_block else 'the next block'} on:\n{plan}")
    if dry_run:
        click.echo("Nothing was changed.")
        return
    if sys.stdin.isatty() and not yes:
        if not click.confirm("Make this change?"):
            raise click.ClickException("nothing was changed")
        if _preview(data_dir, wanted) != plan:
            raise Rejected("somebody else has changed the rules meanwhile; run the command again")
    try:
        made = asyncio.run(_ask(data_dir, wanted))
    except Unavailable as error:
        words = "the change may have been recorded all the same, which `quarkparsec status` shows"
        raise Unavailable(f"{error}; {words}") from error
    click.echo(f"Recorded: the new rules hold from block {int(made['atBlock'], 16):,} on.")


def _preview(data_dir: Path, change: Mapping[str, Any]) -> str:
    """What a change would do, in a line for each rule. Raises Rejected, Unavailable."""
    try:
        plan = asyncio.run(_ask(data_dir, {**change, "dryRun": True}))
    except Unavailable as error:
        raise Unavailable(f"{error}; rules can only change while the cluster runs") from error
    except Rejected as error:
        if "admin_changeRules does not exist" not in str(error):
            raise
        raise Rejected(
            f"rules can change once every process runs release {RELEASE} or a later one, "
            "but the gateway is older; `quarkparsec status` shows who runs which"
        ) from error
    return _differences(plan["before"], plan["after"])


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

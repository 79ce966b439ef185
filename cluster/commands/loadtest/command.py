"""The command line of the load test."""

import asyncio
import os
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

import click
import orjson
import uvloop
from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeElapsedColumn

from cluster.command_line.command import Command
from cluster.command_line.options import NumberRange, UserPath
from cluster.command_line.private_keys import Password, parse_key, password_option, read_key
from cluster.commands.loadtest.options import (
    backlog_option,
    batch_option,
    cross_shard_option,
    kind_option,
    number_option,
    probes_option,
    senders_option,
    timeout_option,
    transactions_option,
)
from cluster.commands.loadtest.payments import TokenTransfers, Transfers
from cluster.commands.loadtest.preparation import LoadPlan
from cluster.commands.loadtest.report import LoadReport, render
from cluster.commands.loadtest.session import run_load_test
from cluster.commands.loadtest.signing import Wallet
from cluster.commands.loadtest.workload import Workload
from cluster.commands.url_options import url_options
from cluster.runtime import exit_status
from quarkparsec.crypto.mnemonic import TEST_MNEMONIC, derive_keys

MNEMONIC_ACCOUNTS: Final = 10


@click.command(
    cls=Command,
    examples=[
        "loadtest --transactions 2000",
        "loadtest --kind erc20 --cross-shard 50",
        "loadtest --kind erc20 --style wallets",
    ],
    usual="--url --data-dir --transactions --kind --style --cross-shard --json",
)
@url_options("JSON-RPC URL of the node.")
@transactions_option(10_000)
@senders_option
@number_option("--in-flight", 32, "Number of concurrent requests.", 1, 1_000)
@batch_option(1)
@kind_option
@click.option(
    "--style",
    type=click.Choice(["signed", "wallets"]),
    default="signed",
    help="Only send signed transactions; or let every sender be a wallet, which reads its balance, nonce and the "
    "fees, has the gas estimated, sends, and waits for the receipt. Wallets ignore --in-flight and --backlog.",
)
@cross_shard_option(0)
@probes_option
@click.option(
    "--poll-ms",
    type=NumberRange(1, 1_000),
    default=3,
    help="Time between two requests for the receipt of a latency probe.",
)
@backlog_option(4_000)
@timeout_option
@click.option(
    "--mnemonic",
    default=TEST_MNEMONIC,
    help="The first ten accounts of this mnemonic pay for everything.",
)
@click.option(
    "--private-key",
    "private_keys",
    multiple=True,
    help="Let this account pay instead. Can be repeated.",
)
@click.option(
    "--key-file",
    "--keystore",
    "key_files",
    type=UserPath(),
    multiple=True,
    help="File with such an account's private key, or an encrypted keystore. Can be repeated.",
)
@password_option
@click.option("--json", "as_json", is_flag=True, help="Print the report as JSON.")
def main(
    mnemonic: str,
    private_keys: tuple[str, ...],
    key_files: tuple[Path, ...],
    password: Password,
    as_json: bool,
    **given: Any,
) -> None:
    """Send signed transactions to an Ethereum node and measure how fast it commits them.

    The main result is committed/s, measured from the first transaction sent to the last receipt. Afterwards all
    receipts and nonces are verified.

    Exits with status 1 if a transaction is not committed or fails, and with 2 if the node is unavailable before or
    after the load.
    """
    keys = [
        parse_key(os.fsencode(key_text), "--private-key", password) for key_text in private_keys
    ]
    keys += [read_key(key_file, password) for key_file in key_files]
    report = run(_plan(**given), funded_wallets(mnemonic, keys), Console(stderr=True))
    if as_json:
        click.echo(orjson.dumps(report.as_json(), option=orjson.OPT_INDENT_2))
    else:
        Console().print(render(report))
    if not report.is_flawless:
        sys.exit(exit_status.FAILED)


def run(plan: LoadPlan, funded: list[Wallet], console: Console) -> LoadReport:
    """Run a load test on an event loop of its own, and show the progress on `console`."""
    columns = (
        TextColumn("{task.description}"),
        BarColumn(),
        MofNCompleteColumn(),
        TimeElapsedColumn(),
    )
    with (
        Progress(*columns, console=console, transient=True) as progress,
        asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner,
    ):
        return runner.run(run_load_test(plan, funded, progress))


def funded_wallets(mnemonic: str = TEST_MNEMONIC, keys: Sequence[bytes] = ()) -> list[Wallet]:
    """Return the wallets that pay for a load test: those of `keys`, or else the first of `mnemonic`.

    Raises InvalidInput.
    """
    return [Wallet(key) for key in keys or derive_keys(mnemonic, MNEMONIC_ACCOUNTS)]


def workload_of(kind: str, cross_shard: int) -> Workload:
    """Return the workload for `--kind`, with `cross_shard` percent of its transactions going to another shard."""
    return TokenTransfers(cross_shard) if kind == "erc20" else Transfers(cross_shard)


def _plan(poll_ms: float, kind: str, cross_shard: int, style: str, **given: Any) -> LoadPlan:
    """Return the plan for the options. Raises click's UsageError."""
    if (as_wallets := style == "wallets") and given["batch"] > 1:
        raise click.UsageError("Wallets send one transaction in a request, so leave --batch out.")
    workload = workload_of(kind, cross_shard)
    return LoadPlan(poll_s=poll_ms / 1_000, workload=workload, as_wallets=as_wallets, **given)

"""The options of the load test that the benchmarks have, too. Where the default differs, it is an argument."""

from collections.abc import Callable
from typing import Any, Final

import click

from cluster.access.rpc_client import CALLS_PER_BATCH
from cluster.command_line.options import NumberRange

Decorator = Callable[[Callable[..., Any]], Callable[..., Any]]

TRANSACTIONS_MAX: Final = 1_000_000
"""The most transactions in one load. Signed in advance, they take about 1 GB of memory."""


def number_option(
    name: str, default: int, text: str, least: int = 1, most: int | None = None
) -> Decorator:
    """Return the decorator for an integer option from `least` to `most`, with the help `text`."""
    return click.option(name, type=click.IntRange(least, most), default=default, help=text)


def transactions_option(default: int) -> Decorator:
    return number_option(
        "--transactions", default, "Number of transactions to send.", 1, TRANSACTIONS_MAX
    )


def batch_option(default: int) -> Decorator:
    return number_option("--batch", default, "Transactions per request.", 1, CALLS_PER_BATCH)


def backlog_option(default: int) -> Decorator:
    return number_option(
        "--backlog", default, "Pause while this many transactions wait for a block."
    )


def cross_shard_option(default: int) -> Decorator:
    text = "Percentage of transactions that go to another shard."
    return number_option("--cross-shard", default, text, 0, 100)


senders_option: Final = number_option(
    "--senders", 200, "Number of new accounts that send them.", 1, 10_000
)
probes_option: Final = number_option(
    "--probes",
    100,
    "Number of single transactions that measure the latency, both without and under load.",
    0,
    10_000,
)
kind_option: Final = click.option(
    "--kind",
    type=click.Choice(["transfer", "erc20"]),
    default="transfer",
    help="Transfer ether, or an ERC-20 token that is deployed first.",
)
timeout_option: Final = click.option(
    "--timeout-s",
    type=NumberRange(1, 3_600),
    default=120,
    help="Stop a load after this time. A request before or after it may take as long, but at least 30 s.",
)

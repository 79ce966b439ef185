"""Options that several benchmarks share. Where the default differs, it is an argument."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

import click

from cluster.local.rpc_client import CALLS_PER_BATCH
from cluster.options import UserPath

Decorator = Callable[[Callable[..., Any]], Callable[..., Any]]

TRANSACTIONS_MAX: Final = 1_000_000
"""Signed in advance, they take about 1 GB of memory."""

senders_option: Final = click.option(
    "--senders",
    type=click.IntRange(1, 10_000),
    default=200,
    help="Number of new accounts that send them.",
)

kind_option: Final = click.option(
    "--kind",
    type=click.Choice(["transfer", "erc20"]),
    default="transfer",
    help="Transfer ether, or an ERC-20 token that is deployed first.",
)

probes_option: Final = click.option(
    "--probes",
    type=click.IntRange(0, 10_000),
    default=100,
    help="Number of single transactions that measure the latency, both without and under load.",
)

timeout_option: Final = click.option(
    "--timeout-s",
    type=click.FloatRange(1, 3_600),
    default=120,
    help="Stop a load after this time.",
)

slaves_option: Final = click.option(
    "--slaves", type=click.IntRange(1), default=2, help="Number of slaves."
)

queries_option: Final = click.option(
    "--questions", type=click.IntRange(100), default=10_000, help="Number of questions in a load."
)

json_option: Final = click.option(
    "--json", "json_path", type=UserPath(), help="Also save the results to this JSON file."
)


def transactions_option(default: int) -> Decorator:
    return click.option(
        "--transactions",
        type=click.IntRange(1, TRANSACTIONS_MAX),
        default=default,
        help="Number of transactions to send.",
    )


def count_option(name: str, default: int, what: str, least: int = 1) -> Decorator:
    return click.option(
        name, type=click.IntRange(least), default=default, help=f"Number of {what}."
    )


def batch_option(default: int) -> Decorator:
    return click.option(
        "--batch",
        type=click.IntRange(1, CALLS_PER_BATCH),
        default=default,
        help="Transactions per request.",
    )


def backlog_option(default: int) -> Decorator:
    return click.option(
        "--backlog",
        type=click.IntRange(1),
        default=default,
        help="Pause while this many transactions wait for a block.",
    )


def cross_shard_option(default: int) -> Decorator:
    return click.option(
        "--cross-shard",
        type=click.IntRange(0, 100),
        default=default,
        help="Percentage of transactions that go to another shard.",
    )


def shards_option(least: int = 1) -> Decorator:
    return click.option(
        "--shards", type=click.IntRange(least), default=4, help="Number of shards."
    )

"""Lets both nodes take turns with each load, because the speed of the machine may change at any time."""

from __future__ import annotations

import asyncio
import random
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from itertools import product
from statistics import median
from typing import Final, NamedTuple

from rich.console import Console

from benchmarks.load.command import funded_wallets, run
from benchmarks.load.payments import TokenTransfers, Transfers
from benchmarks.load.plan import LoadPlan
from benchmarks.load.workload import Workload
from benchmarks.reads import Holders, Inquiry, Served, ask_many, create_holders
from quarkparsec.crypto.mnemonic import TEST_MNEMONIC
from quarkparsec.errors import Rejected

BATCHES: Final = (1, 100)
BACKLOG: Final = 15_000
"""Transactions that may wait for a block. With a block each second, fewer would limit anvil's rate."""

WRITES: Final[Mapping[str, Workload]] = {
    "transfer": Transfers(),
    "ERC-20 transfer": TokenTransfers(),
}


class Contender(NamedTuple):
    """A node on this machine."""

    name: str
    url: str
    processes: Mapping[str, int]
    sampled_receipts: int | None = None


class Contest(NamedTuple):
    """One row of the comparison."""

    name: str
    batch: int
    run: Callable[[Contender], Served]


class Scores(NamedTuple):
    """What both nodes did under one load, in each round."""

    ours: list[Served]
    theirs: list[Served]

    @property
    def ratio(self) -> float:
        """How many times as fast as anvil we are."""
        return per_s(self.ours) / per_s(self.theirs)


def per_s(runs: Sequence[Served]) -> float:
    """The median."""
    return median(each.per_s for each in runs)


def cpu_us(runs: Sequence[Served]) -> float:
    """The median."""
    return median(each.cpu_us for each in runs)


def compare(
    ours: Contender,
    theirs: Contender,
    transactions: int,
    queries: int,
    rounds: int,
    console: Console,
) -> Iterator[tuple[Contest, Scores]]:
    """Run each load on both nodes in turn. Raises Rejected, Unavailable."""
    holders = {node.name: _prepare(node) for node in (ours, theirs)}
    for load in (*_writes(transactions, console), *_reads(queries, holders)):
        result = Scores([], [])
        for _ in range(rounds):
            with console.status(f"{load.name}, {load.batch} in a request"):
                result.ours.append(load.run(ours))
                result.theirs.append(load.run(theirs))
        yield load, result


def _prepare(node: Contender) -> Holders:
    return asyncio.run(create_holders(node.url, funded_wallets(TEST_MNEMONIC, ())))


def _writes(transactions: int, console: Console) -> Iterator[Contest]:
    for name, workload in WRITES.items():
        for batch in BATCHES:
            yield Contest(name, batch, partial(_write, workload, batch, transactions, console))


def _write(
    workload: Workload, batch: int, transactions: int, console: Console, node: Contender
) -> Served:
    """Commit transactions. Raises Rejected unless all of them succeed."""
    plan = LoadPlan(
        node.url,
        transactions,
        workload,
        batch,
        probes=0,
        backlog=BACKLOG,
        sampled_receipts=node.sampled_receipts,
        processes=node.processes,
    )
    report = run(plan, funded_wallets(TEST_MNEMONIC, ()), console)
    if not report.is_flawless:
        raise Rejected(f"{node.name} lost or failed some of the transactions: {report.errors}")
    return Served(
        report.committed_per_s,
        1_000_000 * sum(report.cpu_s.values()) / report.transactions,
        report.waits,
    )


def _reads(queries: int, holders: Mapping[str, Holders]) -> Iterator[Contest]:
    source = random.Random(0)  # noqa: S311 - any accounts will do

    def read(query: Inquiry, batch: int, node: Contender, *, is_new: bool) -> Served:
        draw = partial(holders[node.name].request, query, source, is_new=is_new)
        return asyncio.run(ask_many(node.url, node.processes, draw, queries, batch))

    for is_new, query, batch in product((False, True), Inquiry, BATCHES):
        name = f"{query}, never the same" if is_new else query
        yield Contest(name, batch, partial(read, query, batch, is_new=is_new))

"""The loads of the comparison. Each raises Rejected unless all of it succeeds."""

from __future__ import annotations

import asyncio
import random
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cache, partial
from itertools import chain, product
from typing import Any, Final, NamedTuple

from benchmarks.anvil.program import Anvil
from benchmarks.bursts import Bursts
from benchmarks.cpu_time import US_PER_S, cpu_meter, cpu_us
from benchmarks.local_cluster import Node
from benchmarks.reads import IN_FLIGHT, Holders, Inquiry, Served, ask_many, create_holders
from benchmarks.results import console
from benchmarks.workloads.applications import APPLICATIONS, Application
from benchmarks.workloads.uniswap import Uniswap
from benchmarks.workloads.uniswap_code import install_uniswap
from cluster.access.rpc_client import CALLS_PER_BATCH, RpcClient
from cluster.commands.loadtest.funding import POLL_S, RECEIPT_TIMEOUT_S
from cluster.commands.loadtest.payments import TokenTransfers
from cluster.commands.loadtest.report import measure_latency
from cluster.commands.loadtest.session import failed_transactions
from cluster.commands.loadtest.signing import Signed
from cluster.commands.loadtest.workload import Stream, Workload
from cluster.commands.sending.node_queries import wait_for_receipt
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected, Unavailable

SEND: Final = "eth_sendRawTransaction"
SEND_AND_WAIT: Final = "eth_sendRawTransactionSync"

ANVIL_RECEIPTS: Final = 20
"""The receipts that are checked after each burst. anvil needs minutes for all those of large blocks."""
BACKLOG: Final = 15_000
"""Plain writes that may wait for a block. With a block each second, fewer would limit anvil's rate."""
SENDERS: Final = 100
BATCHES: Final = {1: 5, CALLS_PER_BATCH: 1}
"""The calls in a request, and by what a burst is divided so that it stays short."""
WRITES: Final = {
    "payment": APPLICATIONS["payment"],
    "tokens": Application("ERC-20, a token for each shard", TokenTransfers()),
}
"""The plain writes, which are sent singly and in batches."""
USES: Final = {key: use for key, use in APPLICATIONS.items() if key not in WRITES}
LONE_WRITES: Final = {
    "single": ("one client's payments", SEND, 1, 1),
    "wallet": ("a wallet that waits for receipts", SEND_AND_WAIT, 1, 10),
    "wallets": ("ten such wallets", SEND_AND_WAIT, 10, 1),
}
"""The title, the method, the number of clients, and by what a burst is divided."""
LONE_READS: Final = {"balance": Inquiry.BALANCE, "call": Inquiry.CALL}
CHOICES: Final = ("writes", "reads", "lone", *WRITES, *LONE_WRITES, *LONE_READS, *USES)

Burst = Callable[[], Served]


class BurstSizes(NamedTuple):
    """The transactions or queries in a burst, by the options' names."""

    transactions: int
    questions: int
    singles: int
    uses: int


class Load(NamedTuple):
    """A row of the tables."""

    name: str
    batch: int
    """The calls in one of its requests."""
    size: int
    """The calls in a burst."""
    prepare: Callable[[Node, int, int], Burst]
    """Sets a node up, given the size and the number of the bursts."""
    waits_for_blocks: bool = False
    """Whether each request waits for a block. That leaves anvil out, since only its block time would be measured."""


def chosen_loads(
    only: Sequence[str], sizes: BurstSizes, plan: Mapping[str, Any]
) -> Iterator[Load]:
    """Yield the loads that `only` names, or all. `plan` is for the applications. Raises Unavailable."""
    chosen = set(only or CHOICES)
    for (key, (name, workload)), batch in product(WRITES.items(), BATCHES):
        if chosen & {key, "writes"}:
            writing = partial(_prepare_writes, workload, {"batch": batch, "backlog": BACKLOG})
            yield Load(name, batch, max(1, sizes.transactions // BATCHES[batch]), writing)
    if "reads" in chosen:
        for is_new, query, batch in product((False, True), Inquiry, BATCHES):
            name = f"{query}, never the same" if is_new else query
            reading = partial(_prepare_reads, query, is_new, batch, IN_FLIGHT)
            yield Load(name, batch, sizes.questions // BATCHES[batch], reading)
    for key, (name, method, clients, divisor) in LONE_WRITES.items():
        if chosen & {key, "lone"}:
            paying = partial(_prepare_payments, method, clients)
            yield Load(name, 1, max(1, sizes.singles // divisor), paying, method == SEND_AND_WAIT)
    for key, query in LONE_READS.items():
        if chosen & {key, "lone"}:
            name = f"one client's {query}, never the same"
            yield Load(name, 1, sizes.singles, partial(_prepare_reads, query, True, 1, 1))
    for name, workload in _applications(only):
        using = partial(_prepare_writes, workload, {"senders": SENDERS, **plan})
        yield Load(name, CALLS_PER_BATCH, sizes.uses, using)


def _applications(only: Sequence[str]) -> list[Application]:
    """Return the chosen applications, and install their contracts. Raises Unavailable if one in `only` can't run."""
    chosen = [use for name, use in USES.items() if not only or name in only]
    without_swaps = [use for use in chosen if not isinstance(use.workload, Uniswap)]
    try:
        if chosen != without_swaps:
            install_uniswap()
    except Unavailable as error:
        if only:
            raise
        console.print(f"{error}\nSo the swaps are left out.", style="yellow", markup=False)
        return without_swaps
    return chosen


def _prepare_writes(
    workload: Workload, plan: Mapping[str, Any], node: Node, size: int, times: int
) -> Burst:
    sampled = ANVIL_RECEIPTS if isinstance(node, Anvil) else None
    bursts = Bursts(node, workload, size * times, sampled_receipts=sampled, **plan)

    def burst() -> Served:
        report = bursts.send(size)
        return Served(report.committed_per_s, cpu_us(report), report.waits)

    return burst


def _prepare_payments(method: str, clients: int, node: Node, size: int, times: int) -> Burst:
    bursts = Bursts(node, APPLICATIONS["payment"].workload, size * times, senders=SENDERS)
    return lambda: node.run(send_singly, node, bursts.take(size), method, clients)


def _prepare_reads(
    query: Inquiry, is_new: bool, batch: int, clients: int, node: Node, size: int, _times: int
) -> Burst:
    source = random.Random()  # noqa: S311 - unseeded, or a load would repeat the accounts of another
    draw = partial(_holders(node).request, query, source, is_new=is_new)
    return lambda: asyncio.run(ask_many(node, draw, size, batch, clients))


@cache
def _holders(node: Node) -> Holders:
    return node.run(lambda _: create_holders(node))


async def send_singly(
    client: RpcClient, node: Node, streams: Sequence[Stream], method: str, clients: int
) -> Served:
    """Send transactions one at a time, as scripts and wallets do. Raises Rejected unless all succeed.

    The senders are divided among `clients`, which wait for every answer. Unlike a load test, they don't follow the
    blocks: with so few transactions, that would be much of the node's work.
    """
    taken_ms: list[float] = []

    async def send(own: Sequence[Signed]) -> None:
        for signed in own:
            sent = time.perf_counter()
            await client.call(method, data(signed.raw))
            taken_ms.append(1_000 * (time.perf_counter() - sent))

    shares = [
        [signed for stream in streams[first::clients] for signed in stream.transactions]
        for first in range(clients)
    ]
    meter, started = cpu_meter(node.processes), time.perf_counter()
    await asyncio.gather(*map(send, shares))
    await _wait_for(client, streams[-1:])
    elapsed_s, spent_s = time.perf_counter() - started, sum(meter().values())
    await _wait_for(client, streams)  # another shard may be a block behind
    hashes = {data(signed.hash) for signed in chain(*shares)}
    if failed := await failed_transactions(client, hashes, []):
        raise Rejected(f"{len(failed)} of {len(hashes)} single transactions failed")
    count = len(hashes)
    return Served(count / elapsed_s, US_PER_S * spent_s / count, measure_latency(taken_ms))


async def _wait_for(client: RpcClient, streams: Sequence[Stream]) -> None:
    for stream in streams:
        await wait_for_receipt(client, stream.transactions[-1].hash, POLL_S, RECEIPT_TIMEOUT_S)

"""The loads of the comparison. Each raises Rejected unless all of it succeeds."""

from __future__ import annotations

import asyncio
import random
import time
from collections.abc import Callable, Iterator, Sequence
from functools import cache, partial
from itertools import chain, islice, product
from typing import Final, NamedTuple

from rich.progress import Progress

from benchmarks.cpu_time import US_PER_S, cpu_meter
from benchmarks.local_cluster import Node
from benchmarks.reads import IN_FLIGHT, Holders, Inquiry, Served, ask_many, create_holders
from cluster.access.rpc_client import CALLS_PER_BATCH, RpcClient
from cluster.commands.loadtest.funding import POLL_S, RECEIPT_TIMEOUT_S
from cluster.commands.loadtest.payments import Transfers
from cluster.commands.loadtest.preparation import LoadPlan, fetch_chain_info, prepare
from cluster.commands.loadtest.report import measure_latency
from cluster.commands.loadtest.session import failed_transactions
from cluster.commands.loadtest.signing import Signed
from cluster.commands.loadtest.workload import Stream
from cluster.commands.sending.node_queries import wait_for_receipt
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected
from quarkparsec.types import Recipient

SEND: Final = "eth_sendRawTransaction"
SEND_AND_WAIT: Final = "eth_sendRawTransactionSync"

SENDERS: Final = 100
BATCHES: Final = {1: 5, CALLS_PER_BATCH: 1}
"""The calls in a request, and by what a burst is divided so that it stays short."""
LONE_WRITES: Final = {
    "single": ("one client's payments", SEND, 1, 1),
    "wallet": ("a wallet that waits for receipts", SEND_AND_WAIT, 1, 10),
    "wallets": ("ten such wallets", SEND_AND_WAIT, 10, 1),
}
"""The title, the method, the number of clients, and by what a burst is divided."""
LONE_READS: Final = {"balance": Inquiry.BALANCE, "call": Inquiry.CALL}
CHOICES: Final = ("reads", "lone", *LONE_WRITES, *LONE_READS)

Burst = Callable[[], Served]


class BurstSizes(NamedTuple):
    """The transactions or queries in a burst, by the options' names."""

    questions: int
    singles: int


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


def chosen_loads(only: Sequence[str], sizes: BurstSizes) -> Iterator[Load]:
    """Yield the loads that `only` names, or all."""
    chosen = set(only or CHOICES)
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


def _prepare_payments(method: str, clients: int, node: Node, size: int, times: int) -> Burst:
    """Sign all payments, and return a function that sends the next `size` of them."""
    plan = LoadPlan(node.url, size * times, Transfers(), senders=SENDERS, probes=0)
    load = node.run(prepare, plan, node.run(fetch_chain_info, node.payers), Progress(disable=True))
    # By nonce and then by address, so that even a small burst has senders of all shards.
    unsent = iter(
        sorted(
            (nonce, stream.sender, signed)
            for stream in load.streams
            for nonce, signed in enumerate(stream.transactions)
        )
    )

    def burst() -> Served:
        streams: dict[Recipient, Stream] = {}
        for _, sender, signed in islice(unsent, size):
            streams.setdefault(sender, Stream(sender, [])).transactions.append(signed)
        return node.run(send_singly, node, list(streams.values()), method, clients)

    return burst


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
    elapsed_s = (
        time.perf_counter() - started
    )  # the wait for anvil's next block would outweigh the sends
    await _wait_for(client, streams[-1:])
    spent_s = sum(meter().values())
    await _wait_for(client, streams)  # another shard may be a block behind
    hashes = {data(signed.hash) for signed in chain(*shares)}
    if failed := await failed_transactions(client, hashes, []):
        raise Rejected(f"{len(failed)} of {len(hashes)} single transactions failed")
    count = len(hashes)
    return Served(count / elapsed_s, US_PER_S * spent_s / count, measure_latency(taken_ms))


async def _wait_for(client: RpcClient, streams: Sequence[Stream]) -> None:
    for stream in streams:
        await wait_for_receipt(client, stream.transactions[-1].hash, POLL_S, RECEIPT_TIMEOUT_S)

"""The loads of the comparison. Each raises Rejected unless all of it succeeds."""

import asyncio
import random
import time
from collections.abc import Callable, Iterator, Sequence
from functools import cache, partial
from itertools import chain, islice, product
from typing import Final, NamedTuple

from rich.progress import Progress

from benchmarks.anvil import calls
from benchmarks.anvil.calls import SEND_AND_WAIT
from benchmarks.anvil.libraries import LIBRARIES, prepare_users
from benchmarks.cpu_time import US_PER_S, cpu_meter
from benchmarks.local_cluster import Node
from benchmarks.ordinary.dapps import Coin, Dapp, Safes, Swaps
from benchmarks.reads import IN_FLIGHT, Burst, Holders, Inquiry, Served, ask_many, create_holders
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
DAPP_READS: Final[dict[str, tuple[calls.Asking, int]]] = {
    "eth_getBalance": (calls.balances, 1),
    "balanceOf": (calls.token_balances, 1),
    "balanceOf, spread": (partial(calls.token_balances, is_spread=True), 1),
    "estimate of a transfer": (partial(calls.estimates, Coin), 2),
    "estimate of a transfer, spread": (partial(calls.estimates, Coin, is_spread=True), 2),
    "estimate of a Safe's transfer": (partial(calls.estimates, Safes), 5),
    "an old receipt": (calls.old_receipts, 1),
    "500,000 gas of arithmetic": (partial(calls.heavy_calls, 0), 5),
    "500,000 gas of hashes": (partial(calls.heavy_calls, 1), 10),
    "a call that reads 2,000 slots": (partial(calls.heavy_calls, 2), 20),
}
"""What a lone client asks of dapps, and by what a burst is divided."""
FLOODS: Final = {"arithmetic": 0, "hashes": 1, "reads": 2}
"""The heavy contract that each flood calls."""
SENT: Final[dict[str, type[Dapp]]] = {"transfers": Coin, "swaps": Swaps}
"""The transactions of the libraries' users."""
USUAL: Final = ("reads", "lone")
CHOICES: Final = (*USUAL, *LONE_WRITES, *LONE_READS, "dapps", "after-blocks", "floods", *LIBRARIES)


class BurstSizes(NamedTuple):
    """The transactions or queries in a burst, by the options' names."""

    questions: int
    singles: int
    users: int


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
    """Whether its client waits for blocks. That leaves anvil out, since only its block time would be measured."""


def chosen_loads(only: Sequence[str], sizes: BurstSizes) -> Iterator[Load]:
    """Yield the loads that `only` names, or the usual ones."""
    chosen = set(only or USUAL)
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
    yield from _loads_of_dapps(chosen, sizes)


def _loads_of_dapps(chosen: set[str], sizes: BurstSizes) -> Iterator[Load]:
    for name, (asking, divisor) in DAPP_READS.items():
        if "dapps" in chosen:
            yield Load(
                name, 1, max(1, sizes.singles // divisor), partial(calls.prepare_idle, asking, 1)
            )
        if "dapps" in chosen and name.startswith("balanceOf"):
            size = CALLS_PER_BATCH * max(1, sizes.singles // 20)
            yield Load(
                name, CALLS_PER_BATCH, size, partial(calls.prepare_idle, asking, CALLS_PER_BATCH)
            )
        if "after-blocks" in chosen:
            reading = partial(calls.prepare_after_blocks, asking)
            yield Load(f"{name}, after a block", 1, max(1, sizes.singles // 20), reading, True)
    if "floods" in chosen:
        others = {"a receipt": None, "balanceOf": calls.token_balances}
        for flood, other in product(FLOODS, others):
            flooding = partial(calls.prepare_flood, FLOODS[flood], others[other])
            yield Load(
                f"{other} in a flood of {flood}", 1, max(1, sizes.singles // 5), flooding, True
            )
    for library, (name, dapp) in product(LIBRARIES, SENT.items()):
        if library in chosen:
            yield Load(f"{library}, {name}", 1, sizes.users, partial(prepare_users, library, dapp))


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
    # The wait for anvil's next block would outweigh the sends.
    elapsed_s = time.perf_counter() - started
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

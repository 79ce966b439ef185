"""Clients that send one transaction at a time, as scripts and wallets do.

Unlike a load test, they don't follow the blocks: with so few transactions, that would be much of the node's work.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Sequence
from itertools import chain
from typing import Final

from benchmarks.cpu_time import US_PER_S, cpu_meter
from benchmarks.local_cluster import Node
from benchmarks.reads import Served
from cluster.access.rpc_client import RpcClient
from cluster.commands.loadtest.funding import POLL_S, RECEIPT_TIMEOUT_S
from cluster.commands.loadtest.report import measure_latency
from cluster.commands.loadtest.session import failed_transactions
from cluster.commands.loadtest.signing import Signed
from cluster.commands.loadtest.workload import Stream
from cluster.commands.sending.asking import wait_for_receipt
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected

SEND: Final = "eth_sendRawTransaction"
SEND_AND_WAIT: Final = "eth_sendRawTransactionSync"


async def send_singly(
    client: RpcClient, node: Node, streams: Sequence[Stream], method: str, clients: int
) -> Served:
    """Divide the senders among clients that wait for every answer. Raises Rejected unless all succeed."""
    taken_ms: list[float] = []

    async def send(own: Sequence[Signed]) -> None:
        for each in own:
            sent = time.perf_counter()
            await client.call(method, data(each.raw))
            taken_ms.append(1_000 * (time.perf_counter() - sent))

    shares = [
        [each for stream in streams[first::clients] for each in stream.transactions]
        for first in range(clients)
    ]
    meter, started = cpu_meter(node.processes), time.perf_counter()
    await asyncio.gather(*map(send, shares))
    await _wait_for(client, streams[-1:])
    elapsed_s, spent_s = time.perf_counter() - started, sum(meter().values())
    await _wait_for(client, streams)  # another shard may be a block behind
    hashes = {data(each.hash) for each in chain(*shares)}
    if failed := await failed_transactions(client, hashes, []):
        raise Rejected(f"{len(failed)} of {len(hashes)} single transactions failed")
    count = len(hashes)
    return Served(count / elapsed_s, US_PER_S * spent_s / count, measure_latency(taken_ms))


async def _wait_for(client: RpcClient, streams: Sequence[Stream]) -> None:
    for each in streams:
        await wait_for_receipt(client, each.transactions[-1].hash, POLL_S, RECEIPT_TIMEOUT_S)

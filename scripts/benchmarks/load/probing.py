"""Measures the latency: the time from sending a single transaction to its receipt.

A probe asks for its receipt every few milliseconds. So it measures the time that the user of a wallet waits, plus one
poll at most.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable

from benchmarks.signing import Signed
from cluster.commands.sending.asking import wait_for_receipt
from cluster.local.rpc_client import RpcClient
from quarkparsec.codec.quantities import data

PROBE_TIMEOUT_S = 30.0


async def probe(
    client: RpcClient,
    transactions: Iterable[Signed],
    poll_s: float,
    go_on: Callable[[], bool] = lambda: True,
) -> list[float]:
    """Send transactions one after the other, each after the receipt of the last. Returns the time of each in ms."""
    elapsed_ms: list[float] = []
    for transaction in transactions:
        if not go_on():
            break
        start = time.perf_counter()
        await client.call("eth_sendRawTransaction", data(transaction.raw))
        await wait_for_receipt(client, transaction.hash, poll_s, PROBE_TIMEOUT_S)
        elapsed_ms.append((time.perf_counter() - start) * 1_000)
    return elapsed_ms

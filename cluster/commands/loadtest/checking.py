"""Verifies after the measurement that every transaction happened exactly once."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

from cluster.commands.loadtest.workload import Stream
from cluster.local.rpc_client import RpcClient
from quarkparsec.codec.quantities import data
from quarkparsec.errors import QuarkparsecError


async def failed_transactions(
    client: RpcClient, hashes: set[str], blocks: Sequence[int]
) -> set[str]:
    """The transactions of `hashes` without a successful receipt. They are expected in `blocks`."""
    unproven = set(hashes)
    try:
        for number in blocks:
            unproven -= _succeeded(await client.call("eth_getBlockReceipts", hex(number)))
    except QuarkparsecError:
        pass  # the node lacks the method, or the answer is too large: ask for each receipt below
    ordered = sorted(unproven)
    receipts = await client.all(("eth_getTransactionReceipt", [each]) for each in ordered)
    return unproven - _succeeded(receipts)


async def wrong_nonces(client: RpcClient, streams: Sequence[Stream], committed: set[str]) -> int:
    """The number of senders whose nonce differs from the number of their committed transactions."""
    counts = await client.all(
        ("eth_getTransactionCount", [data(stream.sender), "latest"]) for stream in streams
    )
    expected = [
        stream.first_nonce
        + sum(data(transaction.hash) in committed for transaction in stream.transactions)
        for stream in streams
    ]
    return sum(int(count, 16) != wanted for count, wanted in zip(counts, expected, strict=True))


def _succeeded(receipts: Iterable[dict[str, Any] | None]) -> set[str]:
    return {
        receipt["transactionHash"]
        for receipt in receipts
        if receipt is not None and receipt["status"] == "0x1"
    }

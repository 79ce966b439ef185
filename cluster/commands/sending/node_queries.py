"""Queries that a sender makes to any Ethereum node: the base fee before sending, and the receipt afterwards."""

import asyncio
import time
from typing import Any

from cluster.access.rpc_client import RpcClient
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected, Unavailable


async def fetch_base_fee(client: RpcClient) -> int:
    """Return the base fee of the latest block in wei per gas, or the gas price on a chain without a base fee."""
    try:
        block = await client.call("eth_getBlockByNumber", "latest", False)
        return int(block["baseFeePerGas"], 16)
    except Rejected, KeyError, TypeError:
        return int(await client.call("eth_gasPrice"), 16)


async def wait_for_receipt(
    client: RpcClient, transaction_hash: bytes, poll_s: float, timeout_s: float
) -> dict[str, Any]:
    """Poll every `poll_s` for the receipt of a transaction, and return it. Raises Unavailable after `timeout_s`."""
    deadline = time.perf_counter() + timeout_s
    while True:
        receipt = await client.call("eth_getTransactionReceipt", data(transaction_hash))
        if isinstance(receipt, dict):
            return receipt
        if time.perf_counter() > deadline:
            raise Unavailable(f"no receipt for {data(transaction_hash)} after {timeout_s:g} s")
        await asyncio.sleep(poll_s)

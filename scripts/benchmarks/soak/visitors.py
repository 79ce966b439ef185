"""The clients of a soak run: a mixed load at a fixed rate, and the reads of wallets and of an indexer."""

from __future__ import annotations

import asyncio
import itertools
import time
from collections import Counter
from collections.abc import Sequence
from typing import Any, Final

from benchmarks.local_cluster import connect
from benchmarks.ordinary.keys import sign_orders
from benchmarks.ordinary.loads import Order, Traffic
from cluster.access.rpc_client import CALLS_PER_BATCH, Call, RpcClient
from quarkparsec.codec.quantities import data
from quarkparsec.errors import QuarkparsecError

WALLETS: Final = 3
"""The transactions of each second whose senders read as a wallet does."""


class Visitors:
    """Each second, they come with a new connection, read the new blocks, and send transactions."""

    def __init__(self, url: str, traffic: Traffic, per_s: int) -> None:
        self.sent = self.committed = self.reads = 0
        self.errors: Final = Counter[str]()
        self._url: Final = url
        self._traffic: Final = traffic
        self._per_s: Final = per_s
        self._next_block = 1

    async def run(self, seconds: int) -> None:
        """Visit for so long. After a delay, the visits follow each other at once until they have caught up."""
        began = time.monotonic()
        for second in range(1, seconds + 1):
            async with connect(self._url) as client:
                await self.read_blocks(client)
                await self._send(client, [self._traffic.next() for _ in range(self._per_s)])
            if time.monotonic() > began + seconds:
                return
            await asyncio.sleep(began + second - time.monotonic())

    async def read_blocks(self, client: RpcClient) -> None:
        """Count the transactions of the new blocks, and read what an indexer would."""
        for head in await self._read(client, [("eth_blockNumber", [])]):
            for number in map(hex, range(self._next_block, int(head, 16) + 1)):
                for receipts in await self._read(client, [("eth_getBlockReceipts", [number])]):
                    self.committed += len(receipts)
                    self.errors.update("reverted" for each in receipts if each["status"] != "0x1")
            self._next_block = int(head, 16) + 1
            logs = {"fromBlock": head, "toBlock": head}
            await self._read(
                client, [("eth_getBlockByNumber", [head, True]), ("eth_getLogs", [logs])]
            )

    async def _send(self, client: RpcClient, orders: Sequence[Order]) -> None:
        calls = (self._before_sending(each) for each in orders[-WALLETS:])
        await self._read(client, list(itertools.chain(*calls)))
        sends = [("eth_sendRawTransaction", [data(each.raw)]) for each in sign_orders(orders)]
        for first in range(0, len(sends), CALLS_PER_BATCH):
            hashes = await self._ask(client, sends[first : first + CALLS_PER_BATCH])
            self.sent += len(hashes)
            await self._read(
                client, [("eth_getTransactionReceipt", [each]) for each in hashes[:1]]
            )

    def _before_sending(self, order: Order) -> list[Call]:
        sender, unsigned = data(self._traffic.users[order.user]), order.unsigned
        call = {"from": sender, "to": data(unsigned.to), "data": data(unsigned.data)}
        return [
            ("eth_getBalance", [sender, "latest"]),
            ("eth_getTransactionCount", [sender, "pending"]),
            ("eth_feeHistory", ["0x4", "latest", [50]]),
            ("eth_call", [call, "latest"]),
            ("eth_estimateGas", [call]),
        ]

    async def _read(self, client: RpcClient, calls: Sequence[Call]) -> list[Any]:
        self.reads += len(calls)
        return await self._ask(client, calls)

    async def _ask(self, client: RpcClient, calls: Sequence[Call]) -> list[Any]:
        """The results of the calls that succeed. Errors are counted."""
        results = []
        for (method, _), outcome in zip(
            calls, await client.batch(calls) if calls else [], strict=True
        ):
            if isinstance(outcome, QuarkparsecError):
                self.errors[f"{method}: {outcome}"] += 1
            else:
                results.append(outcome)
        return results

"""The clients of a soak run: a mixed load at a fixed rate, and the reads of wallets and of an indexer."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, Final

from benchmarks.local_cluster import connect
from benchmarks.ordinary.keys import sign_orders
from benchmarks.ordinary.loads import Order, Traffic
from benchmarks.soak.ledger import Ledger
from cluster.access.rpc_client import CALLS_PER_BATCH, Call
from quarkparsec.codec.quantities import data
from quarkparsec.errors import QuarkparsecError, Unavailable

WALLETS: Final = 3
"""The transactions of each second whose senders read as a wallet does."""
DRAIN_S: Final = 60
"""The time that the last transactions may take."""
BACKLOG_S_MAX: Final = 120
"""A run ends once the transactions of this many seconds are pending. Its txpools would look like a leak."""

SendBatch = Callable[[Sequence[Call]], Awaitable[list[Any]]]
"""Returns a result or an error for each call."""


async def send_batch(url: str, calls: Sequence[Call]) -> list[Any]:
    """Send a batch on a new connection, so that whatever connections leave behind adds up. Raises Unavailable."""
    async with connect(url) as client:
        return await client.batch(calls)


class Visitors:
    """The clients. Each second, they read the new blocks, and send transactions."""

    def __init__(self, send: SendBatch, ledger: Ledger, traffic: Traffic, per_s: int) -> None:
        self.reads = 0
        self.ledger: Final = ledger
        self.per_s: Final = per_s
        self._send_batch: Final = send
        self._traffic: Final = traffic
        self._next_block = 1

    async def run(self, seconds: int) -> None:
        """Send and read for `seconds`, and wait for the last receipts.

        Clients that are over a second late only send, until they have caught up. Otherwise slow reads would lower the
        rate, though the chain keeps up.
        """
        began, is_late = time.monotonic(), False
        async with asyncio.TaskGroup() as polls:  # their answers wait for the next block
            for second in range(seconds):
                await asyncio.sleep(began + second - time.monotonic())
                orders = [self._traffic.next() for _ in range(self.per_s)]
                if not is_late:
                    wallets = self._read_as_wallets(orders[-WALLETS:])
                    await asyncio.gather(self._read_blocks(), wallets)
                for at in range(0, len(orders), CALLS_PER_BATCH):
                    first = await self._send(orders[at : at + CALLS_PER_BATCH], began + second)
                    polls.create_task(self._read([("eth_getTransactionReceipt", [first])]))
                if len(self.ledger.waiting) > BACKLOG_S_MAX * self.per_s:
                    raise Unavailable(
                        "the chain doesn't keep up; if all cores are busy, lower --rate"
                    )
                if time.monotonic() > began + seconds:
                    break
                is_late = time.monotonic() > began + second + 2
        end = time.monotonic() + DRAIN_S
        await self._read_blocks()
        while self.ledger.waiting and time.monotonic() < end:
            await asyncio.sleep(0.1)
            await self._read_blocks()

    async def _read_blocks(self) -> None:
        """Record the receipts of the new blocks, and read what else an indexer would."""
        known = self.ledger.head
        for head in (await self._read([("eth_blockNumber", [])])).values():
            self.ledger.check_head(int(head, 16), known)
            while self._next_block <= int(head, 16):
                found = await self._read([("eth_getBlockReceipts", [hex(self._next_block)])])
                self.ledger.record_block(found.get(0, []))
                self._next_block += 1
            logs = {"fromBlock": head, "toBlock": head}
            await self._read([("eth_getBlockByNumber", [head, True]), ("eth_getLogs", [logs])])

    async def _read_as_wallets(self, orders: Sequence[Order]) -> None:
        senders = [self._sender(order) for order in orders]
        calls: list[Call] = [
            ("eth_getTransactionCount", [sender, "pending"]) for sender in senders
        ]
        for sender, (_, _, unsigned) in zip(senders, orders, strict=True):
            call = {"from": sender, "to": data(unsigned.to), "data": data(unsigned.data)}
            calls += [
                ("eth_getBalance", [sender, "latest"]),
                ("eth_feeHistory", ["0x4", "latest", [50]]),
                ("eth_call", [call, "latest"]),
                ("eth_estimateGas", [call]),
            ]
        results = await self._read(calls)
        for index in results.keys() & range(len(senders)):
            self.ledger.check_pending_nonce(senders[index], int(results[index], 16))

    async def _send(self, orders: Sequence[Order], due_s: float) -> str:
        """Send transactions. Returns the hash of the first."""
        signed = sign_orders(orders)
        for index in await self._ask(
            [("eth_sendRawTransaction", [data(transaction.raw)]) for transaction in signed]
        ):
            self.ledger.accept(data(signed[index].hash), self._sender(orders[index]), due_s)
        return data(signed[0].hash)

    def _sender(self, order: Order) -> str:
        return data(self._traffic.users[order.user])

    async def _read(self, calls: Sequence[Call]) -> dict[int, Any]:
        self.reads += len(calls)
        return await self._ask(calls)

    async def _ask(self, calls: Sequence[Call]) -> dict[int, Any]:
        """Send `calls`, and return the results of those that succeed, by index. Errors are counted in the ledger."""
        results = {}
        for index, outcome in enumerate(await self._send_batch(calls)):
            if isinstance(outcome, QuarkparsecError):
                self.ledger.errors[f"{calls[index][0]}: {outcome}"] += 1
            else:
                results[index] = outcome
        return results

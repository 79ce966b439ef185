"""Keeps a backlog on a cluster, and counts what it commits. It is an ordinary client, of real and of virtual ones."""

from __future__ import annotations

import asyncio
import time
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import islice
from typing import Final, NamedTuple

import aiohttp

from benchmarks.ordinary.loads import Kind
from cluster.access.rpc_client import CALLS_PER_BATCH, RpcClient, encode_call
from cluster.commands.loadtest.signing import Signed
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected, Unavailable

CONNECTIONS: Final = 4
"""The connections to each gateway."""
AHEAD_PER_SENDER_MAX: Final = 1_000
"""Batches overtake each other, and a txpool keeps only 1,024 transactions of an account behind a missing nonce."""
STALL_S: Final = 60
"""The time for which a cluster may commit nothing."""
RECEIPTS: Final = 5
"""The transactions of each block whose receipts are checked in the end. All would cost as much as the load."""


class SeenBlock(NamedTuple):
    """A block, as the client has seen it."""

    at_s: float
    waits_s: Sequence[float]
    """For each of its transactions, the time since it was sent."""


def rate_of(blocks: Sequence[SeenBlock]) -> float:
    """Return the transactions per second from the first of `blocks` to the last."""
    return sum(len(block.waits_s) for block in blocks[1:]) / (blocks[-1].at_s - blocks[0].at_s)


def median_wait_ms(blocks: Sequence[SeenBlock]) -> float:
    waits_s = sorted(wait for block in blocks[1:] for wait in block.waits_s) or [0]
    return 1_000 * waits_s[len(waits_s) // 2]


class Flood:
    """Sends transactions in batches, as fast as blocks take them."""

    def __init__(
        self,
        unsent: Iterator[tuple[Kind, Signed]],
        shares: Mapping[Kind, float],
        backlog: int,
        senders: int | None = None,
    ) -> None:
        """Prepare to send `unsent` from `senders` accounts; by default, one for each transaction of the backlog."""
        self.blocks: Final[list[SeenBlock]] = []
        """The blocks seen so far, starting with the first that has a transaction."""
        self.head = 0
        """The number of the last of `blocks`."""
        self.is_used_up = False
        self.is_paused = False
        self._unsent: Final = unsent
        self._shares: Final = shares
        self.backlog = backlog
        self._batch: Final = min(CALLS_PER_BATCH, backlog)
        self._ahead_max: Final = AHEAD_PER_SENDER_MAX * (senders or backlog)
        self._sent = 0
        self._unanswered: Final[set[int]] = set()
        """For each batch on its way, the number of its first transaction."""
        self._waiting: Final[dict[str, tuple[Kind, float]]] = {}
        self._committed: Final = Counter[Kind]()
        self._to_check: Final[dict[str, Kind]] = {}
        self._progress: Final = asyncio.Event()

    async def run(self, urls: Sequence[str], watched: str, is_over: Callable[[], bool]) -> None:
        """Send to the gateways at `urls`, and read the blocks from `watched`. `is_over` is asked after each block.

        It also ends when the transactions are used up. Raises Rejected if one is refused or fails, and Unavailable.
        """
        async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0)) as session:
            reader = RpcClient(session, watched)
            heads = await session.ws_connect(watched)
            await heads.send_str(encode_call("eth_subscribe", ["newHeads"]).decode())
            await heads.receive()
            works = [self._follow(heads, reader, is_over)]
            works += [self._send(RpcClient(session, url)) for url in [*urls] * CONNECTIONS]
            tasks = [asyncio.create_task(work) for work in works]
            try:
                done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            finally:
                for task in tasks:
                    task.cancel()
                await asyncio.gather(*tasks, return_exceptions=True)
            for task in done:
                task.result()
            await heads.close()
            await self._check_receipts(reader)

    def set_paused(self, is_paused: bool) -> None:
        """Pause sending, or resume it."""
        self.is_paused = is_paused
        self._progress.set()

    def can_send(self) -> bool:
        """Return whether another batch may be sent.

        The slowest kind sets the pace, so that a mixture keeps its shares.
        """
        if self._sent - min(self._unanswered, default=self._sent) >= self._ahead_max:
            return False
        paced = min(self._committed[kind] / share for kind, share in self._shares.items())
        return not self._waiting or self._sent + self._batch <= paced + self.backlog

    def take_batch(self) -> list[Signed]:
        """Return the next transactions, which count as sent from now on."""
        batch, now_s = list(islice(self._unsent, self._batch)), time.monotonic()
        self._sent += len(batch)
        self._waiting.update((data(signed.hash), (kind, now_s)) for kind, signed in batch)
        return [signed for _, signed in batch]

    def record_block(self, hashes: Sequence[str]) -> None:
        """Count a block's transactions as committed."""
        now_s, found = (
            time.monotonic(),
            [self._waiting.pop(transaction_hash) for transaction_hash in hashes],
        )
        self._committed.update(kind for kind, _ in found)
        for place in range(0, len(hashes), len(hashes) // RECEIPTS + 1):
            self._to_check[hashes[place]] = found[place][0]
        self.blocks.append(SeenBlock(now_s, [now_s - sent_s for _, sent_s in found]))
        self._progress.set()

    async def _send(self, client: RpcClient) -> None:
        while True:
            while self.is_paused or not self.can_send():
                self._progress.clear()
                await self._progress.wait()
            self._unanswered.add(first := self._sent)
            if not (batch := self.take_batch()):
                self.is_used_up = True
                return
            await client.all(("eth_sendRawTransaction", [data(signed.raw)]) for signed in batch)
            self._unanswered.remove(first)
            self._progress.set()

    async def _follow(
        self,
        heads: aiohttp.ClientWebSocketResponse,
        reader: RpcClient,
        is_over: Callable[[], bool],
    ) -> None:
        try:
            async with asyncio.timeout(STALL_S) as stall:
                async for head in heads:
                    number = head.json()["params"]["result"]["number"]
                    block = await reader.call("eth_getBlockByNumber", number, False)
                    if block["transactions"] or self.is_paused:
                        stall.reschedule(asyncio.get_running_loop().time() + STALL_S)
                    elif not self.blocks:
                        continue
                    self.head = int(number, 16)
                    self.record_block(block["transactions"])
                    if is_over():
                        return
        except TimeoutError:
            raise Unavailable(f"nothing was committed for {STALL_S} s") from None
        raise Unavailable("the gateway closed the subscription")

    async def _check_receipts(self, reader: RpcClient) -> None:
        receipts = await reader.all(
            ("eth_getTransactionReceipt", [transaction_hash])
            for transaction_hash in self._to_check
        )
        # A call of an address without code succeeds, too, but leaves no log.
        failed = sum(
            receipt["status"] != "0x1" or (kind is not Kind.PAYMENT and not receipt["logs"])
            for receipt, kind in zip(receipts, self._to_check.values(), strict=True)
        )
        if failed:
            raise Rejected(f"{failed} of {len(receipts)} checked transactions failed")

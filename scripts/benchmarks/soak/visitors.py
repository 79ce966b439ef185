"""The clients of a soak run: wallets that arrive at a fixed rate, whatever the node answers, and an indexer."""

import asyncio
import time
from collections import defaultdict
from collections.abc import Sequence
from typing import Any, Final

from benchmarks.ordinary.keys import wallet_of
from benchmarks.ordinary.loads import Order, Traffic
from benchmarks.soak.connections import SendBatch
from benchmarks.soak.ledger import Ledger
from cluster.access.rpc_client import Call
from cluster.commands.loadtest.signing import Signed
from cluster.commands.loadtest.wallet_style import Provider
from quarkparsec.codec.quantities import data
from quarkparsec.errors import QuarkparsecError, Rejected, Unavailable

DRAIN_S: Final = 60
"""The time that the last transactions may take."""
DRAIN_POLL_S: Final = 0.1
BACKLOG_S_MAX: Final = 120
"""A run ends once the transactions of this many seconds are pending. Its txpools would look like a leak."""


class Visitors:
    """The clients. Each transaction has a wallet of its own, and each second the indexer reads the new blocks."""

    def __init__(self, send: SendBatch, ledger: Ledger, traffic: Traffic, per_s: int) -> None:
        """`send` is the indexer's way to the node."""
        self.ledger: Final = ledger
        self.per_s: Final = per_s
        self._send_batch: Final = send
        self._traffic: Final = traffic
        self._next_block = 1
        self._wallets: Final[set[asyncio.Task[None]]] = set()
        """The wallets that have neither got their receipt nor failed."""
        self._sending: Final = defaultdict[int, asyncio.Lock](asyncio.Lock)
        """A user's next transaction can only be prepared when the last one has been sent."""

    async def run(self, seconds: int, send: SendBatch) -> None:
        """Start wallets for `seconds`, which reach the node through `send`, and wait for the last receipts."""
        provider = Provider(_Witness(send, self.ledger))
        async with asyncio.TaskGroup() as tasks:
            indexing = tasks.create_task(self._index(seconds))
            began = time.monotonic()
            for number in range(seconds * self.per_s):
                await asyncio.sleep(began + number / self.per_s - time.monotonic())
                order, due_s = self._traffic.next(), began + number / self.per_s
                wallet = tasks.create_task(self._be_wallet(provider, send, order, due_s))
                self._wallets.add(wallet)
                wallet.add_done_callback(self._wallets.discard)
                if self._backlog() > BACKLOG_S_MAX * self.per_s:
                    raise Unavailable(
                        "the chain doesn't keep up; if all cores are busy, lower --rate"
                    )
            await indexing
            await self._drain()

    def _backlog(self) -> int:
        return max(len(self._wallets), len(self.ledger.waiting))

    async def _drain(self) -> None:
        """Wait for the last receipts. Count and cancel the wallets that don't get theirs."""
        end = time.monotonic() + DRAIN_S
        await self._read_blocks()
        while self._backlog() and time.monotonic() < end:
            await asyncio.sleep(DRAIN_POLL_S)
            await self._read_blocks()
        for wallet in self._wallets:
            if wallet.cancel():
                self.ledger.errors["a wallet still waited in the end"] += 1

    async def _be_wallet(
        self, provider: Provider, send: SendBatch, order: Order, due_s: float
    ) -> None:
        """Make the transaction of `order` from the node's answers, send it, and wait for its receipt.

        A wallet gives up at its first error, which is counted. It never signs with a nonce that the ledger doesn't
        expect, because that would fill the gap of a lost transaction.
        """
        user = self._traffic.users[order.user]
        sender = data(user)
        try:
            async with self._sending[order.user]:
                expected = order.unsigned._replace(nonce=self.ledger.nonces[sender])
                signed = wallet_of(order.user).sign(await provider.fill(user, expected))
                await self._send(send, signed, sender, due_s)
            receipt = await provider.wait_for_receipt(signed)
            self.ledger.record_wallets_receipt(data(signed.hash), receipt)
        except Rejected as error:
            self.ledger.errors[str(error)] += 1

    async def _send(self, send: SendBatch, signed: Signed, sender: str, due_s: float) -> None:
        """Send a transaction, and record the outcome. Raises Rejected unless it is accepted."""
        transaction_hash = data(signed.hash)
        self.ledger.announce(transaction_hash)
        (outcome,) = await send([("eth_sendRawTransaction", [data(signed.raw)])])
        if isinstance(outcome, QuarkparsecError):
            self.ledger.refuse(transaction_hash)
            raise Rejected(f"eth_sendRawTransaction: {outcome}")
        self.ledger.accept(transaction_hash, sender, due_s)

    async def _index(self, seconds: int) -> None:
        """Read the new blocks once a second. Seconds that pass during a read are skipped."""
        due_s = began = time.monotonic()
        while due_s < began + seconds:
            await asyncio.sleep(due_s - time.monotonic())
            await self._read_blocks()
            due_s = max(due_s + 1, time.monotonic())

    async def _read_blocks(self) -> None:
        """Record the receipts of the new blocks, and read what else an indexer would."""
        known = self.ledger.head
        for head in (await self._read([("eth_blockNumber", [])])).values():
            self.ledger.check_head(int(head, 16), known)
            while self._next_block <= int(head, 16):
                found = await self._read([("eth_getBlockReceipts", [hex(self._next_block)])])
                self.ledger.record_block(found.get(0, []))
                self._next_block += 1
            await self._read(
                [
                    ("eth_getBlockByNumber", [head, True]),
                    ("eth_getLogs", [{"fromBlock": head, "toBlock": head}]),
                    ("eth_feeHistory", ["0x4", "latest", [50]]),
                ]
            )

    async def _read(self, calls: Sequence[Call]) -> dict[int, Any]:
        """Send `calls`, and return the results of those that succeed, by index. Errors are counted in the ledger."""
        self.ledger.reads += len(calls)
        results = {}
        for index, outcome in enumerate(await self._send_batch(calls)):
            if isinstance(outcome, QuarkparsecError):
                self.ledger.errors[f"{calls[index][0]}: {outcome}"] += 1
            else:
                results[index] = outcome
        return results


class _Witness:
    """Stands between the wallets' provider and the node, and checks each answer against the ledger.

    It never raises Unavailable, because the provider would quietly repeat the read.
    """

    def __init__(self, send: SendBatch, ledger: Ledger) -> None:
        self._send: Final = send
        self._ledger: Final = ledger

    async def call(self, method: str, *params: Any) -> Any:
        """Return the result of a read. Raises Rejected if it fails, and QuarkparsecError if the run must end."""
        ledger = self._ledger
        ledger.reads += 1
        known = ledger.head
        is_committed = method == "eth_getTransactionReceipt" and ledger.is_indexed(params[0])
        try:
            (outcome,) = await self._send([(method, params)])
        except Unavailable as error:
            raise QuarkparsecError(str(error)) from None
        if isinstance(outcome, QuarkparsecError):
            raise Rejected(str(outcome))
        if method == "eth_blockNumber":
            ledger.check_head(int(outcome, 16), known)
        elif method == "eth_getBlockByNumber":
            if outcome is None:
                raise Rejected("the latest block is unknown")
            ledger.check_head(int(outcome["number"], 16), known)
        elif is_committed and outcome is None:
            ledger.errors["a wallet was denied a receipt that the indexer already had"] += 1
        return outcome

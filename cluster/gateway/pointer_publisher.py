"""Publishes pointers to transactions (quarkparsec/jsonrpc/gateway/pointers.py) to the slaves that store them.

Under load, pointers are piggybacked on the transactions that go to the same slave. The others are sent in messages of
their own: at once if the gateway is idle, and otherwise every `POINTER_WAIT_MS`. No request waits for those.
"""

import asyncio
import contextlib
from collections import defaultdict
from collections.abc import Iterable
from typing import Final

from cluster.gateway.slaves import Slaves
from quarkparsec.chain.transaction import Transaction
from quarkparsec.errors import QuarkparsecError
from quarkparsec.jsonrpc.gateway.pointers import encode_pointer, has_pointers, pointer_slave_of
from quarkparsec.wire.queries import KeepPointers, Nothing, Submission

POINTER_WAIT_MS: Final = 100
"""How long a pointer waits to be piggybacked: less than a busy epoch. Also the timeout of a separate message."""


class PointerPublisher:
    """Buffers one gateway's pointers by slave, and sends them."""

    def __init__(self, slaves: Slaves) -> None:
        self._slaves: Final = slaves
        self._buffered = defaultdict[str, list[bytes]](list)
        self._sending: asyncio.Task[None] | None = None

    def add(self, sent: Iterable[tuple[Transaction, Submission]]) -> None:
        """Buffer a pointer for each transaction in `sent`, which is about to go to its shard."""
        topology, buffered = self._slaves.topology, self._buffered
        if has_pointers(topology):
            for transaction, submission in sent:
                pointer = encode_pointer(
                    transaction.hash, transaction.origin_key, submission.frame_key
                )
                buffered[pointer_slave_of(transaction.hash, topology)].append(pointer)
            if self._sending is None or self._sending.done():
                self._sending = asyncio.create_task(self._flush_periodically())

    def take(self, slave: str) -> bytes:
        """Remove and return the buffered pointers for `slave`, to be sent with its transactions."""
        return b"".join(self._buffered.pop(slave, ()))

    def close(self) -> None:
        """Stop sending pointers."""
        if self._sending is not None:
            self._sending.cancel()

    async def _flush_periodically(self) -> None:
        """Send the pointers that weren't piggybacked, every POINTER_WAIT_MS, until the buffer is empty."""
        while self._buffered:
            sends = [
                asyncio.create_task(self._send(slave, self.take(slave)))
                for slave in list(self._buffered)
            ]
            try:
                await asyncio.sleep(POINTER_WAIT_MS / 1000)
            finally:
                for send in sends:
                    send.cancel()

    async def _send(self, slave: str, pointers: bytes) -> None:
        with contextlib.suppress(QuarkparsecError):
            await self._slaves.request(slave, KeepPointers(pointers), Nothing)

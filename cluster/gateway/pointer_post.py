"""Brings pointers to transactions (quarkparsec/jsonrpc/gateway/pointers.py) to the slaves that keep them.

Under load, they travel with the transactions that go to the same slave. The others leave in messages of their own: at
once if the gateway is idle, and otherwise every `POINTER_WAIT_MS`. Nobody waits for those.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections import defaultdict
from collections.abc import Iterable
from typing import Final

from cluster.gateway.slaves import Slaves
from quarkparsec.chain.transaction import Transaction
from quarkparsec.errors import QuarkparsecError
from quarkparsec.jsonrpc.gateway.pointers import encode_pointer, has_pointers, keeper_of
from quarkparsec.wire.queries import KeepPointers, Nothing, Submission

POINTER_WAIT_MS: Final = 100
"""How long a busy gateway's pointer waits for a transaction to the same slave: less than a busy epoch. A slave that
takes longer than this for its answer isn't waited for."""


class PointerPost:
    """The pointers that one gateway hasn't sent yet."""

    def __init__(self, slaves: Slaves) -> None:
        self._slaves: Final = slaves
        self._waiting = defaultdict[str, list[bytes]](list)
        self._sending: asyncio.Task[None] | None = None

    def add(self, sent: Iterable[tuple[Transaction, Submission]]) -> None:
        """Point to transactions that are about to be sent to their shards."""
        topology, waiting = self._slaves.topology, self._waiting
        if has_pointers(topology):
            for transaction, submission in sent:
                pointer = encode_pointer(
                    transaction.hash, transaction.origin_key, submission.frame_key
                )
                waiting[keeper_of(transaction.hash, topology)].append(pointer)
            if self._sending is None or self._sending.done():
                self._sending = asyncio.create_task(self._send_the_rest())

    def take(self, slave: str) -> bytes:
        """The pointers for a slave, to be sent with its transactions."""
        return b"".join(self._waiting.pop(slave, ()))

    def close(self) -> None:
        """Send no more."""
        if self._sending is not None:
            self._sending.cancel()

    async def _send_the_rest(self) -> None:
        while self._waiting:
            sends = [
                asyncio.create_task(self._send(slave, self.take(slave)))
                for slave in list(self._waiting)
            ]
            try:
                await asyncio.sleep(POINTER_WAIT_MS / 1000)
            finally:
                for send in sends:
                    send.cancel()

    async def _send(self, slave: str, pointers: bytes) -> None:
        with contextlib.suppress(QuarkparsecError):
            await self._slaves.request(slave, KeepPointers(pointers), Nothing)

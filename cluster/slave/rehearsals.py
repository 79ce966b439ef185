"""Rehearsals of waiting transactions (`shard.candidate.Rehearsal`). They run in the sandboxes, like calls.

A rehearsal always ends. If it fails or the sandboxes are too busy, the transaction finds out by itself what it needs.
"""

from __future__ import annotations

import asyncio
from typing import Final

from cluster.limits import REQUEST_TIMEOUT_MS
from cluster.slave.calls import Calls
from cluster.slave.shard_host import ShardHost
from quarkparsec.errors import QuarkparsecError
from quarkparsec.shard.events import Rehearse
from quarkparsec.wire.borrowing import Need
from quarkparsec.wire.queries import NeedsAnswer, RehearseTransaction, Surroundings

REHEARSALS: Final = "rehearsals"
"""They take turns with the clients' calls as if they all came from one more client."""


class Rehearsals:
    """The rehearsals that are under way in one slave."""

    def __init__(self, calls: Calls) -> None:
        self._calls: Final = calls
        self._tasks: Final[set[asyncio.Task[None]]] = set()

    def begin(self, host: ShardHost, effect: Rehearse) -> None:
        """Begin one, and report its result to the shard."""
        task = asyncio.get_running_loop().create_task(self._rehearse(host, effect))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def close(self) -> None:
        """Stop all rehearsals."""
        for task in self._tasks:
            task.cancel()

    async def _rehearse(self, host: ShardHost, effect: Rehearse) -> None:
        needs: tuple[Need, ...] = ()
        try:
            async with asyncio.timeout(REQUEST_TIMEOUT_MS / 1000):
                with host.in_use():
                    answer = await self._calls.answer(host, _query(host, effect))
            if isinstance(answer, NeedsAnswer):
                needs = answer.needs
        except (QuarkparsecError, TimeoutError):
            pass
        host.end_rehearsal(effect.candidate.transaction.hash, needs)


def _query(host: ShardHost, effect: Rehearse) -> RehearseTransaction:
    transaction, frame_key = effect.candidate.transaction, effect.candidate.frame_key
    header = effect.header
    base_fee = header.base_fee.to_bytes(32, "big")
    upon = Surroundings(header.number, header.timestamp, base_fee, header.prevrandao, header.hash)
    count, raw, sender = host.state.shard_count, transaction.raw, transaction.sender
    return RehearseTransaction(host.shard_id, count, raw, sender, frame_key, upon, REHEARSALS)

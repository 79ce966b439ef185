"""The driver of the state machine that searches for a transaction (quarkparsec/jsonrpc/gateway/search.py)."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Sequence
from typing import Any, Final, cast

from msgspec.structs import replace

from cluster.gateway.router import Router
from quarkparsec.errors import QuarkparsecError
from quarkparsec.jsonrpc.gateway.pointers import has_pointers, pointer_shard_of
from quarkparsec.jsonrpc.gateway.search import (
    HOW_FAR,
    WHERE,
    Answered,
    AskSlaves,
    Begin,
    Nowhere,
    Pause,
    Search,
    SearchFailed,
    SearchKind,
    SlaveResponse,
    Sought,
)
from quarkparsec.shard.queries.multi_get import POINTER, TRANSACTION
from quarkparsec.types import Hash32, ShardId, ShardKey
from quarkparsec.wire.queries import (
    FindTransaction,
    FoundStatus,
    FoundTransaction,
    GotValue,
    Pointer,
)

POINTER_TIMEOUT_MS: Final = 1_000
"""How long a search waits for a pointer before it continues without one."""


class TransactionSearch:
    """Searches for transactions in the slaves of one gateway."""

    def __init__(self, router: Router) -> None:
        self._router: Final = router

    def find(self, transaction_hash: Hash32, epoch: int = 0) -> Awaitable[FoundTransaction | None]:
        """Find a transaction in a txpool or a block, once the slaves have applied `epoch`. Return None if it is
        unknown.

        Raises Unavailable if a slave that may have it can't be reached.
        """
        return self._run_search(WHERE, transaction_hash, epoch)

    async def find_status(self, transaction_hash: Hash32) -> FoundStatus | None:
        """Find the stage of a transaction, once the slaves have applied this gateway's head. Raises Unavailable."""
        head = self._router.root.head().number
        return await self._run_search(HOW_FAR, transaction_hash, head)

    async def _run_search(
        self, kind: SearchKind[Sought], transaction_hash: Hash32, epoch: int
    ) -> Sought | None:
        """Run a `kind` of search to its end, and return what it has found, or None."""
        self._router.root.hurry()
        slaves = self._router.slaves
        keys = self._router.placement.keys_of(transaction_hash)
        if not keys and kind.request is FindTransaction:
            # a wrong pointer could hide a later stage
            keys = await self._read_pointer(transaction_hash)
        search = Search(kind, epoch, keys)
        effect = search.step(Begin(slaves.topology))
        while isinstance(effect, (AskSlaves, Pause)):
            if isinstance(effect, Pause):
                await asyncio.sleep(effect.duration_ms / 1000)
                effect = search.step(Begin(slaves.topology))
                continue
            likely = search.likely_shards
            asks = [
                self._ask(kind, transaction_hash, slave, effect.epoch, likely)
                for slave in effect.slaves
            ]
            # A single slave needs no task, and most receipts are found that way.
            outcomes = [await asks[0]] if len(asks) == 1 else await asyncio.gather(*asks)
            effect = search.step(Answered(outcomes))
        if isinstance(effect, SearchFailed):
            raise effect.error
        return None if isinstance(effect, Nowhere) else effect.found

    async def _read_pointer(self, transaction_hash: Hash32) -> Sequence[ShardKey]:
        """Return the shard keys in the pointer to a transaction, or none if the pointer is missing or can't be read
        in time.
        """
        slaves = self._router.slaves
        if self._router.genesis.development or not has_pointers(slaves.topology):
            return ()
        shard_id = pointer_shard_of(transaction_hash, slaves.topology)
        try:
            async with asyncio.timeout(POINTER_TIMEOUT_MS / 1000):
                pointer = await self._get(shard_id, 0, POINTER + transaction_hash)
        except (QuarkparsecError, TimeoutError):
            return ()
        return pointer.keys if isinstance(pointer, Pointer) else ()

    def _get(self, shard_id: ShardId, epoch: int, key: bytes) -> Awaitable[GotValue]:
        """Read `key` in the next multi-get of a shard that has applied `epoch`. Most keys name the head."""
        head, count = self._router.root.head().number, self._router.slaves.topology.shard_count
        return self._router.multi_gets.get(shard_id, count, max(epoch, head), key)

    async def _ask(
        self,
        kind: SearchKind[Sought],
        transaction_hash: Hash32,
        slave: str,
        epoch: int,
        likely: tuple[ShardId, ...],
    ) -> SlaveResponse[Sought] | QuarkparsecError:
        """Return the answer or the error of `slave`. If only one of its shards is in question, a multi-get asks that."""
        slaves = self._router.slaves
        try:
            if kind is WHERE:
                groups = slaves.topology.groups
                shards = {
                    one for one in likely or range(len(groups)) if groups[one].leader == slave
                }
                if len(shards) == 1:
                    key = TRANSACTION + transaction_hash
                    answer: Any = await self._get(ShardId(shards.pop()), epoch, key)
                    if answer is not None:
                        return cast("SlaveResponse[Sought]", answer)
            message = kind.request(transaction_hash, epoch)
            if isinstance(message, FindTransaction):
                message = replace(message, likely=likely)
            return await slaves.request(slave, message, kind.response)
        except QuarkparsecError as error:
            return error

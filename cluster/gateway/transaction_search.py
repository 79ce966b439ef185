"""Carries out the search for a transaction that quarkparsec/jsonrpc/gateway/search.py decides."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from cluster.gateway.router import Router
from quarkparsec.errors import QuarkparsecError
from quarkparsec.jsonrpc.gateway.pointers import has_pointers, keeper_of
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
from quarkparsec.types import Hash32, ShardId, ShardKey
from quarkparsec.wire.queries import (
    FindTransaction,
    FoundStatus,
    FoundTransaction,
    Pointer,
    ReadPointer,
)

POINTER_TIMEOUT_MS: Final = 1_000
"""A search goes on without a pointer whose slave takes longer."""


class TransactionSearch:
    """Searches for transactions in the slaves of one gateway."""

    def __init__(self, router: Router) -> None:
        self._router: Final = router

    async def find(self, transaction_hash: Hash32, epoch: int = 0) -> FoundTransaction | None:
        """The transaction and its present place, at least up to `epoch`.

        Raises Unavailable if a slave that may have it can't be reached.
        """
        return await self._look(WHERE, transaction_hash, epoch)

    async def find_status(self, transaction_hash: Hash32) -> FoundStatus | None:
        """How far a transaction has come, at least up to the gateway's head. Raises Unavailable."""
        head = self._router.root.head().number
        return await self._look(HOW_FAR, transaction_hash, head)

    async def _look(
        self, kind: SearchKind[Sought], transaction_hash: Hash32, epoch: int
    ) -> Sought | None:
        self._router.root.hurry()
        slaves = self._router.slaves
        keys = self._router.placement.keys_of(transaction_hash)
        if not keys and kind.request is FindTransaction:
            # a wrong pointer could hide a later stage
            keys = await self._read_pointer(transaction_hash)
        search = Search(kind, epoch, keys)
        effect = search.step(Begin(slaves.topology))
        while isinstance(effect, AskSlaves | Pause):
            if isinstance(effect, AskSlaves):
                outcomes = await self._ask(kind, transaction_hash, effect, search.likely_shards)
                effect = search.step(Answered(outcomes))
            else:
                await asyncio.sleep(effect.duration_ms / 1000)
                effect = search.step(Begin(slaves.topology))
        if isinstance(effect, SearchFailed):
            raise effect.error
        return None if isinstance(effect, Nowhere) else effect.found

    async def _read_pointer(self, transaction_hash: Hash32) -> Sequence[ShardKey]:
        """The keys of a transaction that another gateway has admitted, if a slave still knows them."""
        slaves = self._router.slaves
        if self._router.genesis.development or not has_pointers(slaves.topology):
            return ()
        keeper = keeper_of(transaction_hash, slaves.topology)
        try:
            async with asyncio.timeout(POINTER_TIMEOUT_MS / 1000):
                return (await slaves.request(keeper, ReadPointer(transaction_hash), Pointer)).keys
        except (QuarkparsecError, TimeoutError):
            return ()

    async def _ask(
        self,
        kind: SearchKind[Sought],
        transaction_hash: Hash32,
        ask: AskSlaves,
        likely: tuple[ShardId, ...],
    ) -> list[SlaveResponse[Sought] | QuarkparsecError]:
        """The answer of each slave. A single slave is asked without a new task, because most receipts are found that
        way."""
        message = kind.request(transaction_hash, ask.epoch)
        if isinstance(message, FindTransaction):
            message = replace(message, likely=likely)

        async def outcome(slave: str) -> SlaveResponse[Sought] | QuarkparsecError:
            try:
                return await self._router.slaves.request(slave, message, kind.response)
            except QuarkparsecError as error:
                return error

        if len(ask.slaves) == 1:
            return [await outcome(ask.slaves[0])]
        return await asyncio.gather(*map(outcome, ask.slaves))

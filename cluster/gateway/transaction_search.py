"""The driver of the state machine that searches for a transaction (quarkparsec/jsonrpc/gateway/search.py)."""

import asyncio
from collections.abc import Sequence
from typing import Any, Final

from cluster.gateway.router import Router
from quarkparsec.errors import QuarkparsecError, Unavailable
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
)
from quarkparsec.shard.queries.multi_get import POINTER, TRANSACTION
from quarkparsec.types import Hash32, ShardKey
from quarkparsec.wire.queries import (
    FoundStatus,
    FoundTransaction,
    Pointer,
    TransactionResponse,
)

POINTER_TIMEOUT_MS: Final = 1_000
"""How long a search waits for a pointer before it continues without one."""


class TransactionSearch:
    """Searches for transactions in the slaves of one gateway."""

    def __init__(self, router: Router) -> None:
        self._router: Final = router

    async def find(self, transaction_hash: Hash32, epoch: int = 0) -> FoundTransaction | None:
        """Find a transaction in a txpool or a block, once the slaves have applied `epoch`. Return None if it is
        unknown.

        Raises Unavailable if a slave that may have it can't be reached.
        """
        router, key = self._router, TRANSACTION + transaction_hash
        router.root.hurry()
        count = len(router.slaves.topology.groups)
        shared = self._shared_epoch(epoch)
        keys = router.placement.keys_of(transaction_hash) or await self._read_pointer(
            transaction_hash, shared
        )
        # It waits in its sender's shard, which knows where its call has gone by a route.
        likely, asked = [*reversed(keys)], set[int]()
        while likely:
            if (shard_id := likely.pop() % count) in asked:
                continue
            asked.add(shard_id)
            try:
                answer = await router.multi_gets.get(shard_id, count, shared, key)
            except Unavailable:
                continue
            if type(answer) is TransactionResponse:
                if answer.found is not None:
                    return answer.found
                likely += () if answer.routed_to is None else (answer.routed_to,)
        return await self._run_search(Search(WHERE, epoch, ()), WHERE, transaction_hash)

    async def find_status(self, transaction_hash: Hash32) -> FoundStatus | None:
        """Find the stage of a transaction, once the slaves have applied this gateway's head. Raises Unavailable."""
        root, keys = self._router.root, self._router.placement.keys_of(transaction_hash)
        root.hurry()
        search = Search(HOW_FAR, root.head().number, keys)
        return await self._run_search(search, HOW_FAR, transaction_hash)

    async def _run_search[Sought: (FoundTransaction, FoundStatus)](
        self, search: Search[Sought], kind: SearchKind[Sought], transaction_hash: Hash32
    ) -> Sought | None:
        """Run a `search` of this `kind` to its end, and return what it has found, or None."""
        slaves = self._router.slaves
        effect = search.step(Begin(slaves.topology))
        while isinstance(effect, (AskSlaves, Pause)):
            if isinstance(effect, AskSlaves):
                effect = search.step(Answered(await self._ask(kind, transaction_hash, effect)))
            else:
                await asyncio.sleep(effect.duration_ms / 1000)
                effect = search.step(Begin(slaves.topology))
        if isinstance(effect, SearchFailed):
            raise effect.error
        return None if isinstance(effect, Nowhere) else effect.found

    def _shared_epoch(self, epoch: int) -> int:
        """Return the epoch of the multi-gets for a search that needs `epoch`. It is the head, like that of most keys,
        unless a shard may be unable to apply the head."""
        root = self._router.root
        return epoch if root.has_lagging_shards else max(epoch, root.head().number)

    async def _read_pointer(self, transaction_hash: Hash32, epoch: int) -> Sequence[ShardKey]:
        """Return the shard keys in the pointer to a transaction, or none if the pointer is missing or can't be read
        in time.
        """
        topology, key = self._router.slaves.topology, POINTER + transaction_hash
        if not has_pointers(topology):
            return ()
        shard_id, get = pointer_shard_of(transaction_hash, topology), self._router.multi_gets.get
        try:
            async with asyncio.timeout(POINTER_TIMEOUT_MS / 1000):
                pointer = await get(shard_id, topology.shard_count, epoch, key)
        except Unavailable, TimeoutError:
            return ()
        return pointer.keys if isinstance(pointer, Pointer) else ()

    async def _ask[Sought: (FoundTransaction, FoundStatus)](
        self, kind: SearchKind[Sought], transaction_hash: Hash32, ask: AskSlaves
    ) -> list[SlaveResponse[Sought] | QuarkparsecError]:
        """Query the slaves of `ask`, and return each one's answer or error.

        If every slave leads one shard, multi-gets find a transaction. Only where they can't is a slave asked itself.
        """
        slaves, holders = self._router.slaves, self._router.slaves.topology.holders
        outcomes: list[Any] = [None] * len(ask.slaves)
        if kind is WHERE and len(set(holders)) == len(holders) and set(ask.slaves) <= set(holders):
            shards, key = map(holders.index, ask.slaves), TRANSACTION + transaction_hash
            epoch = self._shared_epoch(ask.epoch)
            outcomes = await self._router.multi_gets.get_each(shards, len(holders), epoch, key)

        async def ask_alone(index: int) -> None:
            message = kind.request(transaction_hash, ask.epoch)
            try:
                outcomes[index] = await slaves.request(ask.slaves[index], message, kind.response)
            except QuarkparsecError as error:
                outcomes[index] = error

        if alone := [ask_alone(index) for index, known in enumerate(outcomes) if known is None]:
            await (alone[0] if len(alone) == 1 else asyncio.gather(*alone))
        return outcomes

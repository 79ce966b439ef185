"""Looks for a transaction in all shards of a slave, while they may be split or moved."""

from collections.abc import AsyncGenerator, Callable, Iterable, Iterator
from contextlib import aclosing
from typing import Final

from cluster.slave.leader_shard import LeaderShard
from cluster.slave.shard_registry import ShardRegistry
from quarkparsec.errors import Elsewhere, Unavailable
from quarkparsec.jsonrpc.gateway.search import HOW_FAR, WHERE, SearchKind
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.machine import ShardMachine
from quarkparsec.shard.transaction_status import find_transaction, status_of
from quarkparsec.types import Epoch, Hash32, ShardId
from quarkparsec.wire.queries import (
    FindStatus,
    FindTransaction,
    FoundStatus,
    FoundTransaction,
    StatusResponse,
    TransactionResponse,
)


class TransactionLookup:
    """A slave's part in a gateway's search (quarkparsec/jsonrpc/gateway/search.py)."""

    def __init__(self, registry: ShardRegistry) -> None:
        self._registry: Final = registry

    async def find(self, request: FindTransaction) -> TransactionResponse:
        """Find the transaction in a block or a txpool. Raises Elsewhere, Unavailable."""
        result = await self._search(WHERE, _find, request)
        for shard in filter(None, map(self._registry.led.get, request.likely)):
            if (key := shard.machine.caches.dealt.get(Hash32(request.hash))) is not None:
                return TransactionResponse(*result, routed_to=key)
        return TransactionResponse(*result)

    async def find_status(self, request: FindStatus) -> StatusResponse:
        """Find the transaction's status. Raises Elsewhere, Unavailable."""
        return StatusResponse(*await self._search(HOW_FAR, status_of, request))

    async def _search[Sought: (FoundTransaction, FoundStatus)](
        self,
        kind: SearchKind[Sought],
        look: Callable[[ShardMachine, BlockStore, Hash32], Sought | None],
        request: FindTransaction | FindStatus,
    ) -> tuple[Sought | None, Epoch, Epoch, int]:
        """Search the shards with `look`. Returns the best result, their lowest and highest head, and the topology's
        version.
        """
        epoch, version, heads = Epoch(request.epoch), self._registry.version, list[Epoch]()
        found: Sought | None = None
        pools = self._registry.pools
        likely = request.likely if isinstance(request, FindTransaction) else ()
        led = [shard_id for shard_id in dict.fromkeys(likely) if shard_id in self._registry.led]
        order = led if likely else self._in_order()
        async with aclosing(self._ready(order, epoch)) as shards:
            async for shard in shards:
                with shard.in_use():
                    here = look(shard.machine, shard.blocks(), Hash32(request.hash))
                    if here is None and not pools.machine.is_complete(shard.shard_id):
                        await pools.complete(shard)
                        here = look(shard.machine, shard.blocks(), Hash32(request.hash))
                heads.append(shard.complete_until)
                found = kind.best((found, here))
                if found is not None and kind.is_final(found):
                    break
        if found is None and self._registry.version != version:
            # the transaction may have moved with its shard
            raise Elsewhere("shards have moved during the search")
        return found, min(heads, default=epoch), max(heads, default=epoch), version

    async def _ready(self, order: Iterable[ShardId], epoch: Epoch) -> AsyncGenerator[LeaderShard]:
        """Yield the shards in `order`, each once it has applied its blocks up to `epoch`.

        If a shard is down, raise Unavailable at the end: the transaction may be there, so it can't be reported as
        unknown.
        """
        unavailable: Unavailable | None = None
        for shard_id in order:
            try:
                shard = await self._registry.led_shard(shard_id)
            except Unavailable as error:
                unavailable = error
                continue
            with shard.in_use():
                await shard.caught_up()
                if shard.complete_until < epoch:
                    await shard.reached(epoch)
                yield shard
        if unavailable is not None:
            raise unavailable

    def _in_order(self) -> Iterator[ShardId]:
        """Yield all shards that this slave leads, the most recently active first: clients mostly ask for new
        transactions.

        When a shard is split, its new half gets some of the transactions in its pool. The new half has the greater
        number and may open during the search. So halves are taken in ascending order, and new ones are included.
        """
        registry, seen = self._registry, set[ShardId]()
        for shard_id in list(reversed(registry.active)):
            shard = registry.led.get(shard_id)
            if shard is not None and not shard.state.sweep:
                seen.add(shard_id)
                yield shard_id
        while remaining := sorted(set(registry.shards) - seen):
            seen.update(remaining)
            yield from remaining


def _find(machine: ShardMachine, blocks: BlockStore, wanted: Hash32) -> FoundTransaction | None:
    return find_transaction(machine.shard_id, machine.pool, blocks, wanted)

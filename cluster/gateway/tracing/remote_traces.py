"""The traces that a gateway gets from the slaves.

A transaction is traced by the shard that has executed it, wherever its accounts live. All shards trace their part of
a block at the same time.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from operator import itemgetter
from typing import Final

from msgspec.structs import replace

from cluster.gateway.calls import CallDispatcher
from cluster.gateway.router import Router
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.fees import burned_per_gas
from quarkparsec.chain.receipt import Receipt
from quarkparsec.codec.quantities import parse_data
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.quotas import TraceResults
from quarkparsec.jsonrpc.views.marks import index_of
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.shard.calls.tips import unpaid_tips
from quarkparsec.shard.queries.blocks import MinedTransaction, ReadReceipts
from quarkparsec.types import Epoch, Hash32, ShardId
from quarkparsec.wire.amounts import to_amount
from quarkparsec.wire.traces import PastBlock, Trace, TraceOptions, Traces, TraceTransactions

Chosen = Mapping[ShardId, Sequence[int]]
"""Transactions of a block, by their ascending positions in the shards' blocks."""


class RemoteTraces:
    """Traces for one gateway."""

    def __init__(
        self,
        router: Router,
        calls: CallDispatcher,
        read_receipts: Callable[[Sequence[ReadReceipts]], Awaitable[Sequence[Sequence[Receipt]]]],
    ) -> None:
        self._read_receipts: Final = read_receipts
        self._router: Final = router
        self._calls: Final = calls

    async def of_block(
        self,
        block: RootBlock,
        wanted: MinedTransaction | None,
        options: TraceOptions,
        results: TraceResults,
    ) -> Sequence[Trace]:
        """Trace the `wanted` transaction of `block`, or all if that is None. Raises Rejected, Unavailable."""
        if wanted is not None:
            chosen: Chosen = {wanted.block.shard_id: [wanted.transaction_index]}
        else:
            counts = (
                (shard_id, block.summaries[shard_id].transaction_count)
                for shard_id in block.participants
            )
            chosen = {shard_id: range(count) for shard_id, count in counts if count}
        return await self.of_chosen(block, chosen, options, results)

    async def of_chosen(
        self, block: RootBlock, chosen: Chosen, options: TraceOptions, results: TraceResults
    ) -> Sequence[Trace]:
        """Trace the `chosen` transactions of `block`, and return the traces in block order. Raises Rejected,
        Unavailable.
        """
        if not chosen:
            return []
        parent = await self._parent(block)
        tips = await self._unpaid_tips(parent, block) if options.shows_changes else {}

        async def of_shard(shard_id: ShardId, positions: Sequence[int]) -> list[tuple[int, Trace]]:
            position = positions[0] if len(positions) == 1 else None
            environment = _past_block(block, parent.shard_count, shard_id, position)
            if own := tips.get(shard_id):
                own = own if position is None else own[position : position + 1]
                environment = replace(environment, unpaid_tips=tuple(map(to_amount, own)))
            is_subset = 1 < len(positions) < block.summaries[shard_id].transaction_count
            only = frozenset(positions if is_subset else ())
            traces = await self._ask(shard_id, environment, position, options, results, only)
            indexes = (index_of(block, shard_id, at) for at in positions)
            return list(zip(indexes, traces, strict=True))

        parts = [asyncio.create_task(of_shard(*share)) for share in chosen.items()]
        try:
            placed = [indexed for part in await asyncio.gather(*parts) for indexed in part]
            return [trace for _, trace in sorted(placed, key=itemgetter(0))]
        finally:
            while parts:
                # an error refers to this frame, so the list would keep their traces alive
                parts.pop().cancel()

    async def of_call(
        self, request: CallMessage, epoch: Epoch, options: TraceOptions, *, is_next: bool = False
    ) -> Trace:
        """Trace the call `request` on the state after `epoch`. Raises Rejected, Unavailable."""
        return await self._calls.trace(request, epoch, options, is_next=is_next)

    async def revert_data(
        self, block: RootBlock, shard_id: ShardId, client: str
    ) -> dict[Hash32, bytes]:
        """Replay one shard's part of `block`, and return the revert data of its failed transactions by hash. Raises
        Rejected, Unavailable.
        """
        environment = _past_block(block, (await self._parent(block)).shard_count, shard_id, None)
        options = TraceOptions("otsRevertData", only_failed=True)
        traces = await self._ask(
            shard_id, environment, None, options, TraceResults(client, lambda _: True)
        )
        return {
            Hash32(trace.transaction_hash): parse_data(trace.json.strip(b'"').decode())
            for trace in traces
        }

    async def _parent(self, block: RootBlock) -> RootBlock:
        parent = await self._router.root.by_number(Epoch(block.number - 1))
        if parent is None:
            raise Unavailable(f"root block {block.number - 1} isn't available")
        return parent

    async def _unpaid_tips(self, parent: RootBlock, block: RootBlock) -> dict[ShardId, list[int]]:
        """Return, by shard and transaction, the earlier tips that haven't been credited to the coinbase at that
        point.
        """
        shards = block.order.shards
        answers = await self._read_receipts(
            [ReadReceipts(shard_id, block.number) for shard_id in shards]
        )
        receipts = dict(zip(shards, answers, strict=True))
        if any(
            len(receipts[shard_id]) != block.summaries[shard_id].transaction_count
            for shard_id in shards
        ):
            raise Unavailable(f"block {block.number} was replaced meanwhile")
        burned = burned_per_gas(block.header.base_fee, block.rules)
        return unpaid_tips(block.order, receipts, burned, parent.fees_pending)

    async def _ask(
        self,
        shard_id: ShardId,
        environment: PastBlock,
        position: int | None,
        options: TraceOptions,
        results: TraceResults,
        only: frozenset[int] = frozenset(),
    ) -> Sequence[Trace]:
        """Request traces from one shard, and count their size in `results`. Retries if shards are split or moved
        meanwhile.
        """

        async def attempt() -> Sequence[Trace]:
            shard_count = self._router.root.head().shard_count
            query = TraceTransactions(
                shard_id, shard_count, environment, position, options, results.client, only
            )
            return (await self._router.slaves.request_replica(shard_id, query, Traces)).traces

        traces = await self._router.settled(attempt)
        results.add(sum(len(trace.json) for trace in traces), self._router.limits)
        return traces


def _past_block(
    block: RootBlock, shard_count: int, shard_id: ShardId, position: int | None
) -> PastBlock:
    """Return what a shard must know of `block` to trace the transaction at `position`, or all of its own if that is
    None.
    """
    runs = block.order.runs_of(shard_id)
    indexes = []
    if position is None and len(runs) > 1:
        indexes = [at + run.shift.transactions for run in runs for at in run.positions]
    shift = block.order.shift(shard_id, position or 0)
    other_logs = [shift.logs]
    if position is None:
        other_logs = [run.shift.logs for run in runs for _ in run.positions]
    return PastBlock(
        block.number,
        block.hash,
        shard_count,
        shift.transactions,
        tuple(indexes),
        tuple(block.participants),
        tuple(other_logs),
    )

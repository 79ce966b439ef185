"""Keeps the history index of a development chain up to date, one batch between two requests."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from quarkparsec.development.databases import DevDatabases
from quarkparsec.errors import PrunedHistory, QuarkparsecError, Rejected, answer_of
from quarkparsec.index.indexer import Indexer
from quarkparsec.index.steps import finish
from quarkparsec.index.tracing import callees_in, query_for, untraced_blocks
from quarkparsec.interfaces.store import Store
from quarkparsec.limits import INDEX_LOOK_MS
from quarkparsec.shard.blocks.building import Callees
from quarkparsec.types import Epoch
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.traces import Traces, TraceTransactions

REST_S: Final = 0.02
"""The pause between two batches while there is more to do. Requests are answered meanwhile."""


class DevIndexing:
    """The indexing of all shards. It begins at once."""

    def __init__(
        self,
        databases: DevDatabases,
        trace: Callable[[TraceTransactions], Message],
        *,
        is_enabled: bool,
    ) -> None:
        self._databases: Final = databases
        self._trace: Final = trace
        self._is_enabled: Final = is_enabled
        self._indexers: dict[Store, Indexer] = {}
        self._timer = asyncio.get_running_loop().call_later(INDEX_LOOK_MS / 1000, self._look)

    def close(self) -> None:
        self._timer.cancel()

    def _look(self) -> None:
        self._indexers = {
            each: self._indexers.get(each) or Indexer(is_enabled=self._is_enabled)
            for each in self._databases.stores
        }
        has_worked = False
        with suppress(QuarkparsecError):  # the next block reports a full or damaged disk
            has_worked = any(self._work(*each) for each in self._indexers.items())
        pause_s = REST_S if has_worked else INDEX_LOOK_MS / 1000
        self._timer = asyncio.get_running_loop().call_later(pause_s, self._look)

    def _work(self, store: Store, indexer: Indexer) -> bool:
        if batch := finish(indexer.next_batch(store)):
            store.write(batch, sync=False)
            return True
        tried: dict[int, Callees | None] = dict.fromkeys(untraced_blocks(store))
        for epoch in tried:
            with suppress(PrunedHistory, Rejected):
                shard_count = self._databases.chain.require(Epoch(epoch - 1)).shard_count
                answer = self._trace(query_for(store, epoch, shard_count))
                tried[epoch] = callees_in(answer_of("the chain", answer, Traces))
        if tried:
            store.write(finish(indexer.add_callees(store, tried)), sync=False)
        return bool(tried)

"""debug_storageRangeAt: a page of a contract's storage before a transaction (`shard.calls.storage_range`).

The current shards list the storage as it was before the block. The shards that executed the block replay it up to the
transaction, and their changes are applied on top.
"""

import asyncio
from collections.abc import Sequence
from typing import Final

from cluster.gateway.router import Router
from quarkparsec.chain.block import RootBlock
from quarkparsec.jsonrpc.node import StoragePage
from quarkparsec.shard.calls.hash_order import first_words
from quarkparsec.shard.queries.accounts import ReadAccount
from quarkparsec.shard.queries.table import read_response
from quarkparsec.state.account import Account, Spread
from quarkparsec.state.spreading import prefix_of
from quarkparsec.types import Lane, ShardId, ShardKey, Slot, home_key, shard_of
from quarkparsec.wire.traces import Cut, ListStorage, PastBlock, ReplayStorage, StorageWords


class RemoteStorage:
    """Pages of storage for one gateway."""

    def __init__(self, router: Router) -> None:
        self._router: Final = router

    async def words(
        self, parent: RootBlock, block: RootBlock, page: StoragePage
    ) -> Sequence[tuple[Slot, bytes]]:
        """Return the slots and words of `page`, within `block`, the child of `parent`. Raises Rejected, Unavailable,
        PrunedHistory.
        """
        place = block.order.place(page.transaction_index)
        # A contract that this block spreads had its own storage until the block's end.
        account = await self._account(page, parent)
        may_be_new = place is not None and not (account and account.has_code)
        if may_be_new:
            account = await self._account(page, block)
        key = home_key(page.recipient) if account is None else account.shard_key
        is_spread = account is not None and account.spread is Spread.STORAGE
        reader = _PageReader(self._router, parent, page, None if is_spread else key)
        changed = {} if place is None else await reader.changed(block, *place)
        # Each deleted word may be one of those that the shards list.
        count = page.size + sum(not word for word in changed.values())
        words = await self._router.settled(lambda: reader.listed(count)) | changed
        present = ((slot, word) for slot, word in words.items() if word)
        return [(Slot(slot), word) for slot, word in first_words(present, page.start, page.size)]

    async def _account(self, page: StoragePage, block: RootBlock) -> Account | None:
        query = ReadAccount(page.recipient, block.number)
        return read_response(query, await self._router.request(query))


class _PageReader:
    """The queries for one page."""

    def __init__(
        self, router: Router, parent: RootBlock, page: StoragePage, key: ShardKey | None
    ) -> None:
        """`key`: where the contract lives; None if it is spread."""
        self._router, self._parent, self._page, self._key = router, parent, page, key
        self._holders: Final = prefix_of(page.recipient) if key is None else page.recipient

    async def changed(self, block: RootBlock, own: ShardId, position: int) -> dict[bytes, bytes]:
        """Return the words that `block` has changed before the transaction at `position` in the block of shard
        `own`.
        """
        first, shards = await self._replay(block, own, position), self._shards(self._parent)
        cut = first.cut
        others = [
            self._replay(block, shard_id, cut)
            for shard_id in shards
            if shard_id != own
            and shard_id in block.participants
            and (cut.lane > Lane.IN_SHARD or shard_id < own)
        ]
        answers = [*await asyncio.gather(*others), *([first] if own in shards else [])]
        return dict([*(word for answer in answers for word in answer.words), *first.borrowed])

    async def listed(self, count: int) -> dict[bytes, bytes]:
        """Return at least the page's first `count` words, as they were before the block. Raises Elsewhere if shards
        are split meanwhile.
        """
        head, page = self._router.root.head(), self._page
        asked = self._environment(self._parent), self._holders, page.start, count, page.client
        queries = [
            ListStorage(shard_id, head.shard_count, *asked) for shard_id in self._shards(head)
        ]
        answers = await asyncio.gather(*map(self._ask, queries))
        return dict(word for answer in answers for word in answer.words)

    async def _replay(self, block: RootBlock, shard_id: ShardId, until: int | Cut) -> StorageWords:
        asked = self._environment(block), self._holders, until, self._page.client
        return await self._router.settled(
            lambda: self._ask(
                ReplayStorage(shard_id, self._router.root.head().shard_count, *asked)
            )
        )

    async def _ask(self, query: ListStorage | ReplayStorage) -> StorageWords:
        shard_id = ShardId(query.shard_id)
        return await self._router.slaves.request_replica(shard_id, query, StorageWords)

    def _environment(self, block: RootBlock) -> PastBlock:
        return PastBlock(block.number, block.hash, self._parent.shard_count, 0)

    def _shards(self, block: RootBlock) -> list[ShardId]:
        """Return the shards that hold some of the contract's storage after `block`."""
        if self._key is None:
            return list(map(ShardId, range(block.shard_count)))
        return [shard_of(self._key, block.shard_count)]

"""The blocks with transactions of some accounts, in order: a merge of the pages of all shards."""

from collections import deque
from collections.abc import Iterable
from typing import Final, NamedTuple

from quarkparsec.jsonrpc.node import Node
from quarkparsec.types import Epoch, ShardId
from quarkparsec.wire.queries import FindInvolved, Involved, InvolvedBlock


class Found(NamedTuple):
    """A block that the search has come to."""

    epoch: Epoch
    shards: dict[ShardId, InvolvedBlock]
    """What each shard has found there. None has anything if the search only reports its progress."""


class InvolvedBlocks:
    """One search. A shard is only asked again when the merge needs its next page."""

    def __init__(
        self,
        node: Node,
        accounts: Iterable[Iterable[bytes]],
        epochs: range,
        page_size: int,
        *,
        is_newest_first: bool = False,
    ) -> None:
        """`accounts`: a transaction must involve some account of each group."""
        self.with_untraced = True
        """Whether the next pages name the blocks whose internal calls only a trace can tell."""
        self._node: Final = node
        self._accounts: Final = [sorted(group) for group in accounts]
        self._epochs: Final = epochs
        self._page_size: Final = page_size
        self._direction: Final = -1 if is_newest_first else 1
        shards = list(map(ShardId, range(node.head().shard_count))) if epochs else []
        self._next: Final = dict.fromkeys(
            shards, epochs.stop - 1 if is_newest_first else epochs.start
        )
        """The block at which each shard's next page starts. A shard without further pages has no entry."""
        self._pages: Final = {shard_id: deque[InvolvedBlock]() for shard_id in shards}
        self._passed_over: Final[list[int]] = []

    async def advance(self) -> Found | None:
        """Return the next block, or None at the end. Raises Unavailable.

        If the shards take long, it returns the last block that they have all searched, without any transactions.
        """
        if behind := self._behind():
            await self._ask(behind)
        if behind := self._behind():
            first = min((self._next[shard_id] for shard_id in behind), key=self._rank)
            return Found(Epoch(first - self._direction), {})
        epoch = self._first_found()
        if epoch is None:
            return None
        pages = self._pages.items()
        shards = {
            shard_id: page.popleft() for shard_id, page in pages if page and page[0].epoch == epoch
        }
        return Found(Epoch(epoch), shards)

    def has_passed_over(self, epoch: int) -> bool:
        """Return whether the search has skipped an untraced block up to `epoch`."""
        return any(self._rank(skipped) <= self._rank(epoch) for skipped in self._passed_over)

    def _rank(self, epoch: int) -> int:
        return self._direction * epoch

    def _first_found(self) -> int | None:
        firsts = (page[0].epoch for page in self._pages.values() if page)
        return min(firsts, key=self._rank, default=None)

    def _behind(self) -> list[ShardId]:
        """Return the shards whose next page may have the next block."""
        found = self._first_found()
        return [
            shard_id
            for shard_id, epoch in self._next.items()
            if found is None or self._rank(epoch) <= self._rank(found)
        ]

    async def _ask(self, shards: list[ShardId]) -> None:
        is_reversed, asked = self._direction < 0, []
        for shard_id in shards:
            start = self._next.pop(shard_id)
            ends = (self._epochs[0], start) if is_reversed else (start, self._epochs[-1])
            asked.append(
                FindInvolved(
                    shard_id,
                    *ends,
                    self._accounts,
                    is_reversed,
                    self._page_size,
                    self.with_untraced,
                )
            )
        for shard_id, page in zip(shards, await self._node.search(asked, Involved), strict=True):
            self._pages[shard_id] += page.blocks
            if page.next is not None:
                self._next[shard_id] = page.next
            if page.passed_over is not None:
                self._passed_over.append(page.passed_over)

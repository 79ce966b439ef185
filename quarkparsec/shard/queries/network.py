"""Queries on behalf of other clusters: the bodies of blocks for followers, and the state for snap sync."""

from collections.abc import Sequence
from typing import Final

from quarkparsec.errors import TooManyResults, Unavailable
from quarkparsec.limits import FRAME_BYTES_MAX
from quarkparsec.shard.queries.query import ShardQuery
from quarkparsec.shard.queries.shard import Shard
from quarkparsec.types import Epoch

LIGHT_BODIES_MAX: Final = 4
"""The most bodies that are read without a worker thread. A follower at the head requests one, and mustn't wait."""

_Page = tuple[list[tuple[bytes, bytes]], bytes]


class ReadBodies(ShardQuery[list[bytes], Sequence[bytes]], frozen=True):
    """Read the encoded bodies of the shard's blocks in `epochs`.

    Raises TooManyResults if they exceed one response.
    """

    epochs: list[Epoch]

    @property
    def since(self) -> Epoch:
        return self.epochs[-1]

    def is_heavy(self, shard: Shard) -> bool:
        return len(self.epochs) > LIGHT_BODIES_MAX

    def handle(self, shard: Shard) -> list[bytes]:
        blocks, bodies, size_bytes = shard.blocks(), list[bytes](), 0
        for epoch in self.epochs:
            body = blocks.body(epoch)
            if body is None:
                raise Unavailable(f"shard {self.shard_id} has no block {epoch}")
            size_bytes += len(body)
            if bodies and size_bytes > FRAME_BYTES_MAX // 2:
                raise TooManyResults(
                    f"the blocks of shard {self.shard_id} are too large for one answer"
                )
            bodies.append(body)
        return bodies

    def read(self, sent: list[bytes]) -> Sequence[bytes]:
        return sent


class ReadStatePage(ShardQuery[_Page, _Page], frozen=True):
    """Read a page of the state after `epoch`, which had `shard_count` shards, and the next page's first key."""

    epoch: Epoch
    shard_count: int
    start: bytes

    @property
    def since(self) -> Epoch:
        return self.epoch

    def is_heavy(self, shard: Shard) -> bool:
        return True

    def handle(self, shard: Shard) -> _Page:
        return shard.state_page(self.epoch, self.shard_count, self.start)

    def read(self, sent: _Page) -> _Page:
        return sent

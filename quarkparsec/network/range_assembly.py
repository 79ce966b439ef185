"""Block range assembly in a gateway: the master signs the root blocks, and the shards read the bodies."""

from collections import defaultdict
from collections.abc import Sequence
from typing import Any, Final, Protocol

from quarkparsec.errors import TooManyResults, answer_of
from quarkparsec.limits import FRAME_BYTES_MAX
from quarkparsec.network.block_range import BlockRange
from quarkparsec.shard.queries.network import ReadBodies
from quarkparsec.shard.queries.query import Query
from quarkparsec.types import Epoch, ShardId
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.network import NetworkQuery, ReadSignedRoots, ShowSuccession, SignedRoots

RANGE_BODY_BYTES_MAX: Final = FRAME_BYTES_MAX
"""Larger block ranges are halved, as long as a signature allows that."""


class RangeReader(Protocol):
    """What a gateway needs of its cluster to assemble a block range."""

    async def ask_master(self, query: NetworkQuery | ShowSuccession) -> Message:
        """Send a query to the leading master. Raises PrunedHistory, Unavailable."""

    async def request_all[Result](self, queries: Sequence[Query[Any, Result]]) -> Sequence[Result]:
        """Ask several shards at once."""


async def read_roots(cluster: RangeReader, first: int, count: int) -> SignedRoots:
    """Return the root blocks from `first` up to a signature. Raises PrunedHistory, Unavailable."""
    return answer_of(
        "the master", await cluster.ask_master(ReadSignedRoots(first, count)), SignedRoots
    )


def without_bodies(roots: SignedRoots) -> bytes:
    """Return the packed block range of some root blocks, or b"" if there are none."""
    return BlockRange(roots.blocks, [], roots.signature).pack() if roots.blocks else b""


async def read_range(cluster: RangeReader, first: int, count: int) -> BlockRange | None:
    """Return about `count` signed blocks from `first` on, with their bodies; None if no signature covers `first` yet.

    The count is halved while the bodies are too large, as long as a shorter range has a signature.
    """
    while (roots := await read_roots(cluster, first, count)).blocks:
        is_shortest = count == 1 or len(roots.blocks) == 1
        count = max(1, min(count, len(roots.blocks)) // 2)
        try:
            bodies = await _bodies(cluster, first, roots.participants)
        except TooManyResults:
            if is_shortest:
                raise
            continue
        if (
            is_shortest
            or sum(len(body) for block_bodies in bodies for body in block_bodies)
            <= RANGE_BODY_BYTES_MAX
        ):
            return BlockRange(roots.blocks, bodies, roots.signature)
    return None


async def _bodies(
    cluster: RangeReader, first: int, participants: Sequence[Sequence[ShardId]]
) -> list[list[bytes]]:
    """Read the shards' bodies of the blocks from `first` on, ordered by block and participant."""
    epochs: dict[ShardId, list[Epoch]] = defaultdict(list)
    for number, shards in enumerate(participants, first):
        for shard_id in shards:
            epochs[shard_id].append(Epoch(number))
    found = await cluster.request_all(
        [ReadBodies(*shard_epochs) for shard_epochs in epochs.items()]
    )
    by_shard = dict(zip(epochs, map(iter, found), strict=True))
    return [[next(by_shard[shard_id]) for shard_id in shards] for shards in participants]

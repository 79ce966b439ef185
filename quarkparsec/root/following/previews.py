"""Pipelining in a follower that catches up: while the shards execute a block, they get the next one, and exchange
its excerpts.

All of that depends only on the next block's bytes, and no epoch waits for it. If a shard doesn't answer, perhaps
because its legs are invalid, that block's own epoch has the barrier for excerpts, and names the fault.
"""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from quarkparsec.root.epoch_plan import EpochPlan, lack_excerpts
from quarkparsec.root.following.relay import relay
from quarkparsec.types import ShardId
from quarkparsec.wire.epoch import ExcerptsMade, ExcerptsRelayed, GivenBlock, Preview

UNPREVIEWED_BYTES_MAX: Final = 2**12
"""A shard's block of this size isn't worth a preview for its own sake."""

DIVIDED_AHEAD_BYTES_MAX: Final = 2**20
"""The legs of which a shard makes excerpts ahead. Its thread is busy, so they take its event loop some 30 ms."""


class Previews:
    """The shards' blocks of the epoch after the one that is open."""

    def __init__(
        self, plan: EpochPlan, shard_count: int, blocks: dict[ShardId, GivenBlock]
    ) -> None:
        """`plan` and `shard_count` are those of the open epoch."""
        self.blocks: Final = blocks
        """With their excerpts, once all shards have made theirs."""
        self._round: Final = plan.round
        self._made: Final[dict[ShardId, ExcerptsMade]] = {}
        exchanges = _can_exchange(plan, shard_count, blocks)
        participants = tuple(sorted(blocks)) if exchanges else ()
        self.messages: Final = tuple(
            [
                Preview(shard_id, plan.round, block, participants, shard_count)
                for shard_id, block in blocks.items()
                if exchanges or (shard_id in plan.blocks and _is_large(shard_id, block))
            ]
        )

    def take(self, made: ExcerptsMade) -> list[ExcerptsRelayed]:
        """Keep a shard's excerpts. Returns the messages for all shards if those were the last ones."""
        is_awaited = made.shard_id in self.blocks and made.shard_id not in self._made
        if made.round != self._round or not is_awaited:
            return []
        self._made[made.shard_id] = made
        if len(self._made) < len(self.blocks):
            return []
        relayed, messages = relay(self._made.values()), []
        for shard_id, block in self.blocks.items():
            excerpts = relayed.get(shard_id, {})
            self.blocks[shard_id] = replace(block, excerpts=excerpts)
            messages.append(ExcerptsRelayed(shard_id, self._round, excerpts))
        return messages


def _can_exchange(plan: EpochPlan, shard_count: int, blocks: dict[ShardId, GivenBlock]) -> bool:
    """Whether the next block needs excerpts, and all its shards are at work now, and won't be split."""
    return (
        lack_excerpts(blocks)
        and blocks.keys() <= plan.blocks.keys()
        and plan.given is not None
        and plan.given.shard_count == shard_count
        and max(len(block.legs[shard_id]) for shard_id, block in blocks.items())
        <= DIVIDED_AHEAD_BYTES_MAX
    )


def _is_large(shard_id: ShardId, block: GivenBlock) -> bool:
    return len(block.entries) + len(block.legs[shard_id]) > UNPREVIEWED_BYTES_MAX

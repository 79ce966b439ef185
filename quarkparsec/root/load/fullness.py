"""When a block counts as full, and how soon the next may then follow."""

from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis

FULL_SHARE: Final = 0.8
"""A block counts as full if it uses this share of its gas. The next call often doesn't fit."""


def least_interval_ms(genesis: Genesis, block: RootBlock) -> int:
    """Return the least time from the beginning of `block`'s epoch to that of the next.

    One full shard is enough for `full_epoch_ms`, because a busy contract fills its shard while the others idle.
    """
    if not genesis.full_epoch_ms:
        return genesis.min_epoch_ms
    headers = (block.summaries[shard_id].shard_header() for shard_id in block.participants)
    is_full = any(header.gas_used >= FULL_SHARE * header.gas_limit for header in headers)
    return genesis.shortest_epoch_ms if is_full else genesis.min_epoch_ms

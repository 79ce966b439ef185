"""Estimates the disk space that a shard can't free until the members certify more blocks."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from quarkparsec.interfaces.store import Reader, prefix_stop
from quarkparsec.shard.blocks.rows import BLOOM, ENTRY, HEADER, INDEX, epoch_key
from quarkparsec.state.stored import read_finalized
from quarkparsec.state.tables import CHANGED, DIFF, OLD_NODE, OLD_NODES

_TABLES: Final = ((HEADER,), (BLOOM,), (ENTRY, INDEX), (CHANGED, DIFF), (OLD_NODES, OLD_NODE))
"""Each table that is ordered by epochs, followed by any other that grows in step with it."""


def unfinalized_bytes(reader: Reader, size_between: Callable[[bytes, bytes], int]) -> int:
    """The size of the blocks after the finalized one, with their reverse diffs and saved tries; 0 without members."""
    if (finalized := read_finalized(reader)) is None:
        return 0
    total = 0
    for tables in _TABLES:
        if later := size_between(epoch_key(tables[0], finalized + 1), prefix_stop(tables[0])):
            sizes = [size_between(each, prefix_stop(each)) for each in tables]
            total += sum(sizes) * later // max(later, sizes[0])
    return total

"""Gaps: long runs of empty blocks on a development chain, which are neither computed nor stored.

A block's hash needs its parent's, so a million blocks would take minutes. A block in a gap is derived from the empty
block before the gap instead, when somebody asks for it. As in hardhat's node, it names no parent. Its extra data is
the number of the gap's last block.
"""

from dataclasses import replace
from typing import Final, NamedTuple

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.header import ZERO_HASH, Header
from quarkparsec.crypto.keccak import keccak
from quarkparsec.types import Epoch

_NUMBER_BYTES: Final = 8
"""The size of the extra data that marks a block in a gap. No other block after block 0 has extra data of this
size."""


class Gap(NamedTuple):
    """The empty blocks from `first` to `last`, `interval_s` seconds apart, which are derived on demand."""

    first: Epoch
    last: Epoch
    interval_s: int

    def block(self, before: RootBlock, number: int) -> RootBlock:
        """Derive block `number` of this gap from `before`, the last block before the gap."""
        header = replace(
            before.header,
            parent_hash=before.hash if number == self.first else ZERO_HASH,
            number=Epoch(number),
            timestamp=before.header.timestamp + (number - before.number) * self.interval_s,
            prevrandao=keccak(before.hash + number.to_bytes(8, "big")),
            extra_data=self.last.to_bytes(_NUMBER_BYTES, "big"),
        )
        return replace(before, header=header)


def end_of_gap(header: Header) -> Epoch | None:
    """Return the number of the last block of the gap that contains `header`, or None if the block isn't in a gap."""
    return (
        Epoch(int.from_bytes(header.extra_data, "big"))
        if header.number and len(header.extra_data) == _NUMBER_BYTES
        else None
    )

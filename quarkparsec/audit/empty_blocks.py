"""The fast path of the root chain's audit: an idle chain makes millions of empty blocks in a year."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.fees import base_fee_after_empty
from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidInput
from quarkparsec.root.block_rows import EMPTY, unpack
from quarkparsec.root.epoch_plan import seed_after
from quarkparsec.root.store import RootStore
from quarkparsec.types import Epoch, Gas, Hash32, Wei

_PARENT, _NUMBER, _TIMESTAMP, _SEED, _BASE_FEE = 0, 8, 11, 13, 15
"""Positions in a header."""


class EmptyBlocks:
    """Checks a run of empty blocks without decoding them: each is its parent, but for five fields of the header."""

    def __init__(self, chain: RootStore) -> None:
        self._chain: Final = chain
        self._rows: Iterator[tuple[Epoch, bytes]] = iter(())
        self._first: RootBlock | None = None
        """The first block of the run."""
        self._fields: list[bytes] = []
        self._rest = self._hash = b""
        self._timestamp, self._base_fee = 0, Wei(0)

    def begin(self, block: RootBlock | None) -> None:
        """A block has been checked in the usual way."""
        self._first = None
        if block is None or block.participants or block.demand or block.rules != block.next_rules:
            return
        self._rows = self._chain.rows(block.number, 2**62)
        _, row = next(self._rows, (0, b""))
        if row[:1] == EMPTY:
            self._first, self._hash = block, block.hash
            header = block.header.encode()
            self._fields, self._rest = rlp.split_list(header), unpack(row).partition(header)[2]
            self._timestamp, self._base_fee = block.header.timestamp, block.header.base_fee

    def follows(self, number: int) -> bool:
        """Whether the next block is right. If not, the usual check must say why."""
        first = self._first
        if first is None or (first.upcoming and first.upcoming[0].block <= number + 1):
            return False
        stored, row = next(self._rows, (0, b""))
        try:
            is_right = (
                stored == number
                and row[:1] == EMPTY
                and self._advance(number, unpack(row), first.header.gas_limit)
            )
        except InvalidInput:
            is_right = False
        return is_right and self._chain.epoch_of(Hash32(self._hash)) == number

    def _advance(self, number: int, body: bytes, gas_limit: Gas) -> bool:
        fields, parent_hash = self._fields, Hash32(self._hash)
        fields[_PARENT], fields[_NUMBER] = b"\xa0" + parent_hash, rlp.encode_scalar(number)
        at = 6 + sum(
            map(len, fields[:_TIMESTAMP])
        )  # after the prefixes of the block and the header
        timestamp = rlp.scalar(rlp.decode(body[at : at + len(fields[_TIMESTAMP])]), bits=64)
        base_fee = base_fee_after_empty(self._base_fee, gas_limit)
        fields[_TIMESTAMP], fields[_SEED] = (
            rlp.encode_scalar(timestamp),
            b"\xa0" + seed_after(parent_hash),
        )
        fields[_BASE_FEE] = rlp.encode_scalar(base_fee)
        header = rlp.wrap_list(b"".join(fields))
        is_right = timestamp >= self._timestamp and body == rlp.wrap_list(header + self._rest)
        self._hash, self._timestamp, self._base_fee = keccak(header), timestamp, base_fee
        return is_right

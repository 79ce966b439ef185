"""Blocks and receipts in RLP, as Ethereum encodes them.

They agree with the JSON of the same blocks. So keccak256 of the header is the block's hash, and in a true block the
header's roots are those of these lists.
"""

from __future__ import annotations

from collections.abc import Iterable

from quarkparsec.chain.header import Header
from quarkparsec.codec import rlp


def raw_block(header: Header, raws: Iterable[bytes]) -> bytes:
    """rlp([header, transactions, ommers, withdrawals]), from the raw transactions."""
    transactions = b"".join(map(as_item, raws))
    return transactions.join(around_transactions(header, len(transactions)))


def around_transactions(header: Header, size_bytes: int) -> tuple[bytes, bytes]:
    """What a block has before and after its transactions, which have this size as items."""
    no_ommers = no_withdrawals = b"\xc0"
    before, after = header.encode() + rlp.list_prefix(size_bytes), no_ommers + no_withdrawals
    return rlp.list_prefix(len(before) + size_bytes + len(after)) + before, after


def as_item(raw: bytes) -> bytes:
    """A transaction as encoded in a block. Legacy ones are lists, typed ones are byte strings (EIP-2718)."""
    return raw if raw[0] >= 0xC0 else rlp.encode_bytes(raw)

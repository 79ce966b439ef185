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
    transactions = rlp.wrap_list(b"".join(map(_as_item, raws)))
    no_ommers = no_withdrawals = b"\xc0"
    return rlp.wrap_list(header.encode() + transactions + no_ommers + no_withdrawals)


def _as_item(raw: bytes) -> bytes:
    """A transaction as encoded in a block. Legacy ones are lists, typed ones are byte strings (EIP-2718)."""
    return raw if raw[0] >= 0xC0 else rlp.encode_bytes(raw)

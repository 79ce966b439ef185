"""Blocks and receipts in RLP, as Ethereum encodes them.

They agree with the JSON of the same blocks: the transactions of all participating shards in shard order, under the
root block's header. So keccak256 of the header is the block's hash, and that of a transaction is its hash. But the
header's roots for transactions and receipts commit to the roots of the shard blocks, not to these lists.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.header import Header
from quarkparsec.chain.receipt import Receipt
from quarkparsec.codec import rlp
from quarkparsec.jsonrpc.views.offsets import offsets
from quarkparsec.types import Gas


def raw_block(header: Header, raws: Iterable[bytes]) -> bytes:
    """rlp([header, transactions, ommers, withdrawals]), from the raw transactions."""
    transactions = rlp.wrap_list(b"".join(map(_as_item, raws)))
    no_ommers = no_withdrawals = b"\xc0"
    return rlp.wrap_list(header.encode() + transactions + no_ommers + no_withdrawals)


def raw_receipts(block: RootBlock, receipts_of_blocks: Sequence[Sequence[Receipt]]) -> list[bytes]:
    """The consensus encoding of all receipts. The gas counts from the beginning of the root block."""
    return [
        replace(receipt, cumulative_gas_used=Gas(start.gas + receipt.cumulative_gas_used)).encode()
        for (_, start), receipts in zip(offsets(block), receipts_of_blocks, strict=True)
        for receipt in receipts
    ]


def _as_item(raw: bytes) -> bytes:
    """A transaction as encoded in a block. Legacy ones are lists, typed ones are byte strings (EIP-2718)."""
    return raw if raw[0] >= 0xC0 else rlp.encode_bytes(raw)

"""A block in JSON: the Block of execution-apis, with the root block's header.

`size` is the size of the RLP of an Ethereum block with this header and these transactions.
"""

from collections.abc import Iterable, Sequence
from typing import Any

from quarkparsec.chain.block import BodyEntry, RootBlock
from quarkparsec.chain.header import Header
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.codec import rlp
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.crypto.keccak import keccak
from quarkparsec.jsonrpc.views.marks import mark
from quarkparsec.jsonrpc.views.transaction import transaction_view


def block_view(block: RootBlock, entries: Sequence[BodyEntry], full: bool) -> dict[str, Any]:
    """Render `block` with its `full` transactions, or only with their hashes."""
    view = header_view(block.header)
    view["size"] = quantity(len(raw_block(block.header, [entry.raw for entry in entries])))
    view["transactions"] = (
        _transaction_views(block, entries) if full else transaction_hashes(entries)
    )
    view["uncles"] = []
    view["withdrawals"] = []
    return view


def header_view(header: Header) -> dict[str, Any]:
    """Render the fields of a block that come from its `header`."""
    return {
        "hash": data(header.hash),
        "parentHash": data(header.parent_hash),
        "sha3Uncles": data(header.ommers_hash),
        "miner": data(header.coinbase),
        "stateRoot": data(header.state_root),
        "transactionsRoot": data(header.transactions_root),
        "receiptsRoot": data(header.receipts_root),
        "logsBloom": data(header.logs_bloom),
        "difficulty": quantity(header.difficulty),
        "number": quantity(header.number),
        "gasLimit": quantity(header.gas_limit),
        "gasUsed": quantity(header.gas_used),
        "timestamp": quantity(header.timestamp),
        "extraData": data(header.extra_data),
        "mixHash": data(header.prevrandao),
        "nonce": data(header.nonce),
        "baseFeePerGas": quantity(header.base_fee),
        "withdrawalsRoot": data(header.withdrawals_root),
        "blobGasUsed": quantity(header.blob_gas_used),
        "excessBlobGas": quantity(header.excess_blob_gas),
        "parentBeaconBlockRoot": data(header.parent_beacon_block_root),
        "requestsHash": data(header.requests_hash),
    }


def transaction_hashes(entries: Iterable[BodyEntry]) -> list[str]:
    """Return the hashes of `entries` in hexadecimal."""
    return [data(keccak(entry.raw)) for entry in entries]


def _transaction_views(block: RootBlock, entries: Iterable[BodyEntry]) -> list[dict[str, Any]]:
    block_mark = mark(block)
    return [
        transaction_view(decode_transaction(entry.raw, entry.sender), block_mark, index)
        for index, entry in enumerate(entries)
    ]


def raw_block(header: Header, raws: Iterable[bytes]) -> bytes:
    """Encode a block as Ethereum does: rlp([header, transactions, ommers, withdrawals]).

    It agrees with the block's JSON. So keccak256 of the header is the block's hash, and in a block in execution order
    (data format 6 and later) the header's roots are those of these lists.
    """
    transactions = b"".join(map(as_item, raws))
    return transactions.join(around_transactions(header, len(transactions)))


def around_transactions(header: Header, size_bytes: int) -> tuple[bytes, bytes]:
    """Return the RLP of a block before and after its transactions, whose items take `size_bytes`."""
    no_ommers = no_withdrawals = b"\xc0"
    before, after = header.encode() + rlp.list_prefix(size_bytes), no_ommers + no_withdrawals
    return rlp.list_prefix(len(before) + size_bytes + len(after)) + before, after


def as_item(raw: bytes) -> bytes:
    """Encode the transaction `raw` as in a block. Legacy ones are lists, typed ones are byte strings (EIP-2718)."""
    return raw if raw[0] >= 0xC0 else rlp.encode_bytes(raw)

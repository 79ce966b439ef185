"""Receipts and logs in JSON: ReceiptInfo and Log of execution-apis, and Besu's `revertReason`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from quarkparsec.chain.block import BodyEntry, RootBlock
from quarkparsec.chain.block_order import Offsets
from quarkparsec.chain.log import Log
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.jsonrpc.views.marks import BlockMark, mark
from quarkparsec.jsonrpc.views.transaction import optional_recipient
from quarkparsec.queries.blocks import MinedTransaction
from quarkparsec.types import Hash32


def receipt_view(
    transaction: Transaction, receipt: Receipt, block: BlockMark, start: Offsets
) -> dict[str, Any]:
    """A receipt. `start` is what its block has before it."""
    transaction_hash, index = data(transaction.hash), quantity(start.transactions)
    return {
        "type": quantity(receipt.type),
        "status": quantity(receipt.status),
        "blockHash": block.hash,
        "blockNumber": block.number,
        "transactionHash": transaction_hash,
        "transactionIndex": index,
        "from": data(transaction.sender),
        "to": optional_recipient(transaction.to),
        "contractAddress": optional_recipient(receipt.contract),
        "gasUsed": quantity(receipt.gas_used),
        "cumulativeGasUsed": quantity(start.gas + receipt.gas_used),
        "effectiveGasPrice": quantity(receipt.effective_gas_price),
        "logsBloom": data(receipt.bloom),
        "logs": [
            log_view(log, block, transaction_hash, index, log_index)
            for log_index, log in enumerate(receipt.logs, start.logs)
        ],
    }


def mined_receipt_view(mined: MinedTransaction, block: RootBlock) -> dict[str, Any]:
    """The receipt of a transaction in `block`."""
    transaction = decode_transaction(mined.entry.raw, mined.entry.sender)
    return receipt_view(transaction, mined.receipt, mark(block), start_of(mined, block))


def start_of(mined: MinedTransaction, block: RootBlock) -> Offsets:
    """What `block` has before one of its transactions."""
    shift = block.order.shift(mined.block.shard_id, mined.transaction_index)
    return Offsets(
        shift.transactions + mined.transaction_index,
        shift.logs + mined.first_log_index,
        shift.gas + mined.receipt.cumulative_gas_used - mined.receipt.gas_used,
    )


def block_receipts_view(
    block: RootBlock,
    entries: Sequence[BodyEntry],
    receipts: Sequence[Receipt],
    reasons: Mapping[Hash32, bytes],
) -> list[dict[str, Any]]:
    """All receipts of a block, in the order of its transactions."""
    block_mark, start = mark(block), Offsets()
    views: list[dict[str, Any]] = []
    for entry, receipt in zip(entries, receipts, strict=True):
        transaction = decode_transaction(entry.raw, entry.sender)
        view = receipt_view(transaction, receipt, block_mark, start)
        views.append(with_reason(view, reasons.get(transaction.hash, b"")))
        start = Offsets(len(views), start.logs + len(receipt.logs), start.gas + receipt.gas_used)
    return views


def with_reason(view: dict[str, Any], revert_data: bytes) -> dict[str, Any]:
    """A receipt with what its transaction has reverted with, if anything."""
    return view | {"revertReason": data(revert_data)} if revert_data else view


def log_view(
    log: Log, block: BlockMark, transaction_hash: str, transaction_index: str, log_index: int
) -> dict[str, Any]:
    """A log of a committed transaction."""
    return {
        "address": data(log.recipient),
        "topics": [data(topic) for topic in log.topics],
        "data": data(log.data),
        "blockHash": block.hash,
        "blockNumber": block.number,
        "blockTimestamp": block.timestamp,
        "transactionHash": transaction_hash,
        "transactionIndex": transaction_index,
        "logIndex": quantity(log_index),
        "removed": False,
    }

"""Blocks and transactions as the explorer Otterscan wants them: without what it doesn't show."""

from collections.abc import Sequence
from typing import Any, Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.codec.quantities import quantity
from quarkparsec.jsonrpc.views.marks import index_of, mark
from quarkparsec.jsonrpc.views.receipt import mined_receipt_view
from quarkparsec.jsonrpc.views.transaction import transaction_view
from quarkparsec.shard.queries.blocks import MinedTransaction

_SELECTOR_TEXT_SIZE: Final = 10
"""0x and four bytes: which function was called."""

_NO_ISSUANCE: Final = dict.fromkeys(("blockReward", "uncleReward", "issuance"), "0x0")


def details_view(block: dict[str, Any], receipts: list[dict[str, Any]]) -> dict[str, Any]:
    """Convert the JSON of `block` for ots_getBlockDetails: the count and the total fees replace its transactions."""
    shown = {name: value for name, value in block.items() if name != "transactions"}
    fees = sum(
        int(receipt["gasUsed"], 16) * int(receipt["effectiveGasPrice"], 16) for receipt in receipts
    )
    return {
        "block": shown | {"transactionCount": len(block["transactions"]), "logsBloom": None},
        "issuance": _NO_ISSUANCE,
        "totalFees": quantity(fees),
    }


def page_view(
    block: dict[str, Any], receipts: list[dict[str, Any]], page: int, size: int
) -> dict[str, Any]:
    """Return one `page` of the transactions of `block`. Page 0 has the last ones, because Otterscan shows these
    first.
    """
    count = len(receipts)
    stop = max(count - page * size, 0)
    part = slice(max(stop - size, 0), stop)
    transactions = [_shortened(transaction) for transaction in block["transactions"][part]]
    without = {"logs": None, "logsBloom": None, "timestamp": block["timestamp"]}
    return {
        "fullblock": block | {"transactions": transactions, "transactionCount": count},
        "receipts": [receipt | without for receipt in receipts[part]],
    }


def account_page_view(
    found: Sequence[tuple[RootBlock, MinedTransaction]],
    has_newest: bool,
    has_oldest: bool,
    has_internal_calls: bool,
) -> dict[str, Any]:
    """Render a page of an account's transactions. Otterscan needs a list of logs in each receipt, but an empty one
    will do.
    """
    transactions, receipts = [], []
    for block, mined in found:
        block_mark = mark(block)
        index = index_of(block, mined.block.shard_id, mined.transaction_index)
        transaction = decode_transaction(mined.entry.raw, mined.entry.sender)
        transactions.append(_shortened(transaction_view(transaction, block_mark, index)))
        receipt = mined_receipt_view(mined, block)
        receipts.append(receipt | {"logsBloom": None, "timestamp": block_mark.timestamp})
    return {
        "txs": transactions,
        "receipts": receipts,
        "firstPage": has_newest,
        "lastPage": has_oldest,
        "internalCalls": has_internal_calls,
    }


def _shortened(transaction: dict[str, Any]) -> dict[str, Any]:
    return transaction | {"input": transaction["input"][:_SELECTOR_TEXT_SIZE]}

"""The receipts of a block in JSON (`shard.queries.receipt_json`), with Besu's `revertReason`."""

from collections.abc import Mapping, Sequence
from typing import Any

from quarkparsec.chain.block import BodyEntry, RootBlock
from quarkparsec.chain.block_order import Offsets
from quarkparsec.chain.receipt import Receipt
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.jsonrpc.views.marks import mark
from quarkparsec.shard.blocks.inclusion import Inclusion
from quarkparsec.shard.queries.blocks import MinedTransaction
from quarkparsec.shard.queries.receipt_json import (
    receipt_view,
    start_after,
)
from quarkparsec.types import Hash32


def mined_receipt_view(mined: MinedTransaction, block: RootBlock) -> dict[str, Any]:
    """Render the receipt of the transaction `mined` in `block`."""
    inclusion = Inclusion.of(block, mined.block.shard_id, mined.transaction_index)
    return receipt_view(mined.entry, mined.receipt, mark(block), start_of(mined, inclusion))


def start_of(mined: MinedTransaction, inclusion: Inclusion) -> Offsets:
    """Return the number of transactions and logs, and the gas, that the root block has before `mined`. `inclusion`
    has those of the other shards."""
    shift = inclusion.shift
    return start_after(shift, mined.transaction_index, mined.first_log_index, mined.receipt)


def block_receipts_view(
    block: RootBlock,
    entries: Sequence[BodyEntry],
    receipts: Sequence[Receipt],
    reasons: Mapping[Hash32, bytes],
) -> list[dict[str, Any]]:
    """Render all `receipts` of `block`, with the revert data in `reasons`."""
    block_mark, start = mark(block), Offsets()
    views: list[dict[str, Any]] = []
    for entry, receipt in zip(entries, receipts, strict=True):
        view = receipt_view(entry, receipt, block_mark, start)
        views.append(
            view if receipt.status else with_reason(view, reasons.get(keccak(entry.raw), b""))
        )
        start = Offsets(len(views), start.logs + len(receipt.logs), start.gas + receipt.gas_used)
    return views


def with_reason(view: dict[str, Any], revert_data: bytes) -> dict[str, Any]:
    """Return the receipt `view` with a `revertReason`, if there is `revert_data`."""
    return view | {"revertReason": data(revert_data)} if revert_data else view

"""Receipts and logs in JSON: ReceiptInfo and Log of execution-apis. Gateways and shards render them alike."""

from typing import Any, Final, NamedTuple

from quarkparsec.chain.block import BodyEntry
from quarkparsec.chain.block_order import Offsets
from quarkparsec.chain.log import Log
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.transaction import ACCESS_LIST, DYNAMIC_FEE, NATIVE, SET_CODE
from quarkparsec.codec import rlp
from quarkparsec.codec.json_text import to_json
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.shard.queries.blocks import BlockQuery
from quarkparsec.shard.queries.shard import Shard
from quarkparsec.types import Recipient, Wei

RENDERED_BYTES_MAX: Final = 2**15
"""The stored bytes of transactions and receipts at which a page ends: 90 token transfers, a few milliseconds."""

_TARGET_FIELDS: Final = {ACCESS_LIST: 4, DYNAMIC_FEE: 5, SET_CODE: 5, NATIVE: 7}
_LEGACY_TARGET_FIELD: Final = 3


class BlockMark(NamedTuple):
    """The facts about a block that are repeated in all its transactions, receipts and logs."""

    hash: str
    number: str
    timestamp: str
    base_fee: Wei


class Unrendered(NamedTuple):
    """A receipt that the gateway must render: it is too long, or it failed and may need a `revertReason`."""

    entry: BodyEntry
    encoded_receipt: bytes
    start: Offsets
    has_failed: bool


class RenderReceipts(BlockQuery[list[bytes | Unrendered], list[bytes | Unrendered]], frozen=True):
    """Read a page of the block's receipts from position `first`, each rendered as JSON."""

    first: int
    shifts: list[Offsets]
    """For each receipt that the page may include, the other shards' transactions, logs and gas before it."""
    mark: tuple[str, str, str]
    """The root block's hash, number and timestamp."""

    def handle(self, shard: Shard) -> list[bytes | Unrendered]:
        page, size_bytes = list[bytes | Unrendered](), 0
        mark = BlockMark(*self.mark, base_fee=Wei(0))  # no receipt shows the base fee
        found = enumerate(shard.blocks().transactions(self.epoch, self.first), self.first)
        for shift, (position, stored) in zip(self.shifts, found, strict=False):
            entry, own_bytes = stored.entry, len(stored.entry.raw) + len(stored.encoded_receipt)
            is_long = own_bytes > RENDERED_BYTES_MAX
            receipt = (stored.without_logs() if is_long else stored).receipt()
            start = start_after(shift, position, stored.logs_before, receipt)
            if is_long or not receipt.status:
                page.append(Unrendered(entry, stored.encoded_receipt, start, not receipt.status))
            else:
                page.append(to_json(receipt_view(entry, receipt, mark, start)))
            size_bytes += own_bytes
            if size_bytes >= RENDERED_BYTES_MAX:
                break
        return page

    def read(self, sent: list[bytes | Unrendered]) -> list[bytes | Unrendered]:
        return sent


def start_after(shift: Offsets, position: int, logs_before: int, receipt: Receipt) -> Offsets:
    """Return how many transactions, logs and gas the root block has before one transaction.

    `shift` has the other shards' totals before it. Its own shard's follow from its `position`, `logs_before` and
    `receipt`.
    """
    gas_before = receipt.cumulative_gas_used - receipt.gas_used
    return Offsets(shift.transactions + position, shift.logs + logs_before, shift.gas + gas_before)


def receipt_view(
    entry: BodyEntry, receipt: Receipt, block: BlockMark, start: Offsets
) -> dict[str, Any]:
    """Render a receipt as a JSON object. `start` has the root block's totals before its transaction."""
    # Wallets ask for every receipt, so `data` and `quantity` are written out here.
    transaction_hash, index = "0x" + keccak(entry.raw).hex(), hex(start.transactions)
    return {
        "type": hex(receipt.type),
        "status": hex(receipt.status),
        "blockHash": block.hash,
        "blockNumber": block.number,
        "transactionHash": transaction_hash,
        "transactionIndex": index,
        "from": "0x" + entry.sender.hex(),
        "to": optional_recipient(target_in(entry.raw)),
        "contractAddress": receipt.contract and data(receipt.contract),
        "gasUsed": hex(receipt.gas_used),
        "cumulativeGasUsed": hex(start.gas + receipt.gas_used),
        "effectiveGasPrice": hex(receipt.effective_gas_price),
        "logsBloom": "0x" + receipt.bloom.hex(),
        "logs": [
            log_view(log, block, transaction_hash, index, log_index)
            for log_index, log in enumerate(receipt.logs, start.logs)
        ],
    }


def log_view(
    log: Log, block: BlockMark, transaction_hash: str, transaction_index: str, log_index: int
) -> dict[str, Any]:
    """Render a log of a committed transaction as a JSON object."""
    return {
        "address": "0x" + log.recipient.hex(),
        "topics": ["0x" + topic.hex() for topic in log.topics],
        "data": "0x" + log.data.hex(),
        "blockHash": block.hash,
        "blockNumber": block.number,
        "blockTimestamp": block.timestamp,
        "transactionHash": transaction_hash,
        "transactionIndex": transaction_index,
        "logIndex": hex(log_index),
        "removed": False,
    }


def target_in(raw: bytes) -> Recipient | None:
    """Extract `to` from the committed transaction `raw`.

    Validating all fields would take a fifth of a receipt's time.
    """
    fields: list[Any] = rlp.decode_list(raw, 1 if raw[0] in _TARGET_FIELDS else 0)
    return fields[_TARGET_FIELDS.get(raw[0], _LEGACY_TARGET_FIELD)] or None


def optional_recipient(recipient: Recipient | None) -> str | None:
    """Render `recipient` as hex, or return None if it is None."""
    return None if recipient is None else data(recipient)

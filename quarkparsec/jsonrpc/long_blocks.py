"""Streams the transactions, receipts and logs of a block that is too long for one answer in memory.

The shards' blocks are read in pages and merged in the order of the block. So a stream holds one page of each shard,
and one transaction with all its logs, however long the block is.
"""

from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from functools import partial
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from quarkparsec.chain.block import BodyEntry, RootBlock
from quarkparsec.chain.block_order import Offsets
from quarkparsec.chain.log import LogFilter
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidInput, Unavailable
from quarkparsec.jsonrpc.limits import RPC_RESPONSE_BYTES_MAX
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.streams import (
    Items,
    Stream,
    items,
    streamed_list,
    streamed_object,
)
from quarkparsec.jsonrpc.views.block import (
    around_transactions,
    as_item,
    header_view,
    transaction_hashes,
)
from quarkparsec.jsonrpc.views.marks import log_count, mark, transaction_count
from quarkparsec.jsonrpc.views.receipt import with_reason
from quarkparsec.jsonrpc.views.transaction import transaction_view
from quarkparsec.shard.queries.blocks import ReadBodySize, ReadPage
from quarkparsec.shard.queries.receipt_json import BlockMark, log_view, receipt_view
from quarkparsec.types import Hash32, ShardId

PAGE_BYTES_MAX: Final = 2**17
"""A page of a shard's block: a few milliseconds of its slave."""

PAGES_BYTES_MAX: Final = 2**22
"""The pages of all shards together. Decoded, they take about three times as much."""

PIECE_LOGS_MAX: Final = 256
"""Logs in one piece of a stream."""

TRANSACTION_JSON_BYTES: Final = 1_100
HASH_JSON_BYTES: Final = 70
LOG_JSON_BYTES: Final = 400
"""The most JSON that a transaction or its receipt, a hash and a log have, besides two digits for each stored byte."""

REASONS_MS_MAX: Final = 10_000
"""The total time that a stream may wait for revert data. Later receipts have no `revertReason`."""

_GAS_PER_BYTE_MIN: Final = 4
"""What a zero of call data costs. All other bytes of a block cost more."""

STORED_BYTES_PER_ITEM: Final = 256
"""Decoding so many bytes of receipts takes about as long as showing a transaction."""

FindReasons = Callable[
    [Sequence[tuple[ShardId, BodyEntry, Receipt]]], Awaitable[Mapping[Hash32, bytes]]
]
"""Returns the revert data of those transactions that have any."""


class _Stored(NamedTuple):
    shard_id: ShardId
    entry: BodyEntry
    encoded_receipt: bytes


class _Mined(NamedTuple):
    shard_id: ShardId
    entry: BodyEntry
    receipt: Receipt
    start: Offsets
    """The number of transactions and logs, and the gas, before this transaction in its block."""


async def is_long(node: Node, block: RootBlock, each_bytes: int, log_bytes: int = 0) -> bool:
    """Return whether an answer about `block` may be too long for memory, with `each_bytes` of JSON for each
    transaction and `log_bytes` for each log.
    """
    fixed_bytes = each_bytes * transaction_count(block) + log_bytes * log_count(block)
    room_bytes = (RPC_RESPONSE_BYTES_MAX - fixed_bytes) // 2
    if block.header.gas_used // _GAS_PER_BYTE_MIN <= room_bytes:
        return False
    try:
        sizes = await node.request_all(
            [ReadBodySize(shard_id, block.number) for shard_id in block.order.shards]
        )
    except InvalidInput:  # a slave of release 0.8.0, which has no pages either
        return False
    return sum(sizes) > room_bytes


def is_long_receipt(receipt: Receipt) -> bool:
    """Return whether the JSON of `receipt` may be too long for memory."""
    sizes = (LOG_JSON_BYTES + 70 * len(log.topics) + 2 * len(log.data) for log in receipt.logs)
    return TRANSACTION_JSON_BYTES + sum(sizes) > RPC_RESPONSE_BYTES_MAX


def stream_block(node: Node, block: RootBlock, full: bool) -> Stream:
    """Stream `block` with its `full` transactions, or only with their hashes."""
    block_mark, body_bytes = mark(block), 0

    async def transactions() -> Items:
        nonlocal body_bytes
        count = 0
        async for chunk in _read_stored(node, block, has_receipts=False):
            entries = [stored.entry for stored in chunk]
            body_bytes += sum(len(as_item(entry.raw)) for entry in entries)
            yield items(
                [
                    transaction_view(
                        decode_transaction(entry.raw, entry.sender), block_mark, index
                    )
                    for index, entry in enumerate(entries, count)
                ]
                if full
                else transaction_hashes(entries)
            )
            count += len(entries)

    def others() -> dict[str, Any]:
        size = body_bytes + sum(map(len, around_transactions(block.header, body_bytes)))
        return {
            **header_view(block.header),
            "size": quantity(size),
            "uncles": [],
            "withdrawals": [],
        }

    return streamed_object("transactions", streamed_list(transactions()), others)


async def stream_raw_block(node: Node, block: RootBlock) -> Stream:
    """Stream `block` in RLP. That begins with its length, so the transactions are read twice."""
    body_bytes = 0
    async for chunk in _read_stored(node, block, has_receipts=False):
        body_bytes += sum(len(as_item(stored.entry.raw)) for stored in chunk)
        yield b""
    before, after = around_transactions(block.header, body_bytes)
    yield b'"0x' + before.hex().encode()
    async for chunk in _read_stored(node, block, has_receipts=False):
        yield b"".join([as_item(stored.entry.raw) for stored in chunk]).hex().encode()
    yield after.hex().encode() + b'"'


async def raw_receipts(node: Node, block: RootBlock) -> Items:
    """Stream the receipts of `block`, each in its consensus encoding."""

    def encode(chunk: Sequence[_Mined]) -> bytes:
        return items(
            [
                data(receipt.encode(start.gas + receipt.gas_used - receipt.cumulative_gas_used))
                for _, _, receipt, start in chunk
            ]
        )

    async for chunk in _read_mined(node, block):
        logs = sum(len(mined.receipt.logs) for mined in chunk)
        yield await node.render_view(logs, partial(encode, chunk))


async def receipts(node: Node, block: RootBlock, find_reasons: FindReasons) -> Items:
    """Stream the receipts of `block` in JSON, with the revert data from `find_reasons`."""
    block_mark, waited_ms = mark(block), 0
    async for chunk in _read_mined(node, block):
        began_ms, views = node.clock_ms(), list[object]()
        reasons = await find_reasons([mined[:3] for mined in chunk if waited_ms < REASONS_MS_MAX])
        waited_ms += node.clock_ms() - began_ms
        for _, entry, receipt, start in chunk:
            reason = b"" if receipt.status else reasons.get(keccak(entry.raw), b"")
            if len(receipt.logs) <= PIECE_LOGS_MAX:
                view = receipt_view(entry, receipt, block_mark, start)
                views.append(with_reason(view, reason))
                continue
            yield items(views) + b","
            views.clear()
            async for piece in stream_receipt(entry, receipt, block_mark, start):
                yield piece
        yield items(views)


def stream_receipt(entry: BodyEntry, receipt: Receipt, block: BlockMark, start: Offsets) -> Stream:
    """Stream a `receipt` with many logs. `start` counts what its block has before it."""

    def others() -> dict[str, Any]:
        view = receipt_view(entry, replace(receipt, logs=()), block, start)
        return {name: value for name, value in view.items() if name != "logs"}

    found = _logs_of(entry, receipt, block, start, LogFilter(frozenset(), ()))
    return streamed_object("logs", streamed_list(found), others)


async def logs(node: Node, block: RootBlock, wanted: LogFilter) -> Items:
    """Stream the logs of `block` that match the filter `wanted`."""
    block_mark = mark(block)
    async for chunk in _read_mined(node, block):
        pieces = list[bytes]()
        for _, entry, receipt, start in chunk:
            async for piece in _logs_of(entry, receipt, block_mark, start, wanted):
                pieces.append(piece)
                if len(receipt.logs) > PIECE_LOGS_MAX:
                    yield b"".join(pieces)
                    pieces.clear()
        yield b"".join(pieces)


async def _logs_of(
    entry: BodyEntry, receipt: Receipt, block: BlockMark, start: Offsets, wanted: LogFilter
) -> Items:
    transaction_hash, index = data(keccak(entry.raw)), quantity(start.transactions)
    for first in range(0, len(receipt.logs), PIECE_LOGS_MAX):
        chunk = enumerate(receipt.logs[first : first + PIECE_LOGS_MAX], start.logs + first)
        yield items(
            [
                log_view(log, block, transaction_hash, index, log_index)
                for log_index, log in chunk
                if wanted.matches(log)
            ]
        )


async def _read_mined(node: Node, block: RootBlock) -> AsyncIterator[list[_Mined]]:
    """Yield the transactions of `block` with their decoded receipts, a few at a time."""
    start = Offsets()
    async for chunk in _read_stored(node, block, has_receipts=True):
        encoded = [stored.encoded_receipt for stored in chunk]
        decoded = await node.render_view(
            sum(map(len, encoded)) // STORED_BYTES_PER_ITEM, partial(_decode, encoded)
        )
        mined = []
        for (shard_id, entry, _), receipt in zip(chunk, decoded, strict=True):
            mined.append(_Mined(shard_id, entry, receipt, start))
            count, earlier_logs, gas = start
            start = Offsets(count + 1, earlier_logs + len(receipt.logs), gas + receipt.gas_used)
        yield mined


def _decode(encoded: Sequence[bytes]) -> list[Receipt]:
    return list(map(Receipt.decode_stored, encoded))


async def _read_stored(
    node: Node, block: RootBlock, *, has_receipts: bool
) -> AsyncIterator[list[_Stored]]:
    """Yield the transactions of `block` in block order, about half a page at a time. Raises Unavailable."""
    pages = {shard_id: deque[tuple[BodyEntry, bytes]]() for shard_id in block.order.shards}
    page_bytes = min(PAGE_BYTES_MAX, PAGES_BYTES_MAX // max(1, len(pages)))
    replaced = f"block {block.number} was replaced meanwhile"  # on a development chain
    chunk, size_bytes = list[_Stored](), 0
    for shard_id, positions, _ in block.order.runs:
        page = pages[shard_id]
        for position in positions:
            if not page:
                query = ReadPage(shard_id, block.number, position, page_bytes, has_receipts)
                page += await node.request(query)
            if not page:
                raise Unavailable(replaced)
            entry, receipt = page.popleft()
            chunk.append(_Stored(shard_id, entry, receipt))
            size_bytes += len(entry.raw) + len(receipt)
            if size_bytes >= PAGE_BYTES_MAX // 2:
                yield chunk
                chunk, size_bytes = [], 0
    if node.is_development and await node.root_block_by_hash(block.hash) is None:
        raise Unavailable(replaced)
    yield chunk

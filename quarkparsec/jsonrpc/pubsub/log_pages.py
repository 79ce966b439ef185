"""The logs of a new block, in pages that all subscribers share.

Thousands of filters may each match thousands of logs. So at first, their logs are only counted. They are listed
when a client is ready for it, one page at a time, and each log is encoded at most once.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import compress
from typing import Final, NamedTuple

from quarkparsec.chain.block import BodyEntry, RootBlock
from quarkparsec.chain.log import Log, LogFilter
from quarkparsec.chain.receipt import Receipt
from quarkparsec.codec.json_text import to_json
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.crypto.keccak import keccak
from quarkparsec.jsonrpc.block_contents import read_entries, read_receipts
from quarkparsec.jsonrpc.limits import LOG_PAGE_BYTES
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.pubsub.log_index import LogIndex
from quarkparsec.jsonrpc.views.marks import BlockMark, log_count, mark
from quarkparsec.jsonrpc.views.receipt import log_view

_LOG_BYTES: Final = 650
"""What a notification of a log with a few topics and no data takes."""


class SharedPage:
    """Consecutive logs of a block."""

    def __init__(self, block: BlockMark, logs: Sequence[_PlacedLog], size_bytes: int) -> None:
        self.index: Final = LogIndex([each.log for each in logs])
        self.size_bytes: Final = size_bytes
        self._block: Final = block
        self._logs: Final = logs
        self._encoded: Final = [b""] * len(logs)

    def reports(self, wanted: LogFilter) -> Iterator[bytes]:
        """The logs that match a filter."""
        for position in self.index.matching(wanted):
            yield self._encoded[position] or self._encode(position)

    def _encode(self, position: int) -> bytes:
        log, transaction_hash, transaction_index, log_index = self._logs[position]
        view = log_view(log, self._block, transaction_hash, transaction_index, log_index)
        self._encoded[position] = to_json(view)
        return self._encoded[position]


class MatchingPages(NamedTuple):
    """The pages with logs that match a filter, and the number of these logs."""

    pages: Sequence[SharedPage]
    log_count: int


async def find_pages(
    node: Node, block: RootBlock, filters: Collection[LogFilter]
) -> dict[LogFilter, MatchingPages]:
    """The pages of a block for each filter that matches any log. The shards are only asked once."""
    if not filters or not log_count(block):
        return {}
    entries, receipts = await read_entries(node, block), await read_receipts(node, block)

    def matching() -> dict[LogFilter, MatchingPages]:
        pages = list(_pages(mark(block), _logs(entries, receipts)))
        return {
            wanted: MatchingPages(list(compress(pages, counts)), sum(counts))
            for wanted in filters
            if any(counts := [page.index.count(wanted) for page in pages])
        }

    return await node.render_view(log_count(block) + len(filters), matching)


class _PlacedLog(NamedTuple):
    """A log and its place in the block."""

    log: Log
    transaction_hash: str
    transaction_index: str
    log_index: int


def _logs(body: Sequence[BodyEntry], receipts: Sequence[Receipt]) -> Iterator[_PlacedLog]:
    """The logs of a block."""
    log_index = 0
    pairs = zip(body, receipts, strict=True)
    for index, (entry, receipt) in enumerate(pairs):
        if receipt.logs:
            transaction_hash, position = data(keccak(entry.raw)), quantity(index)
            for log in receipt.logs:
                yield _PlacedLog(log, transaction_hash, position, log_index)
                log_index += 1


def _pages(block: BlockMark, logs: Iterable[_PlacedLog]) -> Iterator[SharedPage]:
    some, size_bytes = [], 0
    for each in logs:
        some.append(each)
        size_bytes += _LOG_BYTES + 2 * len(each.log.data)
        if size_bytes >= LOG_PAGE_BYTES:
            yield SharedPage(block, some, size_bytes)
            some, size_bytes = [], 0
    if some:
        yield SharedPage(block, some, size_bytes)

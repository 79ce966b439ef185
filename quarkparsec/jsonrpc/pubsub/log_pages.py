"""The logs of a new block, in pages that all subscribers share.

Thousands of filters may each match thousands of logs. So at first, their logs are only counted. They are listed
when a client is ready for it, one page at a time, and each log is encoded at most once.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import compress
from typing import Final, NamedTuple

from quarkparsec.chain.block import BodyEntry, RootBlock
from quarkparsec.chain.header import Header
from quarkparsec.chain.log import TOPICS_MAX, Log, LogFilter
from quarkparsec.chain.receipt import Receipt
from quarkparsec.codec.json_text import to_json
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.crypto.keccak import keccak
from quarkparsec.jsonrpc.block_contents import read_entries, read_receipts
from quarkparsec.jsonrpc.limits import LOG_PAGE_BYTES
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.views.marks import log_count, mark, mark_of
from quarkparsec.shard.queries.receipt_json import BlockMark, log_view
from quarkparsec.types import Hash32, Recipient
from quarkparsec.wire.root_queries import RemovedLogs, notification_bytes


class SharedPage:
    """Consecutive logs of a block."""

    def __init__(
        self, block: BlockMark, logs: Sequence[_PlacedLog], size_bytes: int, is_removed: bool
    ) -> None:
        self.index: Final = LogIndex([placed.log for placed in logs])
        self.size_bytes: Final = size_bytes
        self._block: Final = block
        self._logs: Final = logs
        self._is_removed: Final = is_removed
        self._encoded: Final = [b""] * len(logs)

    def reports(self, wanted: LogFilter) -> Iterator[bytes]:
        """Yield the JSON of the logs that match `wanted`."""
        for position in self.index.matching(wanted):
            yield self._encoded[position] or self._encode(position)

    def _encode(self, position: int) -> bytes:
        log, transaction_hash, transaction_index, log_index = self._logs[position]
        view = log_view(log, self._block, transaction_hash, transaction_index, log_index)
        self._encoded[position] = to_json(view | {"removed": True} if self._is_removed else view)
        return self._encoded[position]


class MatchingPages(NamedTuple):
    """The pages with logs that match a filter, and the number of these logs."""

    pages: Sequence[SharedPage]
    log_count: int


async def find_pages(
    node: Node, block: RootBlock, filters: Collection[LogFilter]
) -> dict[LogFilter, MatchingPages]:
    """Read the logs of `block` once, and return the matching pages for each of `filters` that matches any."""
    if not filters or not log_count(block):
        return {}
    entries, receipts = await read_entries(node, block), await read_receipts(node, block)

    def matching() -> dict[LogFilter, MatchingPages]:
        return _matching(list(_pages(mark(block), _logs(entries, receipts))), filters)

    return await node.render_view(log_count(block) + len(filters), matching)


def removed_pages(
    block: RemovedLogs, filters: Collection[LogFilter]
) -> dict[LogFilter, MatchingPages]:
    """Return the matching pages of a dropped `block` for each of `filters` that matches any log."""
    logs = (
        _PlacedLog(
            Log(Recipient(row.recipient), tuple(map(Hash32, row.topics)), row.data),
            data(row.transaction_hash),
            quantity(row.transaction_index),
            row.log_index,
        )
        for row in block.logs
    )
    pages = _pages(mark_of(Header.decode(block.header)), logs, is_removed=True)
    return _matching(list(pages), filters)


def _matching(
    pages: Sequence[SharedPage], filters: Collection[LogFilter]
) -> dict[LogFilter, MatchingPages]:
    return {
        wanted: MatchingPages(list(compress(pages, counts)), sum(counts))
        for wanted in filters
        if any(counts := [page.index.count(wanted) for page in pages])
    }


class _PlacedLog(NamedTuple):
    """A log and its place in the block."""

    log: Log
    transaction_hash: str
    transaction_index: str
    log_index: int


def _logs(body: Sequence[BodyEntry], receipts: Sequence[Receipt]) -> Iterator[_PlacedLog]:
    """Yield the logs in `receipts`, each with its transaction and its index in the block."""
    log_index = 0
    pairs = zip(body, receipts, strict=True)
    for index, (entry, receipt) in enumerate(pairs):
        if receipt.logs:
            transaction_hash, position = data(keccak(entry.raw)), quantity(index)
            for log in receipt.logs:
                yield _PlacedLog(log, transaction_hash, position, log_index)
                log_index += 1


def _pages(
    block: BlockMark, logs: Iterable[_PlacedLog], *, is_removed: bool = False
) -> Iterator[SharedPage]:
    page, size_bytes = [], 0
    for placed in logs:
        page.append(placed)
        size_bytes += notification_bytes(placed.log.data)
        if size_bytes >= LOG_PAGE_BYTES:
            yield SharedPage(block, page, size_bytes, is_removed)
            page, size_bytes = [], 0
    if page:
        yield SharedPage(block, page, size_bytes, is_removed)


class LogIndex:
    """A bitmap index of logs, which finds those that match a filter without comparing it with each.

    A filter names alternatives at some places: the contract, and up to four topics. For each value at each place, the
    index has the set of logs with it, as the bits of a number. So a filter costs a few operations on numbers, however
    many logs it matches. Nothing is stored about filters, so it costs nothing when they come and go.
    """

    def __init__(self, logs: Sequence[Log]) -> None:
        self._by_value: Final[list[dict[bytes, int]]] = [{} for _ in range(1 + TOPICS_MAX)]
        """By place: 0 is the contract, and 1 … 4 are the topics."""
        self._with_place: Final = [0] * (1 + TOPICS_MAX)
        """The logs that have any value there."""
        for position, log in enumerate(logs):
            bit = 1 << position
            for place, value in enumerate((log.recipient, *log.topics)):
                self._by_value[place][value] = self._by_value[place].get(value, 0) | bit
                self._with_place[place] |= bit

    def count(self, wanted: LogFilter) -> int:
        """Return how many logs match `wanted`."""
        return self._bits(wanted).bit_count()

    def matching(self, wanted: LogFilter) -> list[int]:
        """Return the positions of the logs that match `wanted`, in order."""
        digits = reversed(f"{self._bits(wanted):b}")
        return [position for position, digit in enumerate(digits) if digit == "1"]

    def _bits(self, wanted: LogFilter) -> int:
        found = self._with_place[len(wanted.topics)]
        for place, alternatives in enumerate((wanted.recipients or None, *wanted.topics)):
            if found and alternatives is not None:
                logs = self._by_value[place]
                # A log has one value at a place, so the sum of these sets is their union.
                found &= sum([logs[value] for value in logs.keys() & alternatives])
        return found

"""The search for logs in the blocks of one shard (eth_getLogs).

Where the index has no segment, it scans the blocks' bloom filters. A page ends when it is full, even in the middle of
a block, or after a block when its time is over. It names the place where the next one begins.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final

from quarkparsec.chain.log import Log, LogFilter
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import PrunedHistory
from quarkparsec.index import skimming
from quarkparsec.index.candidates import (
    BlockRows,
    own_epochs,
    read_rows,
    scan_blocks,
    stretches,
    within,
)
from quarkparsec.index.segments import SegmentBlocks, look_up
from quarkparsec.index.steps import Steps
from quarkparsec.index.terms import log_clauses, rarest_first
from quarkparsec.interfaces.store import Reader
from quarkparsec.limits import LOG_PAGE_BYTES
from quarkparsec.shard.blocks import rows
from quarkparsec.state.stored import read_first_kept
from quarkparsec.types import Hash32, Recipient
from quarkparsec.wire.queries import LogRow, LogsResponse, ReadLogs

NEEDLES_MAX: Final = 16
"""Looking for so many values in a row is quicker than reading its logs."""


def find_logs(reader: Reader, query: ReadLogs, is_over: Callable[[], bool]) -> Steps[LogsResponse]:
    """One page of the matching logs, in order. Raises PrunedHistory, Corrupt."""
    if query.last and max(1, query.first) < read_first_kept(reader):
        raise PrunedHistory(f"the logs of block {query.first} are no longer kept")
    topics = tuple(frozenset(map(Hash32, choices)) or None for choices in query.topics)
    wanted = LogFilter(frozenset(map(Recipient, query.recipients)), topics)
    page = _Page(query, wanted)
    with skimming.whole_rows():
        for block in _blocks(reader, own_epochs(reader, query.first, query.last), wanted):
            yield
            if block is None:
                continue
            epoch, entries = block
            for position, row in entries:
                yield from page.add(epoch, position, row)
                if page.next is not None:
                    return page.response()
            if epoch < query.last and is_over():
                page.next = epoch + 1, 0
                break
    return page.response()


class _Page:
    """The logs that have been found."""

    def __init__(self, query: ReadLogs, wanted: LogFilter) -> None:
        self.next: tuple[int, int] | None = None
        """Where the next page begins, once this one is over."""
        self._query: Final = query
        self._wanted: Final = wanted
        self._needles: Final = next(
            (values for _, values in rarest_first(wanted) if len(values) <= NEEDLES_MAX), (b"",)
        )
        self._logs: Final[list[LogRow]] = []
        self._size_bytes = 0

    def add(self, epoch: int, position: int, row: bytes) -> Steps[None]:
        """Add the matching logs of a transaction, until the page is full."""
        yield
        if not any(each in row for each in self._needles):
            return
        query, transaction_hash = self._query, b""
        first = query.first_position if epoch == query.first else 0
        logs = skimming.skim_logs(row, skimming.skim(row)[-1])
        for index, (address, starts, end) in enumerate(logs, skimming.logs_before(row)):
            yield
            if index < first:
                continue
            topics = tuple([Hash32(row[start : start + 32]) for start in starts])
            if not self._wanted.matches(Log(Recipient(address), topics, b"")):
                continue
            data = skimming.data_of(row, starts, end)
            self._size_bytes += 100 + 32 * len(topics) + len(data)
            is_full = self._size_bytes > LOG_PAGE_BYTES or len(self._logs) == query.count_max
            if is_full and self._logs:
                self.next = epoch, index
                return
            transaction_hash = transaction_hash or keccak(skimming.signed_transaction(row))
            self._logs.append(
                LogRow(epoch, position, index, transaction_hash, address, list(topics), data)
            )

    def response(self) -> LogsResponse:
        return LogsResponse(self._logs, sum(each.json_bytes for each in self._logs), self.next)


def _blocks(reader: Reader, epochs: range, wanted: LogFilter) -> Iterator[BlockRows | None]:
    """The blocks to search, in order. None is a step without one."""
    clauses = log_clauses(wanted)
    for own, segment in stretches(reader, epochs) if clauses else [(epochs, None)]:
        if segment is None:
            yield from _scan(reader, own, wanted)
            continue
        if numbers := (yield from look_up(reader, segment, clauses)):
            blocks = SegmentBlocks.read(reader, segment)
            for epoch, positions in blocks.places(within(numbers, blocks, own), is_reversed=False):
                yield epoch, read_rows(reader, epoch, positions)
        yield own[-1], ()


def _scan(reader: Reader, epochs: range, wanted: LogFilter) -> Iterator[BlockRows]:
    start, stop = (rows.epoch_key(rows.BLOOM, each) for each in (epochs.start, epochs.stop))
    for key, bloom in reader.scan(start, stop):
        epoch = rows.epoch_of(key, rows.BLOOM)
        if wanted.may_match(bloom):
            yield from scan_blocks(reader, range(epoch, epoch + 1))
        else:
            yield epoch, ()

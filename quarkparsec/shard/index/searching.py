"""Paged searches of one shard's history: for logs, and for the transactions that involve some accounts."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from heapq import merge
from itertools import groupby
from operator import itemgetter
from typing import Final

from quarkparsec.chain.log import Log, LogFilter
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import PrunedHistory
from quarkparsec.limits import LOG_PAGE_BYTES
from quarkparsec.primitives.store import Reader
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.index import candidates, skimming
from quarkparsec.shard.index.candidates import (
    BlockRows,
    own_epochs,
    read_rows,
    scan_blocks,
    split_by_segments,
    within,
)
from quarkparsec.shard.index.segments import (
    Segment,
    SegmentBlocks,
    account_clauses,
    log_clauses,
    look_up,
    rarest_first,
)
from quarkparsec.shard.index.skimming import malformed_rows_as_corrupt, skim, skim_logs
from quarkparsec.shard.index.steps import Steps
from quarkparsec.state.stored import read_first_kept, read_oldest
from quarkparsec.types import Hash32, Recipient
from quarkparsec.wire.queries import (
    FindInvolved,
    Involved,
    InvolvedBlock,
    LogRow,
    LogsResponse,
    ReadLogs,
    SearchQuery,
)

NEEDLES_MAX: Final = 16
"""The most values that are searched as substrings of a row. Up to here, that is faster than parsing its logs."""

_Block = tuple[int, Iterable[tuple[int, bytes]], bool]
"""A block number that the search has reached, its candidate transactions as (position, row), and whether the index
lists the block as untraced.
"""


def search(
    reader: Reader, query: SearchQuery, is_over: Callable[[], bool]
) -> Steps[LogsResponse | Involved]:
    """Return the next page of `query`.

    It ends soon after `is_over`, but always makes progress. Raises PrunedHistory, Corrupt.
    """
    if isinstance(query, ReadLogs):
        return find_logs(reader, query, is_over)
    return find_involved(reader, query, is_over)


def find_logs(reader: Reader, query: ReadLogs, is_over: Callable[[], bool]) -> Steps[LogsResponse]:
    """Return one page of the logs that match `query`, in order (eth_getLogs). Raises PrunedHistory, Corrupt.

    Blocks that aren't indexed are filtered by their blooms. A page ends when it is full, even within a block, or
    after a block once `is_over`. It names the position at which the next page starts.
    """
    if query.last and max(1, query.first) < read_first_kept(reader):
        raise PrunedHistory(f"the logs of block {query.first} are no longer kept")
    topics = tuple(frozenset(map(Hash32, choices)) or None for choices in query.topics)
    wanted = LogFilter(frozenset(map(Recipient, query.recipients)), topics)
    page = _Page(query, wanted)
    with skimming.malformed_rows_as_corrupt():
        for block in _candidate_blocks(
            reader, own_epochs(reader, query.first, query.last), wanted
        ):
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
    """One page of matching logs, while it is being filled."""

    def __init__(self, query: ReadLogs, wanted: LogFilter) -> None:
        self.next: tuple[int, int] | None = None
        """The block and the log index at which the next page starts; None until this page has ended early."""
        self._query: Final = query
        self._wanted: Final = wanted
        self._needles: Final = next(
            (values for _, values in rarest_first(wanted) if len(values) <= NEEDLES_MAX), (b"",)
        )
        """Byte strings of which a matching row must contain at least one: a cheap prefilter."""
        self._logs: Final[list[LogRow]] = []
        self._size_bytes = 0

    def add(self, epoch: int, position: int, row: bytes) -> Steps[None]:
        """Add the matching logs of the transaction in `row`. If the page becomes full, set `next` and stop."""
        yield
        if not any(needle in row for needle in self._needles):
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
        return LogsResponse(self._logs, sum(log.json_bytes for log in self._logs), self.next)


def _candidate_blocks(
    reader: Reader, epochs: range, wanted: LogFilter
) -> Iterator[BlockRows | None]:
    """Yield the blocks in `epochs` that may match `wanted`, in order. None is only a point for interruption."""
    clauses = log_clauses(wanted)
    for own, segment in split_by_segments(reader, epochs) if clauses else [(epochs, None)]:
        if segment is None:
            yield from _scan(reader, own, wanted)
            continue
        if numbers := (yield from look_up(reader, segment, clauses)):
            blocks = SegmentBlocks.read(reader, segment)
            for epoch, positions in blocks.places(within(numbers, blocks, own), is_reversed=False):
                yield epoch, read_rows(reader, epoch, positions)
        yield own[-1], ()


def _scan(reader: Reader, epochs: range, wanted: LogFilter) -> Iterator[BlockRows]:
    """Yield the blocks in `epochs`, with their rows only if their bloom may match `wanted`."""
    start, stop = (rows.epoch_key(rows.BLOOM, bound) for bound in (epochs.start, epochs.stop))
    for key, bloom in reader.scan(start, stop):
        epoch = rows.epoch_of(key, rows.BLOOM)
        if wanted.may_match(bloom):
            yield from scan_blocks(reader, range(epoch, epoch + 1))
        else:
            yield epoch, ()


def find_involved(
    reader: Reader, query: FindInvolved, is_over: Callable[[], bool]
) -> Steps[Involved]:
    """Return one page of the blocks whose transactions involve the accounts of `query`. Raises Corrupt.

    This serves ots_searchTransactions* and trace_filter. A transaction *involves* its sender, its target or new
    contract, and its callees. In an untraced block, the contracts that emitted its logs approximate the callees. A
    caller that needs the others has to trace that block.
    """
    search, count = _Search(reader, query), 0
    found: list[InvolvedBlock] = []
    with malformed_rows_as_corrupt():
        for block in search.blocks():
            yield
            if block is None:
                continue
            if (hit := (yield from search.check(*block))) is not None:
                found.append(hit)
                count += len(hit.positions) or 1
            following = block[0] + (-1 if query.is_newest_first else 1)
            if following in search.epochs and (count >= query.count or is_over()):
                return Involved(found, following, search.passed_over)
    return Involved(found, None, search.passed_over)


class _Search:
    """The state of a search for involved accounts, for one page."""

    def __init__(self, reader: Reader, query: FindInvolved) -> None:
        self.epochs: Final = candidates.own_epochs(reader, query.first, query.last)
        self.passed_over: int | None = None
        """The first untraced block, in search order, that isn't reported as untraced."""
        self._reader: Final = reader
        self._query: Final = query
        self._groups: Final = [frozenset(group) for group in query.accounts]
        self._wanted: Final = frozenset[bytes]().union(*self._groups)
        self._first_reported: Final = (
            read_oldest(reader) + 1 if query.with_untraced else query.last + 1
        )
        """The first block that is reported if it is untraced. A trace needs the state before its block."""

    def blocks(self) -> Iterator[_Block | None]:
        """Yield the candidate blocks in search order. None is only a point for interruption."""
        reader, is_reversed = self._reader, self._query.is_newest_first
        parts = (
            candidates.split_by_segments(reader, self.epochs)
            if self._groups
            else [(self.epochs, None)]
        )
        scan = candidates.scan_blocks_backwards if is_reversed else candidates.scan_blocks
        for own, segment in reversed(parts) if is_reversed else parts:
            if segment is None:
                yield from ((epoch, group_rows, False) for epoch, group_rows in scan(reader, own))
            else:
                yield from self._indexed_blocks(own, segment)
                yield own[0 if is_reversed else -1], (), False

    def check(
        self, epoch: int, entries: Iterable[tuple[int, bytes]], is_untraced: bool
    ) -> Steps[InvolvedBlock | None]:
        """Check the candidate `entries` of block `epoch`. Return the block if any matches or it must be traced."""
        stored = self._reader.get(rows.epoch_key(rows.CALLEES, epoch)) if self._groups else b""
        callees = defaultdict[int, list[bytes]](list)
        for position, callee in rows.CALLEE.iter_unpack(stored or b""):
            if callee in self._wanted:
                callees[position].append(callee)
        positions = []
        for position, row in entries:
            sender, target, has_run_code, at = skim(row)
            involved = [sender, target, *callees.get(position, ())]
            if stored is None and has_run_code:
                involved += [address for address, _, _ in skim_logs(row, at)]
                is_untraced = True
            if not any(group.isdisjoint(involved) for group in self._groups):
                positions.append(position)
            yield
        if is_untraced and epoch < self._first_reported:
            self._record_skipped(epoch)
            is_untraced = False
        return InvolvedBlock(epoch, positions, is_untraced) if positions or is_untraced else None

    def _indexed_blocks(self, epochs: range, segment: Segment) -> Iterator[_Block | None]:
        """Yield the blocks in `epochs` that `segment` lists as candidates or as untraced, in search order."""
        reader, is_reversed = self._reader, self._query.is_newest_first
        numbers = yield from look_up(reader, segment, account_clauses(self._groups))
        if not numbers and segment.last_untraced < epochs.start:
            return
        blocks, direction = SegmentBlocks.read(reader, segment), -1 if is_reversed else 1
        border = min(max(epochs.start, self._first_reported), epochs.stop)
        if passed := blocks.untraced_in(range(epochs.start, border)):
            self._record_skipped(segment.first + (passed.max() if is_reversed else passed.min()))
        offsets = blocks.untraced_in(range(border, epochs.stop))
        untraced = (
            (segment.first + offset, list[int]()) for offset in offsets.to_array()[::direction]
        )
        hits = blocks.places(candidates.within(numbers, blocks, epochs), is_reversed=is_reversed)
        both = merge(hits, untraced, key=itemgetter(0), reverse=is_reversed)
        for epoch, same in groupby(both, key=itemgetter(0)):
            positions = [position for _, group_rows in same for position in group_rows]
            entries = candidates.read_rows(reader, epoch, positions)
            yield epoch, entries, epoch - segment.first in offsets

    def _record_skipped(self, epoch: int) -> None:
        """Update `passed_over` with the untraced block `epoch`, which isn't reported."""
        first = max if self._query.is_newest_first else min
        self.passed_over = first(epoch, self.passed_over or epoch)

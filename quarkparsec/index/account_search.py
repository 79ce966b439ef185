"""The search for the transactions of accounts in the blocks of one shard (ots_searchTransactions*, trace_filter).

A transaction *involves* its sender, its target or new contract, and its callees. In an untraced block, the contracts
that have emitted its logs stand in for the callees. Whoever wants the others has to trace that block.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from heapq import merge
from itertools import groupby
from operator import itemgetter
from typing import Final

from quarkparsec.index import candidates
from quarkparsec.index.segments import Segment, SegmentBlocks, look_up
from quarkparsec.index.skimming import skim, skim_logs, whole_rows
from quarkparsec.index.steps import Steps
from quarkparsec.index.terms import account_clauses
from quarkparsec.interfaces.store import Reader
from quarkparsec.shard.blocks import rows
from quarkparsec.state.stored import read_oldest
from quarkparsec.wire.queries import FindInvolved, Involved, InvolvedBlock

_Block = tuple[int, Iterable[tuple[int, bytes]], bool]
"""A block up to which the search has come, its transactions that may match with their positions, and whether the
index knows it to be untraced."""


def find_involved(
    reader: Reader, query: FindInvolved, is_over: Callable[[], bool]
) -> Steps[Involved]:
    """One page of the blocks with such transactions. Raises Corrupt."""
    search, count = _Search(reader, query), 0
    found: list[InvolvedBlock] = []
    with whole_rows():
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
    """One page of a search."""

    def __init__(self, reader: Reader, query: FindInvolved) -> None:
        self.epochs: Final = candidates.own_epochs(reader, query.first, query.last)
        self.passed_over: int | None = None
        """The first untraced block that isn't reported as one."""
        self._reader: Final = reader
        self._query: Final = query
        self._groups: Final = [frozenset(each) for each in query.accounts]
        self._wanted: Final = frozenset[bytes]().union(*self._groups)
        self._first_reported: Final = (
            read_oldest(reader) + 1 if query.with_untraced else query.last + 1
        )
        """From which block on untraced ones are reported. A trace needs the state before its block."""

    def blocks(self) -> Iterator[_Block | None]:
        """The blocks to check, in the order of the search. None is a step without one."""
        reader, is_reversed = self._reader, self._query.is_newest_first
        parts = (
            candidates.stretches(reader, self.epochs) if self._groups else [(self.epochs, None)]
        )
        scan = candidates.scan_blocks_backwards if is_reversed else candidates.scan_blocks
        for own, segment in reversed(parts) if is_reversed else parts:
            if segment is None:
                yield from ((epoch, some, False) for epoch, some in scan(reader, own))
            else:
                yield from self._looked_up(own, segment)
                yield own[0 if is_reversed else -1], (), False

    def check(
        self, epoch: int, entries: Iterable[tuple[int, bytes]], is_untraced: bool
    ) -> Steps[InvolvedBlock | None]:
        """What a block has for the search, if anything."""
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
            self._pass_over(epoch)
            is_untraced = False
        return InvolvedBlock(epoch, positions, is_untraced) if positions or is_untraced else None

    def _looked_up(self, epochs: range, segment: Segment) -> Iterator[_Block | None]:
        reader, is_reversed = self._reader, self._query.is_newest_first
        numbers = yield from look_up(reader, segment, account_clauses(self._groups))
        if not numbers and segment.last_untraced < epochs.start:
            return
        blocks, direction = SegmentBlocks.read(reader, segment), -1 if is_reversed else 1
        border = min(max(epochs.start, self._first_reported), epochs.stop)
        if passed := blocks.untraced_in(range(epochs.start, border)):
            self._pass_over(segment.first + (passed.max() if is_reversed else passed.min()))
        offsets = blocks.untraced_in(range(border, epochs.stop))
        untraced = (
            (segment.first + each, list[int]()) for each in offsets.to_array()[::direction]
        )
        hits = blocks.places(candidates.within(numbers, blocks, epochs), is_reversed=is_reversed)
        both = merge(hits, untraced, key=itemgetter(0), reverse=is_reversed)
        for epoch, same in groupby(both, key=itemgetter(0)):
            positions = [position for _, some in same for position in some]
            entries = candidates.read_rows(reader, epoch, positions)
            yield epoch, entries, epoch - segment.first in offsets

    def _pass_over(self, epoch: int) -> None:
        first = max if self._query.is_newest_first else min
        self.passed_over = first(epoch, self.passed_over or epoch)

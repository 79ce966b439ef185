"""Timelines, as in PostgreSQL: one cluster's history in a repository.

A cluster writes and deletes only in its own timeline. It goes on with that one while the timeline's last block is
on its chain. A restored cluster has another secret, and a rewound one lacks that block, so both begin a new timeline.
Until that has a full backup of its own, it relies on its parent, the timeline from which it branches.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Collection
from typing import Final, NamedTuple, Protocol

from quarkparsec.chain.block import RootBlock
from quarkparsec.errors import InvalidInput, Rejected, Unavailable
from quarkparsec.maintenance.backups.layout import (
    GROUP_BLOCKS,
    BlockId,
    TimelineHead,
    TimelineRecord,
)
from quarkparsec.maintenance.backups.repository import Repository

CLAIMS_MAX: Final = 16
"""How many numbers a cluster tries for its new timeline, while others begin theirs."""

PARENTS_SEARCHED: Final = 4
"""A new timeline looks for its parent among so many of the latest ones."""


class KeptBlocks(NamedTuple):
    """Which blocks a cluster has at present."""

    oldest: int
    """The first root block after which all blocks can be read with their bodies."""
    head: int
    follows: bool = False


class RootBlocks(Protocol):
    """A running cluster's root chain. All methods raise Unavailable."""

    def kept(self) -> KeptBlocks:
        """Which blocks there are now."""

    def block(self, number: int) -> RootBlock:
        """A kept root block. Raises PrunedHistory if it has been pruned since."""


def can_go_on(head: TimelineHead, chain: RootBlocks, marks: Collection[str]) -> bool:
    """Whether a cluster that has had these marks may go on from a timeline's head. Read the head before this call:
    another writer of the same cluster may store later blocks."""
    kept = chain.kept()
    if head.cluster not in marks or head.last.number > kept.head:
        return False
    return head.last.number < kept.oldest or _is_on(chain, head.last)


def find_own(repository: Repository, chain: RootBlocks, marks: Collection[str]) -> int | None:
    """The timeline with which a cluster goes on; None if it must begin one.

    Only its latest one counts. An earlier one was left for a reason that pruning may have hidden since.
    """
    for timeline in reversed(repository.timelines()):
        head = repository.head(timeline)
        if head is not None and head.cluster in marks:
            return timeline if can_go_on(head, chain, marks) else None
    return None


def begin_timeline(repository: Repository, chain: RootBlocks, mark: str, now_s: int) -> int:
    """Begin a timeline for the cluster with this mark, and return its number. Raises Unavailable."""
    earlier, kept = repository.timelines(), chain.kept()
    branches = (
        (_last_shared(repository, timeline, chain, kept), timeline)
        for timeline in earlier[-PARENTS_SEARCHED:]
    )
    number, parent = max(
        ((shared, timeline) for shared, timeline in branches if shared is not None),
        default=(kept.head, 0),
    )
    start = chain.block(number)
    record = TimelineRecord(mark, now_s, BlockId.of(start), parent)
    first = max(earlier, default=0) + 1
    for timeline in range(first, first + CLAIMS_MAX):
        if timeline > 1 and _can_join(repository, timeline - 1, chain, mark):
            return timeline - 1
        if repository.claim_timeline(timeline, record):
            head = TimelineHead(mark, now_s, record.start, start.header.timestamp)
            repository.write_head(timeline, head)
            return timeline
    raise Unavailable(f"other clusters keep beginning timelines in {repository}")


def _can_join(repository: Repository, timeline: int, chain: RootBlocks, mark: str) -> bool:
    """Whether another writer of the same cluster has just begun a timeline. Writes its head if that is missing.

    A further timeline would hide that one's full backup from a restore.
    """
    record = repository.record(timeline)
    if record is None or record.cluster != mark:
        return False
    if (head := repository.head(timeline)) is not None:
        return can_go_on(head, chain, [mark])
    kept, start = chain.kept(), record.start
    if repository.groups(timeline) or not (
        kept.oldest <= start.number <= kept.head and _is_on(chain, start)
    ):
        return False
    time_s = chain.block(start.number).header.timestamp
    repository.write_head(timeline, TimelineHead(mark, record.begun_s, start, time_s))
    return True


def _is_on(chain: RootBlocks, block: BlockId) -> bool:
    return BlockId.of(chain.block(block.number)) == block


def _last_shared(
    repository: Repository, timeline: int, chain: RootBlocks, kept: KeptBlocks
) -> int | None:
    """The last kept block of the chain with which a timeline's full backup or a later block file ends."""
    fulls = [full.block for full in repository.full_backups(timeline)]
    lowest = fulls[0].number if fulls else 0
    if not fulls and not ((record := repository.record(timeline)) and record.parent):
        return None
    numbers = range(max(lowest, kept.oldest), kept.head + 1)
    shared = [full.number for full in fulls if full.number in numbers and _is_on(chain, full)]
    for group in reversed(repository.groups(timeline)):
        if numbers.start - 2 * GROUP_BLOCKS < group < numbers.stop:
            names = repository.block_files(timeline, group)
            ends = sorted(
                (name.last for name in names if name.last.number in numbers),
                key=lambda end: end.number,
            )
            count = bisect_left(ends, True, key=lambda end: not _is_on(chain, end))
            if count:
                return max([*shared, ends[count - 1].number])
    return max(shared, default=None)


def choose_timeline(repository: Repository, wanted: int | None) -> int:
    """The timeline that a restore reads: by default the latest one, if all others had ended when it began.

    Otherwise the latest may be that of a rehearsal, beside which the real chain has gone on. Raises InvalidInput,
    Rejected.
    """
    timelines = repository.timelines()
    if not timelines:
        raise InvalidInput(f"{repository} has no backup yet")
    if wanted is not None:
        if wanted not in timelines:
            raise InvalidInput(f"{repository} has no timeline {wanted}; --list shows those it has")
        return wanted
    *earlier, latest = timelines
    record = repository.record(latest) if earlier else None
    for timeline in earlier:
        head = repository.head(timeline)
        if record is None or (head is not None and head.written_s > record.begun_s):
            raise Rejected(
                f"timeline {timeline} of {repository} may have gone on after timeline {latest} began; "
                "choose one with --timeline. --list shows them"
            )
    return latest

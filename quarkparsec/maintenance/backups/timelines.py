"""Timelines, as in PostgreSQL: each is one cluster's history in a repository.

A cluster writes and deletes only in its own timeline, and continues it as long as the timeline's last block is on its
chain. A restored cluster has another secret, and a rewound cluster lacks that block, so both start a new timeline.
Until that has a full backup of its own, it relies on its parent, the timeline from which it branches.

A cluster is identified by a *mark*, which is derived from its secret.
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
"""How many numbers a cluster tries for its new timeline, if other clusters take them first."""

PARENTS_SEARCHED: Final = 4
"""How many of the latest timelines are candidates for a new timeline's parent."""


class KeptBlocks(NamedTuple):
    """The range of blocks that a cluster currently keeps."""

    oldest: int
    """The first root block after which all blocks can be read with their bodies."""
    head: int
    follows: bool = False
    """Whether the cluster is a follower."""
    exempt: tuple[bytes, ...] = ()
    """The contracts that the cluster never spreads. No block records them."""


class RootBlocks(Protocol):
    """A running cluster's root chain. All methods raise Unavailable."""

    def kept(self) -> KeptBlocks:
        """Return the range of blocks that are currently kept."""

    def block(self, number: int) -> RootBlock:
        """Return root block `number`. Raises PrunedHistory if it has been pruned meanwhile."""


def can_continue(head: TimelineHead, chain: RootBlocks, marks: Collection[str]) -> bool:
    """Return whether a cluster may append to the timeline whose head.json is `head`.

    The timeline must belong to one of the cluster's identifiers, `marks`, and its last block must be on `chain`, or
    pruned from it. Read `head` before this call: another writer of the same cluster may store later blocks.
    """
    kept = chain.kept()
    if head.cluster not in marks or head.last.number > kept.head:
        return False
    return head.last.number < kept.oldest or _is_on_chain(chain, head.last)


def find_own_timeline(
    repository: Repository, chain: RootBlocks, marks: Collection[str]
) -> int | None:
    """Return the timeline that the cluster with `marks` can continue; None if it must start a new one.

    Only its latest timeline counts. An earlier one was abandoned for a reason that pruning may have hidden since.
    """
    for timeline in reversed(repository.timelines()):
        head = repository.head(timeline)
        if head is not None and head.cluster in marks:
            return timeline if can_continue(head, chain, marks) else None
    return None


def begin_timeline(repository: Repository, chain: RootBlocks, mark: str, now_s: int) -> int:
    """Start a timeline for the cluster with `mark`, and return its number. Raises Unavailable.

    It branches from the recent timeline that shares the most blocks with `chain`, if there is one.
    """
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
        if timeline > 1 and _try_join(repository, timeline - 1, chain, mark):
            return timeline - 1
        if repository.claim_timeline(timeline, record):
            head = TimelineHead(mark, now_s, record.start, start.header.timestamp)
            repository.write_head(timeline, head)
            return timeline
    raise Unavailable(f"other clusters keep creating timelines in {repository}")


def _try_join(repository: Repository, timeline: int, chain: RootBlocks, mark: str) -> bool:
    """Return whether another writer of this cluster has just started `timeline`, so that this writer can share it.

    Write its head if that is missing. Starting a further timeline would hide this one's full backup from a restore.
    """
    record = repository.record(timeline)
    if record is None or record.cluster != mark:
        return False
    if (head := repository.head(timeline)) is not None:
        return can_continue(head, chain, [mark])
    kept, start = chain.kept(), record.start
    if repository.groups(timeline) or not (
        kept.oldest <= start.number <= kept.head and _is_on_chain(chain, start)
    ):
        return False
    time_s = chain.block(start.number).header.timestamp
    repository.write_head(timeline, TimelineHead(mark, record.begun_s, start, time_s))
    return True


def _is_on_chain(chain: RootBlocks, block: BlockId) -> bool:
    return BlockId.of(chain.block(block.number)) == block


def _last_shared(
    repository: Repository, timeline: int, chain: RootBlocks, kept: KeptBlocks
) -> int | None:
    """Return the number of the last block from which a new timeline for `chain` could branch off `timeline`.

    That block ends one of the full backups or later block files of `timeline`, and is still kept on `chain`. Returns
    None if there is no such block.
    """
    fulls = [full.block for full in repository.full_backups(timeline)]
    lowest = fulls[0].number if fulls else 0
    if not fulls and not ((record := repository.record(timeline)) and record.parent):
        return None
    numbers = range(max(lowest, kept.oldest), kept.head + 1)
    shared = [
        full.number for full in fulls if full.number in numbers and _is_on_chain(chain, full)
    ]
    for group in reversed(repository.groups(timeline)):
        if numbers.start - 2 * GROUP_BLOCKS < group < numbers.stop:
            names = repository.block_files(timeline, group)
            ends = sorted(
                (name.last for name in names if name.last.number in numbers),
                key=lambda end: end.number,
            )
            count = bisect_left(ends, True, key=lambda end: not _is_on_chain(chain, end))
            if count:
                return max([*shared, ends[count - 1].number])
    return max(shared, default=None)


def choose_timeline(repository: Repository, wanted: int | None) -> int:
    """Return the timeline to restore: `wanted`, or else the latest.

    Without `wanted`, raises Rejected if an earlier timeline may have been written after the latest began: the latest
    may then come from a test restore, while the real chain continued. Raises InvalidInput if there is no such
    timeline.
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
                f"timeline {timeline} of {repository} may have continued after timeline {latest} began; "
                "choose one with --timeline. --list shows them"
            )
    return latest

"""Timelines, as in PostgreSQL: each is one cluster's history in a repository.

A cluster writes and deletes only in its own timeline (`ownership`). Until a new timeline has a full backup, it relies
on its parent, the timeline from which it branches.

A timeline is *current* if it is the latest one, or may have been written after the latest one began. A restore takes
the current timeline, and asks if there are several.
"""

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple, Protocol

from quarkparsec.chain.block import RootBlock
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.maintenance.backups.layout import GROUP_BLOCKS, BlockId, full_folder
from quarkparsec.maintenance.backups.repository import Repository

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


def is_on_chain(chain: RootBlocks, block: BlockId) -> bool:
    """Return whether `chain` has `block`, whose number must be among the kept ones."""
    return BlockId.of(chain.block(block.number)) == block


# --- how far timelines reach


def end_of(repository: Repository, timeline: int) -> BlockId | None:
    """Return the last block of `timeline`, by its head.json, its block files and its full backups.

    Returns None if it holds nothing: no block file, no file of a full backup, and no parent.
    """
    full, record = (
        next(repository.latest_full_backups(timeline), None),
        repository.record(timeline),
    )
    ends: list[BlockId | None] = [name.last for name in repository.last_block_files(timeline)]
    if not (ends or (record and record.parent) or repository.files.list(full_folder(timeline))):
        return None
    head = repository.head(timeline)
    ends += (
        head.last if head else None,
        full.block if full else None,
        record.start if record else None,
    )
    return max(filter(None, ends), key=lambda end: end.number, default=None)


def current_ends(repository: Repository, timelines: Sequence[int]) -> dict[int, BlockId]:
    """Return the last block of each current timeline among `timelines`, leaving out those that hold nothing."""
    for index, latest in reversed([*enumerate(timelines)]):
        if end := end_of(repository, latest):
            earlier = _continued_after(repository, timelines[:index], latest)
            ends = {timeline: end_of(repository, timeline) for timeline in earlier} | {latest: end}
            return {timeline: end for timeline, end in ends.items() if end}
    return {}


def _continued_after(repository: Repository, earlier: Sequence[int], latest: int) -> list[int]:
    """Return the timelines among `earlier` that may have been written after the timeline `latest` began."""
    record = repository.record(latest) if earlier else None
    return [
        timeline
        for timeline in earlier
        if record is None
        or ((head := repository.head(timeline)) is not None and head.written_s > record.begun_s)
    ]


def warnings_of_further(repository: Repository, chosen: int) -> Iterator[str]:
    """Yield a warning for each timeline that has later blocks than the timeline `chosen`."""
    others = [timeline for timeline in repository.timelines() if timeline != chosen]
    own = end_of(repository, chosen) if others else None
    for timeline in others:
        end = end_of(repository, timeline)
        if end is not None and (own is None or end.number > own.number):
            state = f"ends with block {own.number}" if own else "holds nothing"
            yield (
                f"Warning: timeline {timeline} reaches block {end.number}, and timeline {chosen} {state}. "
                f"To restore that one instead, add --timeline {timeline}"
            )


# --- choosing a timeline


def current_timelines(repository: Repository, wanted: int | None) -> list[int]:
    """Return the timeline `wanted`, or else all current ones, the latest last.

    Raises InvalidInput if there is no such timeline.
    """
    timelines = repository.timelines()
    if not timelines:
        raise InvalidInput(f"{repository} has no backup yet")
    if wanted is None:
        *earlier, latest = timelines
        return [*_continued_after(repository, earlier, latest), latest]
    if wanted not in timelines:
        raise InvalidInput(f"{repository} has no timeline {wanted}; --list shows those it has")
    return [wanted]


def choose_timeline(repository: Repository, wanted: int | None) -> int:
    """Return the timeline to restore: `wanted`, or else the only current one.

    Raises Rejected if there are several: the latest may come from a test restore, while the real chain continued.
    Raises InvalidInput if there is no such timeline.
    """
    *earlier, latest = current = current_timelines(repository, wanted)
    if earlier:
        ends = {timeline: end_of(repository, timeline) for timeline in current}
        reached = (
            f"timeline {timeline} " + (f"reaches block {end.number}" if end else "holds nothing")
            for timeline, end in ends.items()
        )
        raise Rejected(
            f"timeline {earlier[0]} of {repository} may have continued after timeline {latest} began; "
            f"choose one with --timeline: {', '.join(reached)}. --list shows them"
        )
    return latest


def find_branch(
    repository: Repository, earlier: Sequence[int], chain: RootBlocks
) -> tuple[int, int]:
    """Return the block at which a new timeline for `chain` starts, and its parent among the timelines `earlier`.

    The parent is the recent timeline that shares the most blocks with `chain`. If none shares any, the parent is 0,
    and the timeline starts at the chain's head.
    """
    kept = chain.kept()
    branches = (
        (_last_shared(repository, timeline, chain, kept), timeline)
        for timeline in earlier[-PARENTS_SEARCHED:]
    )
    return max(
        ((shared, timeline) for shared, timeline in branches if shared is not None),
        default=(kept.head, 0),
    )


def _last_shared(
    repository: Repository, timeline: int, chain: RootBlocks, kept: KeptBlocks
) -> int | None:
    """Return the number of the last block from which a new timeline for `chain` could branch off `timeline`.

    That block ends one of the full backups or later block files of `timeline`, and is still kept on `chain`. Returns
    None if there is no such block.
    """
    names = repository.manifest_names(timeline)
    if not names and not ((record := repository.record(timeline)) and record.parent):
        return None
    numbers = range(max(names[0].block if names else 0, kept.oldest), kept.head + 1)
    shared = _last_shared_file_end(repository, timeline, chain, numbers)
    for full in repository.latest_full_backups(timeline, kept.head):
        if full.block.number < (numbers.start if shared is None else shared):
            break
        if is_on_chain(chain, full.block):
            return full.block.number
    return shared


def _last_shared_file_end(
    repository: Repository, timeline: int, chain: RootBlocks, numbers: range
) -> int | None:
    """Return the last of `numbers` at which a block file of `timeline` ends with a block of `chain`, if any."""
    for group in reversed(repository.groups(timeline)):
        if numbers.start - 2 * GROUP_BLOCKS < group < numbers.stop:
            names = repository.block_files(timeline, group)
            ends = sorted(
                (name.last for name in names if name.last.number in numbers),
                key=lambda end: end.number,
            )
            if count := bisect_left(ends, True, key=lambda end: not is_on_chain(chain, end)):
                return ends[count - 1].number
    return None

"""Which timeline a cluster writes to, and when it may begin a new one.

A cluster is identified by a *mark*, which is derived from its secret. It continues its latest timeline as long as
that timeline's last block is on its chain. Otherwise it needs a new timeline, which a restore would prefer to all
earlier ones. So a cluster that lacks the last block of a current timeline is *behind its backup*, and writes nothing
until the operator has given that block up: by a restore to an earlier block, by a rewind, or with
`--backup-take-over`.
"""

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import Final, NamedTuple, Protocol

from msgspec import Struct
from msgspec.structs import replace

from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.maintenance.backups.layout import (
    MARK_FILE,
    BlockId,
    Manifest,
    TimelineHead,
    TimelineRecord,
)
from quarkparsec.maintenance.backups.repository import Repository
from quarkparsec.maintenance.backups.timelines import (
    RootBlocks,
    current_ends,
    find_branch,
    is_on_chain,
)

CLAIMS_MAX: Final = 16
"""How many numbers a cluster tries for its new timeline, if other clusters take them first."""

NOTED_BLOCKS_MAX: Final = 10_000
"""The most blocks in each list of `NotedBlocks`. Only a timeline's last block matters, which is among the latest."""


class BehindBackup(Rejected):
    """A cluster lacks blocks that its repository has, and nobody has given them up."""


class NotedBlocks(Struct, frozen=True):
    """What a cluster knows of blocks with which a timeline may end.

    The cluster keeps this note, because it can't compare a block with its own once that is pruned.
    """

    given_up: tuple[BlockId, ...] = ()
    """The blocks that the operator has decided to go on without."""
    foreign: tuple[BlockId, ...] = ()
    """The last blocks of timelines, in whose place the chain has other blocks."""
    own: tuple[BlockId, ...] = ()
    """The chain's blocks with which its timeline ends: the last stored one, and the next while that is being
    stored."""

    def giving_up(self, blocks: Iterable[BlockId]) -> NotedBlocks:
        """Return this note with `blocks` added to those that are given up."""
        return replace(self, given_up=_extended(self.given_up, blocks))


class BlockNote(Protocol):
    """The durable storage of a cluster's `NotedBlocks`. Both methods raise QuarkparsecError or OSError."""

    def read(self) -> NotedBlocks:
        """Return the note, which is empty at first."""

    def write(self, noted: NotedBlocks) -> None:
        """Replace the note."""


class Owner(NamedTuple):
    """A cluster, as the owner of a timeline."""

    genesis: Genesis
    marks: Callable[[], Sequence[str]]
    """Returns the mark of the cluster's current secret, and then those of its other secrets."""
    note: BlockNote
    has_begun: bool = False
    """Whether the cluster has written to this repository before."""
    takes_over: int = 0
    """The timeline of `--backup-take-over`. It counts only while that is the latest one, and the cluster's own
    timeline always comes after it. So a flag that stays in a service file gives up nothing more."""


class OpenTimeline(NamedTuple):
    """The timeline that a cluster writes to."""

    number: int
    opening: int
    """How often the writer has opened a timeline. The number alone is ambiguous: a deleted timeline's is reused."""
    head: TimelineHead
    record: TimelineRecord | None
    full: Manifest | None
    """The last full backup when the timeline was opened."""


class TimelineOpener:
    """Finds, mends or begins the timeline of one cluster. All methods raise QuarkparsecError, OSError."""

    def __init__(
        self, owner: Owner, repository: Repository, chain: RootBlocks, *, is_plain: bool
    ) -> None:
        """`is_plain`: the cluster doesn't encrypt, so it must not write to a repository with encrypted files."""
        self._owner: Final = owner
        self._repository: Final = repository
        self._chain: Final = chain
        self._is_plain: Final = is_plain
        self._last: OpenTimeline | None = None
        self._own: tuple[BlockId, ...] = ()
        """The last blocks that this writer has stored, or has tried to."""
        self.is_open = False
        """Whether the timeline that `open` has returned last may still be written to."""

    def open(self, now_s: int) -> OpenTimeline:
        """Return the cluster's timeline with its present head.json.

        That file is read each time: the timeline may have been deleted, or a copy of this cluster may be writing
        another history.
        """
        marks, last = self._owner.marks(), self._last
        if last is not None and self.is_open:
            head = self._repository.head(last.number)
            if head is not None and head.cluster in marks and self._has(head.last):
                return last._replace(head=head)
        self.is_open = False
        opened = self._find_or_begin(marks, now_s)
        self._repository.claim_for(self._owner.genesis)
        self._last, self.is_open = opened, True
        return opened

    def note_own(self, *ends: BlockId) -> None:
        """Note that the timeline ends with one of the chain's blocks `ends`. Pruning may pass those during a
        trouble."""
        self._own, note = ends, self._owner.note
        with suppress(OSError):  # a chain whose disk fails needs its backup most
            if not set(ends) <= set((noted := note.read()).own):
                note.write(replace(noted, own=ends))

    def check_records(self, opened: OpenTimeline) -> None:
        """Write `repository.json` and `timeline.json` again if they are lost, and check that the timeline `opened`
        may still be written to."""
        repository = self._repository
        # In this order, a disk that is unmounted meanwhile doesn't look like a lost mark.
        has_mark, head = repository.mark() is not None, repository.head(opened.number)
        if head is None or head.cluster not in self._owner.marks():
            return  # the next `open` notices that
        if not has_mark:
            repository.claim_for(self._owner.genesis)
        if head.record is not None:
            repository.mend_record(opened.number, head.record)
        if self._is_plain and repository.is_encrypted():
            self.is_open = False

    def _find_or_begin(self, marks: Sequence[str], now_s: int) -> OpenTimeline:
        """Return the timeline that the cluster can continue, or else begin one."""
        repository = self._repository
        repository.check_chain(self._owner.genesis)
        if self._is_plain:
            repository.check_is_unencrypted()
        for _ in range(CLAIMS_MAX):
            timelines = repository.timelines()
            if not timelines:
                self._check_is_mounted()
            if opened := self._find_own(timelines, marks, now_s):
                return opened
            self._give_up_current_ends(timelines)
            repository.claim_for(self._owner.genesis)
            number, parent = find_branch(repository, timelines, self._chain)
            record = TimelineRecord(marks[0], now_s, BlockId.of(self._chain.block(number)), parent)
            timeline = max([*timelines, self._owner.takes_over]) + 1
            # If the claim fails, another writer of this cluster may have won, whose timeline is then shared.
            if repository.claim_timeline(timeline, record):
                head = self._write_head(timeline, record.start, record, now_s)
                return OpenTimeline(timeline, self._next_opening, head, record, None)
        raise Unavailable(f"other clusters keep creating timelines in {repository}")

    @property
    def _next_opening(self) -> int:
        return self._last.opening + 1 if self._last else 1

    def _check_is_mounted(self) -> None:
        """Raise Unavailable if the repository, which has no timelines, may be a mount point without its disk.

        That would silently get a new backup, on the disk that the backup should outlive.
        """
        repository, has_begun = self._repository, self._owner.has_begun or self._last is not None
        if has_begun and repository.files.can_be_unmounted and repository.mark() is None:
            raise Unavailable(
                f"{repository} had this backup, and has no {MARK_FILE} now; mount its disk, or name another place"
            )

    def _find_own(
        self, timelines: Sequence[int], marks: Sequence[str], now_s: int
    ) -> OpenTimeline | None:
        """Return the cluster's latest timeline, if the cluster can continue it. A lost head.json is written again.

        An earlier timeline never counts: the cluster has abandoned that.
        """
        repository = self._repository
        for timeline in reversed(timelines):
            head, record = repository.head(timeline), repository.record(timeline)
            if self._last and timeline == self._last.number and not (head or record):
                record = self._last.record
            if (named := head or record) and named.cluster in marks:
                break
        else:
            return None
        if timeline <= self._owner.takes_over:
            return None
        full = next(repository.latest_full_backups(timeline), None)
        last = head.last if head else self._last_stored(timeline, record)
        if last is None or not self._has(last) or (full and self._lacks(full.block)):
            return None
        if head is None:
            head = self._write_head(timeline, last, record, now_s, is_rebuilt=True)
        return OpenTimeline(timeline, self._next_opening, head, record, full)

    def _last_stored(self, timeline: int, record: TimelineRecord | None) -> BlockId | None:
        """Return the block with which the block files of `timeline` end, or else the one that they would follow."""
        ends = (name.last for name in self._repository.last_block_files(timeline))
        return max(ends, key=lambda end: end.number, default=record.start if record else None)

    def _write_head(
        self,
        timeline: int,
        last: BlockId,
        record: TimelineRecord | None,
        now_s: int,
        *,
        is_rebuilt: bool = False,
    ) -> TimelineHead:
        """Write and return a head.json that ends with `last`. If it `is_rebuilt`, nothing is known of the files'
        signatures and keys."""
        is_kept = last.number >= self._chain.kept().oldest
        head = TimelineHead(
            self._owner.marks()[0],
            now_s,
            last,
            self._chain.block(last.number).header.timestamp if is_kept else 0,
            is_unsigned=is_rebuilt,
            record=record,
            other_keys_end=last.number if is_rebuilt and not self._is_plain else 0,
        )
        self._repository.write_head(timeline, head)
        return head

    def _has(self, block: BlockId) -> bool:
        """Return whether the chain is known to have `block`, or to have had it before it was pruned.

        On a guess, the cluster could continue another history, which its retention would then delete.
        """
        if self._lacks(block):
            return False
        is_kept = block.number >= self._chain.kept().oldest
        return is_kept or block in self._own or block in self._owner.note.read().own

    def _lacks(self, block: BlockId) -> bool:
        """Return whether the chain is known to lack `block`. If it has another one in its place, note that.

        Read `block` from the repository before this call: another writer of this cluster may store later ones.
        """
        kept, note = self._chain.kept(), self._owner.note
        if block.number > kept.head:
            return True
        if block.number < kept.oldest:
            noted = note.read()
            return block in noted.given_up or block in noted.foreign
        if is_on_chain(self._chain, block):
            return False
        if block not in (noted := note.read()).foreign:
            note.write(replace(noted, foreign=_extended(noted.foreign, [block])))
        return True

    def _give_up_current_ends(self, timelines: Sequence[int]) -> None:
        """Note that the cluster goes on without the current timelines' last blocks, where it may lack them.

        Raises BehindBackup unless it is allowed to.
        """
        repository, kept = self._repository, self._chain.kept()
        ends = current_ends(repository, timelines)
        # A follower can't compare a pruned block, but has its history from the producer anyway.
        lacked = {
            timeline: end
            for timeline, end in ends.items()
            if (self._lacks(end) if kept.follows else not self._has(end))
        }
        noted = self._owner.note.read()
        hidden = [
            (timeline, end)
            for timeline, end in lacked.items()
            if end not in noted.given_up and not self._was_taken(timeline)
        ]
        if hidden and self._owner.takes_over != max(ends):
            timeline, end = max(hidden, key=lambda found: found[1].number)
            reach = f"timeline {timeline} of {repository} reaches block {end.number}"
            if kept.follows and end.number > kept.head:
                raise BehindBackup(
                    f"{reach}; this follower stores nothing there until it has caught up with that"
                )
            if self._lacks(end):
                cause = (
                    f"the data directory is behind its backup: {reach}, which this cluster lacks"
                )
            else:
                cause = (
                    f"the data directory may be behind its backup: {reach}, which is pruned here"
                )
            raise _behind_error(cause, max(ends))
        if lacked:
            self._owner.note.write(noted.giving_up(lacked.values()))

    def _was_taken(self, timeline: int) -> bool:
        """Return whether this writer has had `timeline`. Its chain hasn't shrunk since, so a copy of the cluster must
        have written another history there, and neither is behind."""
        last = self._last
        if last is None or last.number != timeline or last.record is None:
            return False
        # A disk that is mounted late has other timelines with the same numbers.
        return self._repository.record(timeline) == last.record


def check_new_chain_hides_nothing(
    repository: Repository, first_block: int, takes_over: int
) -> None:
    """Raise BehindBackup if `hidden_by_new_chain` finds blocks, unless the operator `takes_over` the latest
    timeline."""
    if hidden := hidden_by_new_chain(repository, first_block):
        cause, latest = hidden
        if takes_over != latest:
            raise _behind_error(cause, latest)


def hidden_by_new_chain(repository: Repository, first_block: int) -> tuple[str, int] | None:
    """If a current timeline of `repository` goes beyond `first_block`, with which a new chain begins, return a text
    that says so, and the latest timeline. Otherwise return None."""
    if ends := current_ends(repository, repository.timelines()):
        timeline, end = max(ends.items(), key=lambda found: found[1].number)
        if end.number > first_block:
            reach = f"timeline {timeline} of {repository} reaches block {end.number}"
            return f"a new chain would be behind its backup: {reach}", max(ends)
    return None


def _behind_error(cause: str, latest: int) -> BehindBackup:
    """Build the error for a cluster that is behind its backup because of `cause`. `latest` is the latest timeline."""
    return BehindBackup(
        f"{cause}. If the data was lost or is an old copy, get the chain back with `quarkparsec restore`. "
        f"To go on without the stored blocks, name another --backup-to, or add --backup-take-over {latest} "
        "(on several hosts, backup.take_over in each cluster.json)"
    )


def _extended(blocks: tuple[BlockId, ...], more: Iterable[BlockId]) -> tuple[BlockId, ...]:
    return tuple(dict.fromkeys([*blocks, *more]))[-NOTED_BLOCKS_MAX:]

"""Point-in-time restore: selects the full backup and the block files that lead to a block or a time.

The plan uses only file names and records, and lists one group of block files at a time. `roll_forward` verifies the
files' contents.
"""

from bisect import bisect_right
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from datetime import UTC, datetime
from functools import lru_cache
from typing import Final, NamedTuple

from quarkparsec.chain.members.attestations import Certificate
from quarkparsec.errors import Corrupt, InvalidInput, Rejected
from quarkparsec.maintenance.backups import layout
from quarkparsec.maintenance.backups.layout import (
    GROUP_BLOCKS,
    BlockFileName,
    BlockId,
    Manifest,
    TimelineHead,
)
from quarkparsec.maintenance.backups.repository import Repository
from quarkparsec.maintenance.backups.timelines import choose_timeline

_GROUPS_CACHED: Final = 4


class RestoreTarget(NamedTuple):
    """The point to which the operator wants to restore. By default, the last block of the latest timeline."""

    block: int | None = None
    time_s: int | None = None
    """Restore up to the last block whose timestamp is at most this."""
    timeline: int | None = None
    full_block: int | None = None
    """The block of the full backup to start from, instead of the latest usable one."""


class TimelinePart(NamedTuple):
    """The part of one timeline that belongs to the restored history."""

    timeline: int
    end: BlockId | None
    """The block at which a later timeline branches off; None for the timeline that is restored."""


class StoredBlockFile(NamedTuple):
    """A block file in a timeline."""

    timeline: int
    name: BlockFileName

    @property
    def path(self) -> str:
        """The file's path in the repository."""
        return self.name.path(self.timeline)


HeadCertificates = Mapping[int, list[Certificate]]
"""The unverified certificates in each timeline's head.json, ordered by block."""


class RestorePlan:
    """The files that are needed to restore one target. All methods raise the errors of `Files`.

    A plan is of the moment in which it is made. What a running cluster stores or certifies later doesn't change it.
    """

    def __init__(
        self,
        repository: Repository,
        target: RestoreTarget,
        passed_over: Collection[str] = (),
        binding: HeadCertificates | None = None,
    ) -> None:
        """Raises InvalidInput, Rejected or Corrupt if `target` can't be restored from `repository`.

        The full backups whose stems are in `passed_over` aren't used. `binding` replaces the certificates that the
        repository has now.
        """
        repository.check_exists()
        self._passed_over: Final = passed_over
        self.repository: Final = repository
        self.target: Final = target
        self.timeline: Final = choose_timeline(repository, target.timeline)
        self.binding: Final = read_head_certificates(repository) if binding is None else binding
        """The certificates whose blocks the restored chain must have."""
        self.head: Final = repository.head(self.timeline)
        self._group: Final = lru_cache(_GROUPS_CACHED)(self._list_group)
        self._parts: Final = [TimelinePart(self.timeline, None)]
        """The timelines that the restore reads, oldest first. The first one has the full backup."""
        self.full: Final = self._find_full()
        self.stored: Final = self._find_stored()
        """The number of the timeline's last block."""
        self.last: Final = self._find_last()
        """The number of the last block to restore, unless the target's time comes first."""

    @property
    def full_timeline(self) -> int:
        """The timeline that has the full backup."""
        return self._parts[0].timeline

    @property
    def full_path(self) -> str:
        """The path of the full backup's file."""
        return f"{layout.full_folder(self.full_timeline)}/{self.full.file_name}"

    def ending_with(self, block: int) -> RestorePlan:
        """Return the plan that restores the earlier `block` from the same full backup."""
        target = RestoreTarget(block, None, self.timeline, self.full.block.number)
        return RestorePlan(self.repository, target, self._passed_over, self.binding)

    def without_full(self) -> RestorePlan:
        """Return the plan that reaches the same target from an earlier full backup. Raises Corrupt, Rejected."""
        target = self.target._replace(timeline=self.timeline)
        plan = RestorePlan(self.repository, target, {*self._passed_over, self.full.stem})
        plan.check_is_complete()
        return plan

    def files_with(self, number: int) -> list[StoredBlockFile]:
        """Return the files that contain block `number`, the best candidate first.

        Two writers may both have stored the block. A file that has a successor certainly belongs to this history.
        """
        timeline, end = self.part_with(number)
        end = end or (self.head.last if self.head else None)

        def preference(name: BlockFileName) -> tuple[bool, int]:
            following = self._names_with(timeline, name.last.number + 1)
            is_followed = name.last == end or any(later.parent == name.last for later in following)
            return is_followed, name.last.number

        names = self._names_with(timeline, number)
        if len(names) > 1:
            names.sort(key=preference, reverse=True)
        return [StoredBlockFile(timeline, name) for name in names]

    def part_with(self, number: int) -> TimelinePart:
        """Return the part of the history that contains block `number`, which must be after the full backup."""
        return next(part for part in self._parts if part.end is None or number <= part.end.number)

    def last_in(self, file: StoredBlockFile) -> int:
        """Return the number of the last block in `file` that belongs to the restored history."""
        end = next(part.end for part in self._parts if part.timeline == file.timeline)
        return file.name.last.number if end is None else min(end.number, file.name.last.number)

    def files_after(self, number: int) -> Iterator[StoredBlockFile]:
        """Yield consecutive files from the block after `number` on, until one is missing or the timeline ends."""
        while number < self.stored and (files := self.files_with(number + 1)):
            yield files[0]
            number = self.last_in(files[0])

    def reachable(self) -> int:
        """Return the last block up to `last` before which no file is missing."""
        reached = self.full.block.number
        for file in self.files_after(reached) if reached < self.last else ():
            if (reached := self.last_in(file)) >= self.last:
                return self.last
        return reached

    def check_is_complete(self) -> None:
        """Raise Corrupt if a file up to the target block is missing.

        A target time can't be checked by names alone.
        """
        if self.target.time_s is None and (reached := self.reachable()) < self.last:
            raise self.missing_after(reached)

    def missing_after(self, last_good: int) -> Corrupt:
        """Build the error for the block after `last_good`, which no file contains."""
        timeline = self.part_with(last_good + 1).timeline
        head = self.repository.head(timeline)
        cause = f"{self.repository}/{layout.blocks_folder(timeline)} lacks the file with block {last_good + 1}"
        if head is not None and last_good < head.gap_end:
            cause += f". Some blocks up to {head.gap_end} were pruned before they could be stored"
        fulls = self.repository.manifest_names(timeline)
        if fulls and last_good < fulls[0].block and timeline != self.full_timeline:
            cause += (
                f". That timeline's blocks before its earliest full backup, of block {fulls[0].block}, "
                "have expired. Another timeline may have them: see --list, and choose one with --timeline"
            )
        return stopped_at(last_good, cause)

    # --- searching the repository

    def _list_group(self, timeline: int, group: int) -> tuple[list[BlockFileName], int]:
        """Return the files of `group`, and the largest number of blocks in any of them."""
        names = self.repository.block_files(timeline, group) if group >= 0 else []
        return names, max((name.last.number - name.parent.number for name in names), default=0)

    def _names_with(self, timeline: int, number: int) -> list[BlockFileName]:
        """Return the names of the files in `timeline` that contain block `number`."""
        found = []
        for group in (layout.group_of(number) - GROUP_BLOCKS, layout.group_of(number)):
            names, longest = self._group(timeline, group)
            start, stop = (
                bisect_right(names, first, key=lambda name: name.first)
                for first in (number - longest, number)
            )
            found += [name for name in names[start:stop] if name.last.number >= number]
        return found

    def _find_full(self) -> Manifest:
        """Return the latest usable full backup of the timeline or its ancestors, which are added to `_parts`.

        One without a manifest is the last resort. A restore audits it like any other.
        """
        repository = self.repository
        for full_backups in (repository.latest_full_backups, repository.guessed_full_backups):
            del self._parts[:-1]
            while True:
                timeline, end = self._parts[0]
                limits = (end.number if end else None, self.target.block, self.target.full_block)
                last = min((limit for limit in limits if limit is not None), default=None)
                if full := next(filter(self._is_usable, full_backups(timeline, last)), None):
                    return full
                record = repository.record(timeline)
                if record is None or not 0 < record.parent < timeline:
                    break
                is_earlier = end is not None and end.number < record.start.number
                self._parts.insert(
                    0, TimelinePart(record.parent, end if is_earlier else record.start)
                )
        raise self._no_full_backup_error()

    def _is_usable(self, full: Manifest) -> bool:
        """Return whether `full` isn't later than the target's time, and is the requested backup if one was named."""
        _, time_s, _, full_block = self.target
        return (
            full.stem not in self._passed_over
            and (time_s is None or full.block_time_s <= time_s)
            and full_block in (None, full.block.number)
        )

    def _no_full_backup_error(self) -> Rejected:
        """Build the error for a history in which no full backup leads to the target."""
        fulls = (
            full
            for timeline, end in self._parts
            for full in self.repository.latest_full_backups(timeline, end.number if end else None)
        )
        earliest = min(fulls, key=lambda full: full.block.number, default=None)
        where = f"timeline {self.timeline} of {self.repository}"
        if earliest is None and (foreign := self.repository.foreign_full_backups(self.timeline)):
            return Rejected(
                f"{where} has no full backup of its own: {foreign[-1].file_name} was made for another "
                "history or chain"
            )
        if earliest is None:
            return Rejected(
                f"{where} has no complete full backup: the first one wasn't finished, "
                "or its files are missing or cut short. --list shows what there is"
            )
        if self.target.full_block is not None:
            return Rejected(
                f"{where} has no full backup of block {self.target.full_block} that leads there; --list shows them"
            )
        return Rejected(
            f"{where} doesn't go back that far: its earliest full backup is of block "
            f"{earliest.block.number}, at {utc_text(earliest.block_time_s)}"
        )

    def _find_stored(self) -> int:
        """Return the number of the timeline's last block.

        Block files may be newer than head.json, if the writer was killed in between.
        """
        groups = self.repository.groups(self.timeline)
        names = self._group(self.timeline, groups[-1])[0] if groups else []
        ends = [
            self.full.block,
            *(name.last for name in names),
            self.head.last if self.head else None,
        ]
        ends += (part.end for part in self._parts)
        return max(end.number for end in ends if end)

    def _find_last(self) -> int:
        """Return the number of the last block to restore: the target block, or else the last one that is stored.

        Raises Rejected for a target beyond the stored blocks, and Corrupt if there is neither a target block nor a
        head.json.
        """
        stored, wanted = self.stored, self.target.block
        if self.head is None:
            if wanted is None:
                raise stopped_at(
                    stored,
                    f"{self.repository}/{layout.timeline_folder(self.timeline)}/head.json is missing or "
                    "damaged, so later files may be missing, too",
                )
            return wanted
        if wanted is not None and wanted > stored:
            raise Rejected(
                f"timeline {self.timeline} of {self.repository} ends with block {stored}, before block {wanted}"
                + ("; --list shows the other timelines" if self.timeline > 1 else "")
            )
        return stored if wanted is None else wanted


def read_head_certificates(repository: Repository) -> HeadCertificates:
    """Read the certificates in the head.json of every timeline."""
    return {
        timeline: certificates_in(repository.head(timeline)) for timeline in repository.timelines()
    }


def certificates_in(head: TimelineHead | None) -> list[Certificate]:
    """Return the unverified certificates in `head` that are well-formed, ordered by block."""
    found = []
    for text in head.certificates if head else ():
        with suppress(InvalidInput):
            found.append(Certificate.decode(bytes.fromhex(text)))
    return sorted(found, key=lambda certificate: certificate.number)


def stopped_at(last_good: int, cause: str) -> Corrupt:
    """Build the error for a restore that can't get past block `last_good` because of `cause`."""
    return Corrupt(
        f"{cause}. The last good block is {last_good}; --to-block {last_good} restores up to there"
    )


def utc_text(time_s: int) -> str:
    """Format `time_s` as `--to-time` accepts it."""
    return datetime.fromtimestamp(time_s, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")

"""Housekeeping of a timeline: starts full backups, deletes what has expired or failed, and replaces lost files.

It runs beside the block writer, in a thread of its own, so that neither many kept backups nor a slow deletion delays
a block. Files vanish through lifecycle rules, clean-up jobs and mistakes. So it keeps listing the timeline, a little
at a time, and stores missing blocks again. If those are pruned, only a new full backup leads to the head.
"""

import hashlib
from collections.abc import Callable, Iterator
from contextlib import suppress
from math import inf
from typing import Final, NamedTuple, Protocol

from msgspec.structs import replace

from quarkparsec.errors import PrunedHistory, QuarkparsecError, Unavailable
from quarkparsec.maintenance.backups import layout
from quarkparsec.maintenance.backups.block_writer import BlockWriter
from quarkparsec.maintenance.backups.layout import GROUP_BLOCKS, BlockId, Manifest
from quarkparsec.maintenance.backups.ownership import OpenTimeline
from quarkparsec.maintenance.backups.repository import PlaceFull
from quarkparsec.maintenance.backups.retention import (
    FullBackupRetries,
    expire,
    is_full_due,
    unverified_files,
)
from quarkparsec.maintenance.backups.timelines import KeptBlocks
from quarkparsec.wire.health import BackupStatus

INSPECTION_S: Final = 30
"""The time between two inspections. Each lists the full backups and two groups of block files, so a paid bucket gets
some 30,000 requests a day from them."""

RETRY_S: Final = 2
"""The pause after a failed inspection, unless the failure has lasted while the blocks were stored."""

QUIET_FAILURES: Final = 2
"""How many consecutive failures of a round or of an inspection aren't reported. Starts, moves and splits cause brief
failures."""


class FullBackupMaker(Protocol):
    """Makes one full backup at a time, in the background."""

    def start(self, timeline: int) -> None:
        """Begin a full backup for `timeline`."""

    def is_stored(self) -> bool:
        """Return whether the full backup is stored by now. Raises Unavailable if it has failed."""

    def cancel(self) -> None:
        """End the full backup in progress."""


class Schedule(NamedTuple):
    """The time between two full backups, and how many of them stay."""

    every_s: int
    keep: int


class _Findings(NamedTuple):
    """What the inspections have found in the timeline with one `OpenTimeline.opening`."""

    opening: int
    full: Manifest | None
    """The last full backup."""
    lost_end: int = 0
    """The last block whose file is missing, and that is pruned; 0 if there is none."""


class Housekeeper:
    """Looks after the timeline of `writer`. One thread calls `step`, and another may call `report`."""

    def __init__(self, writer: BlockWriter, maker: FullBackupMaker, schedule: Schedule) -> None:
        self._writer: Final = writer
        self._repository: Final = writer.repository
        self._maker: Final = maker
        self._schedule: Final = schedule
        self._retries: Final = FullBackupRetries()
        self._findings = _Findings(0, None)
        self._making_from: int | None = None
        """The first block that the full backup in progress may need; None if none is in progress."""
        self._full_failure: Unavailable | None = None
        self._failing_since_s = inf
        """When the first full backup began that this housekeeper has started since its last successful one."""
        self._keep = schedule.keep
        """How many full backups stay at present: one fewer while a full place waits for the next."""
        self._inspection_fault = ""
        self._failures = 0
        """How many inspections in a row have failed."""
        self._inspection_due_s = 0.0
        self._is_expiry_due = False
        self._knows_last_full = False
        """Whether `_findings.full` is from after the last full backup has ended."""
        self._has_scanned = False
        """Whether all block files after the last full backup have been listed since the timeline was opened."""
        self._recent: Iterator[None] = iter(())
        self._older: Iterator[None] = iter(())
        """The scans in progress: of the block files after the last full backup, and of those before."""

    def report(self) -> tuple[BackupStatus, int]:
        """Return the status of the writer's timeline, and the first block that pruning must keep for the backup."""
        opened, findings, making_from = self._writer.progress, self._findings, self._making_from
        if opened is None:
            return BackupStatus(), 0
        if findings.opening != opened.opening:
            findings = _Findings(opened.opening, opened.full)
        full, last = findings.full, opened.head.last.number
        gap_end, failure = max(opened.head.gap_end, findings.lost_end), self._full_failure
        status = BackupStatus(
            opened.number,
            last,
            full_block=full.block.number if full else None,
            full_made_s=full.made_s if full else 0,
            gap_end=0 if full and full.block.number >= gap_end else gap_end,
            fault=f"its full backup: {failure}" if failure else self._inspection_fault,
        )
        return status, last + 1 if making_from is None else min(making_from, last + 1)

    def step(self, now_s: int, monotonic_s: float) -> None:
        """Do what is due at the time `now_s`. Pauses are measured on the clock `monotonic_s`."""
        opened = self._writer.progress
        if opened is None:
            return
        is_open, is_other = self._writer.opener.is_open, opened.opening != self._findings.opening
        if self._making_from is not None and (is_other or not is_open):
            self._maker.cancel()
            self._making_from = None
        if not is_open:
            return
        if is_other:
            self._begin(opened)
        if self._making_from is not None:
            self._collect_result(monotonic_s)
        self._make_room_if_needed(opened, now_s)
        if monotonic_s >= self._inspection_due_s:
            is_in_trouble = self._writer.failure is not None
            self._inspect(opened)
            is_retried = self._failures and (is_in_trouble or self._failures <= QUIET_FAILURES)
            self._inspection_due_s = monotonic_s + (RETRY_S if is_retried else INSPECTION_S)
        if self._writer.failure is not None:
            self._retries.shorten()  # the place has the same trouble, so try soon after it ends
        elif self._making_from is None and self._knows_last_full:
            self._start_if_due(opened, now_s, monotonic_s)

    def _begin(self, opened: OpenTimeline) -> None:
        """Forget all that concerns an earlier timeline than `opened`."""
        self._findings = _Findings(opened.opening, opened.full)
        self._is_expiry_due, self._knows_last_full, self._inspection_due_s = True, True, 0.0
        self._has_scanned, self._recent, self._older = False, iter(()), iter(())

    def _collect_result(self, monotonic_s: float) -> None:
        """If the full backup in progress has ended, record its result, and make an inspection due."""
        try:
            if not self._maker.is_stored():
                return
            self._full_failure, self._keep, self._failing_since_s = None, self._schedule.keep, inf
        except Unavailable as failure:
            self._full_failure = failure
        self._retries.note(monotonic_s, has_failed=self._full_failure is not None)
        self._making_from, self._knows_last_full = None, False
        self._is_expiry_due, self._inspection_due_s = True, 0.0

    def _make_room_if_needed(self, opened: OpenTimeline, now_s: int) -> None:
        """If the place is full while a full backup is due, let the oldest one expire before that instead of after it.

        Otherwise nothing would ever expire again. No more than one goes early, and never the only one.
        """
        failures = self._writer.failure, self._full_failure
        is_full = any(isinstance(failure, PlaceFull) for failure in failures)
        has_spare = self._keep > 1 and self._keep == self._schedule.keep
        if is_full and has_spare and self._knows_last_full and self._is_due(opened, now_s):
            self._keep, self._is_expiry_due, self._inspection_due_s = self._keep - 1, True, 0.0

    def _is_due(self, opened: OpenTimeline, now_s: int) -> bool:
        head, findings, every_s = opened.head, self._findings, self._schedule.every_s
        first_usable = max(head.gap_end, head.other_keys_end, findings.lost_end)
        return is_full_due(findings.full, first_usable, self._writer.recipients, every_s, now_s)

    def _start_if_due(self, opened: OpenTimeline, now_s: int, monotonic_s: float) -> None:
        """Start a full backup, if one is due and the pause after a failed one is over."""
        if not self._is_due(opened, now_s):
            self._full_failure = None
        elif self._retries.allows(monotonic_s) and self._writer.opener.is_open:
            self._maker.start(opened.number)
            self._failing_since_s = min(self._failing_since_s, now_s)
            self._making_from = opened.head.last.number

    # --- inspections

    def _inspect(self, opened: OpenTimeline) -> None:
        """Run all parts of an inspection. A failed one doesn't hold up the others: in a full place, only deleting
        works."""
        parts: list[tuple[str, Callable[[OpenTimeline], None]]] = [
            ("deleting old files", self._delete),
            ("listing its full backups", self._read_last_full),
            ("checking its records", self._writer.opener.check_records),
            ("replacing lost files", self._scan),
        ]
        faults = []
        for subject, run in parts:
            try:
                if self._writer.opener.is_open:
                    run(opened)
            except (QuarkparsecError, OSError) as error:
                faults.append(f"{subject}: {error}")
        self._failures = self._failures + 1 if faults else 0
        self._inspection_fault = faults[0] if self._failures > QUIET_FAILURES else ""

    def _delete(self, opened: OpenTimeline) -> None:
        """Delete what failed full backups have left, and what has expired."""
        repository, timeline = self._repository, opened.number
        names = set(unverified_files(repository, timeline))
        if self._is_expiry_due:  # expiry would delete a backup whose manifest is damaged
            names.update(full.file_name for full in repository.guessed_full_backups(timeline))
        if self._making_from is None and names:
            # Only a leading master answers. So no later leader's upload is among these files.
            kept = self._writer.chain.kept()
            folder, candidates = layout.full_folder(timeline), self._may_be_whole(names, kept)
            repository.files.delete(folder, sorted(names - candidates.keys()))
            for name, full in candidates.items():
                if not self._adopt(timeline, full, kept):
                    repository.files.delete(folder, [name])
        if self._is_expiry_due:
            self._older = iter(())  # it would store the expired blocks again
            expire(repository, timeline, self._keep)
            self._is_expiry_due = False

    def _may_be_whole(self, names: set[str], kept: KeptBlocks) -> dict[str, Manifest]:
        """Return those of the files `names` that may be good full backups, with what their names tell.

        This writer's own failed uploads aren't among them, because reading them back may be what has failed.
        """
        guessed = {name: Manifest.from_name(name, 0) for name in sorted(names)}
        return {
            name: full
            for name, full in guessed.items()
            if full and full.block.number <= kept.head and full.made_s < self._failing_since_s
        }

    def _adopt(self, timeline: int, full: Manifest, kept: KeptBlocks) -> bool:
        """If the file of `full`, which lacks its manifest, has the checksum in its name, write that manifest and
        return True. The file was audited before its upload."""
        checksum, size_bytes = hashlib.sha256(), 0
        path = f"{layout.full_folder(timeline)}/{full.file_name}"
        for piece in self._repository.files.download(path):
            checksum.update(piece)
            size_bytes += len(piece)
        if not checksum.hexdigest().startswith(full.sha256):
            return False
        full = replace(full, size_bytes=size_bytes, sha256=checksum.hexdigest())
        if full.block.number >= kept.oldest:
            block = self._writer.chain.block(full.block.number)
            full = replace(full, block=BlockId.of(block), block_time_s=block.header.timestamp)
        with suppress(PlaceFull):  # expiry makes room for the next attempt
            self._repository.write_manifest(timeline, full)
        return True

    def _read_last_full(self, opened: OpenTimeline) -> None:
        """Read the last full backup's manifest. If that is another one than before, other blocks must follow it."""
        full = next(self._repository.latest_full_backups(opened.number), None)
        self._has_scanned &= full == self._findings.full
        self._findings, self._knows_last_full = self._findings._replace(full=full), True

    def _scan(self, opened: OpenTimeline) -> None:
        """Check the next group of block files after the last full backup, and the next one before it.

        At first, all groups after it are checked, because the status says that they can be restored.
        """
        full, timeline, last = self._findings.full, opened.number, opened.head.last.number
        if full is None:
            return
        # A failure repeats the whole scan.
        has_scanned, self._has_scanned = self._has_scanned, False
        if not (has_scanned and _advance(self._recent)):
            self._recent = self._mend_blocks(timeline, full.block.number, last)
            while _advance(self._recent) and not has_scanned:
                pass
        self._has_scanned = True
        if not _advance(self._older) and (names := self._repository.manifest_names(timeline)):
            self._older = self._mend_blocks(timeline, names[0].block, min(last, full.block.number))
            _advance(self._older)

    def _mend_blocks(self, timeline: int, reached: int, last: int) -> Iterator[None]:
        """Store again those blocks from `reached` + 1 to `last` that no file of `timeline` has.

        Pauses between two groups of block files. `last` must have been stored before this is called.
        """
        first_group = layout.group_of(reached + 1)
        # The file with the first block may begin in the group before.
        for group in range(max(0, first_group - GROUP_BLOCKS), last + 1, GROUP_BLOCKS):
            if group > first_group:
                yield
            for name in self._repository.block_files(timeline, group) if reached < last else ():
                self._store_again(timeline, reached, min(name.parent.number, last))
                reached = max(reached, name.last.number)
        self._store_again(timeline, reached, last)

    def _store_again(self, timeline: int, after: int, last: int) -> None:
        """Store the blocks from `after` + 1 to `last`, if there are any. If they are pruned, record their loss."""
        if after >= last:
            return
        with suppress(PrunedHistory):
            if after >= self._writer.chain.kept().oldest:
                self._writer.store_again(timeline, after, last)
                return
        self._findings = self._findings._replace(lost_end=max(last, self._findings.lost_end))


def _advance(scan: Iterator[None]) -> bool:
    """Run `scan` up to its next pause. Return False if it has ended instead."""
    return next(scan, False) is None

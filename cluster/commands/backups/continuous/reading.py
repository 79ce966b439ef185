"""Reads a repository for `restore` and `backup --verify`: one full backup, and then the blocks up to the target."""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryFile
from typing import BinaryIO, Final

from cluster.backups.encryption import Identities
from cluster.backups.place import open_place
from cluster.commands.backups.backup_file import BackupReader
from cluster.disk.workspace import check_backup_reserve, space_checked_writer
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Corrupt, InvalidInput
from quarkparsec.maintenance.backups.block_import import BlockImport
from quarkparsec.maintenance.backups.repository import Repository
from quarkparsec.maintenance.backups.restore_plan import RestorePlan, RestoreTarget, utc_text
from quarkparsec.maintenance.backups.roll_forward import (
    RestoreOverrides,
    RollForward,
    check_reaches_certified,
)
from quarkparsec.primitives.progress import Step, Track


class RepositoryReader:
    """One restore from a repository: a full backup, and the blocks from there to the target."""

    def __init__(
        self,
        place: str,
        target: RestoreTarget,
        key_files: Sequence[Path],
        allowed: RestoreOverrides,
    ) -> None:
        """Plan the restore, and refuse it if the file names already show it to be impossible.

        Raises QuarkparsecError, OSError.
        """
        self._identities: Final = Identities(key_files)
        self._place: Final = open_place(place)
        self._allowed: Final = allowed
        self._plan: Final = RestorePlan(Repository(self._place), target)
        self._plan.check_is_complete()
        check_reaches_certified(self._plan, allowed)
        self.reached = ""
        """A description of the restored chain and its last block; empty until `roll_forward` has returned."""

    @contextmanager
    def full_backup(self, scratch: Path) -> Iterator[BackupReader]:
        """Download and decrypt the full backup to an unnamed file in `scratch`, and yield its reader.

        Raises QuarkparsecError, OSError.
        """
        name = f"{self._place}/{self._plan.full_path}"
        with ExitStack() as files:
            try:
                if self._plan.full.recipients:
                    self._identities.check_are_given()
                file = self._download(files.enter_context(TemporaryFile(dir=scratch)), scratch)
                if self._plan.full.recipients:
                    with file as stored:
                        file = files.enter_context(TemporaryFile(dir=scratch))
                        self._identities.decrypt_file(stored, space_checked_writer(file, scratch))
                    file.seek(0)
            except InvalidInput as error:
                raise InvalidInput(f"{name} can't be used: {error}") from error
            yield BackupReader(file, name)

    def roll_forward(self, chain: BlockImport, folder: Path, track: Track) -> list[str]:
        """Import the blocks after the full backup into `chain`, whose databases are in `folder`.

        Returns notes for the operator. Raises QuarkparsecError.
        """

        def track_checking_space(stage: str, steps: Collection[Step], /) -> Iterator[Step]:
            for step in track(stage, steps):
                check_backup_reserve(folder)
                yield step

        plan = self._plan
        plan.repository.check_chain(chain.genesis)
        rolling = RollForward(plan, chain, self._identities.decrypt, self._allowed)
        notes, head = rolling.run(track_checking_space), chain.head
        self.reached = (
            f"chain {chain.genesis.chain_id} up to block {head.number} ({data(head.hash)}) of "
            f"{utc_text(head.header.timestamp)}, from timeline {plan.timeline} and the full backup of "
            f"block {plan.full.block.number}"
        )
        return notes

    def _download(self, file: BinaryIO, scratch: Path) -> BinaryIO:
        """Download the full backup into `file`, and return that rewound. Raises Corrupt if its checksum is wrong."""
        checksum, write = hashlib.sha256(), space_checked_writer(file, scratch)
        for piece in self._place.download(self._plan.full_path):
            checksum.update(piece)
            write(piece)
        if checksum.hexdigest() != self._plan.full.sha256:
            raise Corrupt(
                f"{self._place}/{self._plan.full_path} is damaged: its checksum is wrong, so it was changed. "
                "Nothing can be restored from it; --list shows the other full backups, and --full-backup selects one"
            )
        file.seek(0)
        return file


def describe_repository(place: str) -> Iterator[str]:
    """Yield the lines of `restore --list`: the timelines and full backups at `place`. Raises QuarkparsecError."""
    repository = Repository(open_place(place))
    repository.check_exists()
    if mark := repository.mark():
        yield f"{repository} has backups of chain {mark.chain_id}"
    for timeline in repository.timelines():
        record, head = repository.record(timeline), repository.head(timeline)
        begun = f", begun at {utc_text(record.begun_s)}" if record else ""
        if record and record.parent:
            begun += f" from block {record.start.number} of timeline {record.parent}"
        yield f"timeline {timeline}{begun}"
        for full in repository.full_backups(timeline):
            yield (
                f"  full backup  block {full.block.number} of {utc_text(full.block_time_s)}, "
                f"{full.size_bytes / 10**6:,.1f} MB{', encrypted' * bool(full.recipients)}"
            )
        if head and head.gap_end:
            yield f"  gap          some blocks up to {head.gap_end} were pruned before they could be stored"
        if head:
            yield f"  last block   {head.last.number} of {utc_text(head.last_time_s)}"

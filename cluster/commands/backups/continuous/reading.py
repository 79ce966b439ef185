"""Reads a repository for `restore` and `backup --verify`: one full backup, and then the blocks up to the target."""

import hashlib
from collections.abc import Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryFile
from typing import BinaryIO, Final

import click

from cluster.backups.encryption import Identities
from cluster.backups.patience import PatientPlace
from cluster.backups.place import open_place
from cluster.commands.backups.backup_file import BackupReader
from cluster.commands.backups.continuous.read_ahead import ReadAhead
from cluster.disk.workspace import check_backup_reserve, space_checked_writer
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Corrupt, Rejected, Unavailable
from quarkparsec.maintenance.backups.block_import import BlockImport
from quarkparsec.maintenance.backups.layout import BlockId
from quarkparsec.maintenance.backups.repository import READS_MAX, Repository
from quarkparsec.maintenance.backups.restore_plan import RestorePlan, RestoreTarget, utc_text
from quarkparsec.maintenance.backups.roll_forward import (
    RestoreOverrides,
    RollForward,
    check_reaches_certified,
)
from quarkparsec.maintenance.backups.timelines import (
    choose_timeline,
    current_ends,
    end_of,
    warnings_of_further,
)
from quarkparsec.maintenance.backups.verification import NoKey
from quarkparsec.primitives.progress import Track

_say: Final = partial(click.echo, err=True)


def open_patiently(place: str) -> PatientPlace:
    """Return the folder or bucket `place` for a command that waits while that is away. Raises InvalidInput."""
    return PatientPlace(open_place(place), _say)


class RepositoryReader:
    """One restore from a repository: a full backup, and the blocks from there to the target."""

    def __init__(
        self,
        place: PatientPlace,
        plan: RestorePlan,
        identities: Identities,
        allowed: RestoreOverrides,
        given_up: Sequence[BlockId] = (),
    ) -> None:
        self.given_up: Final = given_up
        """The current timelines' last blocks. The operator gives them up, unless the restored chain has them."""
        self._identities: Final = identities
        self._place: Final = place
        self._allowed: Final = allowed
        self._plan = plan
        self.reached = ""
        """A description of the restored chain and its last block; empty until `roll_forward` has returned."""

    @contextmanager
    def full_backup(self, scratch: Path, *, may_fall_back: bool) -> Iterator[BackupReader]:
        """Download and decrypt the full backup to an unnamed file in `scratch`, and yield its reader.

        If it is damaged and the restore `may_fall_back`, an earlier one takes its place. Raises QuarkparsecError,
        OSError.
        """
        with ExitStack() as files:
            file: BinaryIO = files.enter_context(TemporaryFile(dir=scratch))
            try:
                if self._plan.full.recipients:
                    self._identities.check_are_given()
                while not self._download(file, scratch):
                    self._pass_over_full(may_fall_back=may_fall_back)
                if self._plan.full.recipients:
                    with file as stored:
                        file = files.enter_context(TemporaryFile(dir=scratch))
                        self._identities.decrypt_file(stored, space_checked_writer(file, scratch))
                    file.seek(0)
            except NoKey as error:
                raise NoKey(f"{self._full_name} can't be used: {error}") from error
            yield BackupReader(file, self._full_name)

    def roll_forward(self, chain: BlockImport, folder: Path, track: Track) -> list[str]:
        """Import the blocks after the full backup into `chain`, whose databases are in `folder`.

        Returns notes for the operator. Raises QuarkparsecError.
        """

        def track_checking_space[Step](stage: str, steps: Collection[Step], /) -> Iterator[Step]:
            for step in track(stage, steps):
                check_backup_reserve(folder)
                yield step

        plan = self._plan
        plan.repository.check_chain(chain.genesis)
        fetch = ReadAhead(plan, self._place).fetch
        rolling = RollForward(plan, chain, fetch, self._identities.decrypt, self._allowed)
        notes, head = rolling.run(track_checking_space), chain.head
        self.reached = (
            f"chain {chain.genesis.chain_id} up to block {head.number} ({data(head.hash)}) of "
            f"{utc_text(head.header.timestamp)}, from timeline {plan.timeline} and the full backup of "
            f"block {plan.full.block.number}"
        )
        return notes

    def warnings_of_growth(self) -> list[str]:
        """Return a warning if the timeline has got further blocks since the restore began."""
        plan, head = self._plan, None
        with suppress(Unavailable, Rejected):  # the restore is complete, so don't wait for this
            head = Repository(self._place.place).head(plan.timeline)
        if head is None or head.last.number <= plan.stored:
            return []
        return [
            f"Warning: timeline {plan.timeline} has grown to block {head.last.number} meanwhile, so its "
            "cluster still runs. To replace that cluster, stop it, and restore again"
        ]

    @property
    def _full_name(self) -> str:
        return f"{self._place}/{self._plan.full_path}"

    def _download(self, file: BinaryIO, scratch: Path) -> bool:
        """Download the full backup into `file`, and rewind that. Return False if it is missing or damaged."""
        for _ in range(READS_MAX):
            file.seek(0)
            file.truncate()
            checksum, write = hashlib.sha256(), space_checked_writer(file, scratch)
            with suppress(Corrupt):
                for piece in self._place.download(self._plan.full_path):
                    checksum.update(piece)
                    write(piece)
            if checksum.hexdigest().startswith(self._plan.full.sha256):
                file.seek(0)
                return True
        return False

    def _pass_over_full(self, *, may_fall_back: bool) -> None:
        """Change the plan to one without its full backup, which is damaged. Raises Corrupt if there is none."""
        damage = (
            f"{self._full_name} is damaged: its checksum is wrong, so it was changed or deleted"
        )
        if not may_fall_back:
            raise Corrupt(damage)
        try:
            self._plan = self._plan.without_full()
        except Corrupt, Rejected:
            raise Corrupt(
                f"{damage}. No earlier full backup leads to the target; --list shows what there is"
            ) from None
        _say(
            f"Warning: {damage}. Beginning with the full backup of block {self._plan.full.block.number} instead"
        )


def plan_restore(
    location: str, target: RestoreTarget, key_files: Sequence[Path], allowed: RestoreOverrides
) -> RepositoryReader:
    """Plan the restore of `target` from `location`, and refuse it if the file names already show it to be impossible.

    Raises QuarkparsecError, OSError.
    """
    identities, place = Identities(key_files), open_patiently(location)
    repository = Repository(place)
    repository.check_exists()
    timeline = choose_timeline(repository, target.timeline)
    for warning in warnings_of_further(repository, timeline):
        _say(warning)
    ends = current_ends(repository, repository.timelines())
    plan = RestorePlan(repository, target._replace(timeline=timeline))
    plan.check_is_complete()
    check_reaches_certified(plan, allowed)
    return RepositoryReader(place, plan, identities, allowed, [*ends.values()])


def describe_repository(place: str) -> Iterator[str]:
    """Yield the lines of `restore --list`: the timelines and full backups at `place`. Raises QuarkparsecError."""
    repository = Repository(open_patiently(place))
    repository.check_exists()
    if mark := repository.mark():
        yield f"{repository} has backups of chain {mark.chain_id}"
    for timeline in repository.timelines():
        record, head = repository.record(timeline), repository.head(timeline)
        begun = f", begun at {utc_text(record.begun_s)}" if record else ""
        if record and record.parent:
            begun += f" from block {record.start.number} of timeline {record.parent}"
        yield f"timeline {timeline}{begun}"
        fulls = repository.full_backups(timeline)
        for full in fulls:
            yield (
                f"  full backup  block {full.block.number} of {utc_text(full.block_time_s)}, "
                f"{full.size_bytes / 10**6:,.1f} MB{', encrypted' * bool(full.recipients)}"
            )
        usable = {full.stem for full in fulls}
        for name in repository.manifest_names(timeline):
            if name.stem not in usable:
                yield f"  unusable     the full backup of block {name.block} is damaged, or of another history"
        if head and head.gap_end:
            yield f"  gap          some blocks up to {head.gap_end} were pruned before they could be stored"
        if head:
            yield f"  last block   {head.last.number} of {utc_text(head.last_time_s)}"
        elif end := end_of(repository, timeline):
            yield f"  last block   {end.number} or later; head.json is missing or damaged"

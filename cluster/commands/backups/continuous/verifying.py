"""`backup --verify` on a repository: runs its rehearsals in temporary folders, and prints the verdict."""

import time
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import click

from cluster.backups.encryption import Identities
from cluster.command_line.progress import progress_bars
from cluster.commands.backups.continuous.reading import RepositoryReader, open_patiently
from cluster.commands.backups.unpacking import UNFINISHED_PREFIX, genesis_of, unpack
from cluster.disk.workspace import interruptible
from quarkparsec.maintenance.backups.repository import Repository
from quarkparsec.maintenance.backups.restore_plan import RestorePlan
from quarkparsec.maintenance.backups.roll_forward import RestoreOverrides
from quarkparsec.maintenance.backups.verification import Rehearsal, Verification
from quarkparsec.types import Hash32


def verify_repository(
    location: str,
    anchor: Hash32 | None,
    key_files: Sequence[Path],
    timeline: int | None,
    *,
    is_latest_only: bool,
) -> None:
    """Verify `timeline`, or else all timelines, of the continuous backup at `location`.

    Raises the first failure, after printing the others and what can still be restored.
    """
    identities, place = Identities(key_files), open_patiently(location)
    with interruptible(), progress_bars() as track:

        def rehearse(
            plan: RestorePlan, allowed: RestoreOverrides, *, is_current: bool
        ) -> Rehearsal:
            reader = RepositoryReader(place, plan, identities, allowed)
            trusted = anchor if is_current else None
            with (
                TemporaryDirectory(prefix=UNFINISHED_PREFIX) as name,
                reader.full_backup(Path(name), may_fall_back=False) as backup,
            ):
                notes = unpack(
                    backup,
                    genesis_of(backup, track, checks_summary=bool(trusted)),
                    Path(name),
                    track,
                    trusts_creator=False,
                    anchor=trusted,
                    roll_forward=partial(reader.roll_forward, folder=Path(name), track=track),
                )
            return Rehearsal(reader.reached, notes)

        verification = Verification(Repository(place), rehearse, time.sleep)
        verification.run(timeline, is_latest_only=is_latest_only)
    for line in dict.fromkeys(verification.notes):
        click.echo(line, err=True)
    for reached in () if verification.failures else verification.reached:
        click.echo(f"{location} is a verified backup of {reached}")
    for line in verification.promises():
        click.echo(line)
    for failure in verification.failures[1:]:
        click.echo(f"Error: {failure}", err=True)
    if verification.failures:
        raise verification.failures[0]

"""One full backup for a repository, in a process of its own: `python -m … CONFIG SETTINGS MASTER TIMELINE`.

It is verified before it is encrypted, and is valid once the stored file was read back with the same checksum. After
a failure, the process prints the reason, and exits with an error. The writer deletes what that leaves in the place.
"""

import hashlib
import io
import os
import sys
import time
from contextlib import ExitStack, redirect_stderr, suppress
from pathlib import Path
from tempfile import TemporaryFile
from typing import BinaryIO, Final

from cluster.backups.encryption import Recipients
from cluster.backups.patience import PatientPlace
from cluster.backups.place import Place, open_place
from cluster.backups.writer_link import delete_draft, draft_folder
from cluster.bus.identity import Identity
from cluster.commands.backups.backup import write_verified_backup
from cluster.commands.backups.continuous.child import (
    PLACE_FULL_STATUS,
    child_process,
    format_error,
)
from cluster.configuration.cluster_file import Backup
from cluster.disk.durable import make_folder
from cluster.disk.workspace import space_checked_writer
from cluster.runtime import exit_status
from quarkparsec.chain.header import Header
from quarkparsec.errors import QuarkparsecError, Unavailable
from quarkparsec.maintenance.backups import layout
from quarkparsec.maintenance.backups.layout import BlockId, Manifest
from quarkparsec.maintenance.backups.repository import PlaceFull, Repository

NICENESS: Final = 5
"""This process's nice value: a third of the CPU share of a chain process. With less, it could starve."""

READ_BACK_OUTAGE_S: Final = 30
"""How long reading back may stand still. Waiting is cheaper than another full backup, but hides the trouble."""


def make_full_backup(identity: Identity, settings: Backup, master: str, timeline: int) -> None:
    """Add a full backup to `timeline`. Raises QuarkparsecError, OSError."""
    place, folder = open_place(settings.to, identity.folder), draft_folder(identity.folder, master)
    draft = folder / "draft"
    delete_draft(identity.folder, master)
    try:
        make_folder(folder, private=True)
        # The notes for a terminal would look like errors in a log.
        with redirect_stderr(io.StringIO()):
            header = write_verified_backup(identity, draft)
        store_full_backup(place, timeline, draft, header, settings.public_keys)
    finally:
        delete_draft(identity.folder, master)


def store_full_backup(
    place: Place, timeline: int, draft: Path, header: Header, recipients: tuple[str, ...]
) -> None:
    """Encrypt `draft` for the `recipients`, if any, upload it, verify it by downloading it, and write its manifest.

    Raises QuarkparsecError, OSError.
    """
    repository = Repository(place)
    with ExitStack() as files:
        stored: BinaryIO = files.enter_context(draft.open("rb"))
        if recipients:
            plain, stored = stored, files.enter_context(TemporaryFile(dir=draft.parent))
            Recipients(recipients).encrypt_file(plain, space_checked_writer(stored, draft.parent))
            stored.seek(0)
        # typing's BinaryIO lacks the readinto that both of these files have.
        checksum = hashlib.file_digest(stored, "sha256").hexdigest()  # type: ignore[call-overload]
        block = BlockId(header.number, layout.short_hash(header.hash))
        manifest = Manifest(
            block, header.timestamp, int(time.time()), stored.tell(), checksum, recipients
        )
        stored.seek(0)
        if not recipients:  # making the draft may have taken hours
            repository.check_is_unencrypted()
        folder = layout.full_folder(timeline)
        place.upload(f"{folder}/{manifest.file_name}", stored)
    returned, patient = hashlib.sha256(), PatientPlace(place, lambda _: None, READ_BACK_OUTAGE_S)
    for piece in patient.download(f"{folder}/{manifest.file_name}"):
        returned.update(piece)
    if returned.hexdigest() != checksum:
        place.delete(folder, [manifest.file_name])
        raise Unavailable(f"{place} returned different data than was uploaded")
    repository.write_manifest(timeline, manifest)


def main(config: str, settings: str, master: str, timeline: str) -> None:
    """Run the process."""
    os.nice(NICENESS)
    try:
        with child_process(config, settings) as (identity, backup):
            make_full_backup(identity, backup, master, int(timeline))
    except (QuarkparsecError, OSError) as error:
        with suppress(BrokenPipeError):  # the writer has ended with its master
            os.write(sys.stdout.fileno(), format_error(error).encode())
        sys.exit(PLACE_FULL_STATUS if isinstance(error, PlaceFull) else exit_status.FAILED)


if __name__ == "__main__":
    main(*sys.argv[1:])

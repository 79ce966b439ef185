"""One full backup for a repository, in a process of its own: `python -m … CONFIG SETTINGS MASTER TIMELINE`.

It is verified before it is encrypted, and counts once the stored file has come back with the same checksum. Only then
are older files deleted. After a failure, the process prints the reason, and exits with status 1.
"""

from __future__ import annotations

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
from cluster.backups.place import Place, open_place
from cluster.backups.writer_link import delete_draft, draft_folder
from cluster.bus.identity import Identity
from cluster.commands.backups.backup import make_verified
from cluster.commands.backups.continuous.child import reason_of, started
from cluster.configuration.cluster_file import Backup
from cluster.disk.durable import make_folder
from cluster.disk.workspace import careful_writer
from cluster.runtime import exit_status
from quarkparsec.chain.header import Header
from quarkparsec.errors import QuarkparsecError, Unavailable
from quarkparsec.maintenance.backups import layout
from quarkparsec.maintenance.backups.layout import BlockId, Manifest
from quarkparsec.maintenance.backups.repository import Repository
from quarkparsec.maintenance.backups.retention import expire

NICENESS: Final = 5
"""A third of the share that each of the chain's processes gets. With less, a busy machine would hardly finish."""


def make_full_backup(identity: Identity, settings: Backup, master: str, timeline: int) -> None:
    """Add a full backup to a timeline, and delete what has expired then. Raises QuarkparsecError, OSError."""
    place, folder = open_place(settings.to, identity.folder), draft_folder(identity.folder, master)
    repository, draft = Repository(place), folder / "draft"
    delete_draft(identity.folder, master)
    try:
        make_folder(folder, private=True)
        with redirect_stderr(
            io.StringIO()
        ):  # notes for a terminal, which would pass for errors in a log
            header = make_verified(identity, draft)
        manifest = _store(place, timeline, draft, header, settings.recipients)
    finally:
        delete_draft(identity.folder, master)
    repository.write_manifest(timeline, manifest)
    expire(repository, timeline, settings.keep)


def _store(
    place: Place, timeline: int, draft: Path, header: Header, recipients: tuple[str, ...]
) -> Manifest:
    with ExitStack() as files:
        stored: BinaryIO = files.enter_context(draft.open("rb"))
        if recipients:
            plain, stored = stored, files.enter_context(TemporaryFile(dir=draft.parent))
            Recipients(recipients).encrypt_file(plain, careful_writer(stored, draft.parent))
            stored.seek(0)
        # typing's BinaryIO lacks the readinto that both of these files have.
        checksum = hashlib.file_digest(stored, "sha256").hexdigest()  # type: ignore[arg-type]
        block = BlockId(header.number, layout.short_hash(header.hash))
        manifest = Manifest(
            block, header.timestamp, int(time.time()), stored.tell(), checksum, recipients
        )
        stored.seek(0)
        folder = layout.full_folder(timeline)
        place.upload(f"{folder}/{manifest.file_name}", stored)
    returned = hashlib.sha256()
    for piece in place.download(f"{folder}/{manifest.file_name}"):
        returned.update(piece)
    if returned.hexdigest() != checksum:
        place.delete(folder, [manifest.file_name])
        raise Unavailable(f"{place} has returned other bytes than were written")
    return manifest


def main(config: str, settings: str, master: str, timeline: str) -> None:
    """Run the process."""
    os.nice(NICENESS)
    try:
        with started(config, settings) as (identity, backup):
            make_full_backup(identity, backup, master, int(timeline))
    except (QuarkparsecError, OSError) as error:
        with suppress(BrokenPipeError):  # the writer has ended with its master
            os.write(sys.stdout.fileno(), reason_of(error).encode())
        sys.exit(exit_status.FAILED)


if __name__ == "__main__":
    main(*sys.argv[1:])

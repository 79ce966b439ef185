"""The storage interface of a backup repository: a folder or an S3 bucket."""

import os
from pathlib import Path
from typing import BinaryIO, Protocol

from cluster.backups.bucket import Bucket
from cluster.backups.folder import Folder
from quarkparsec.errors import InvalidInput
from quarkparsec.maintenance.backups.layout import TIMELINES_FOLDER
from quarkparsec.maintenance.backups.repository import Files, Repository
from quarkparsec.maintenance.backups.settings import parse_bucket_url


class Place(Files, Protocol):
    """A repository's files, with an upload for those that are too large for memory."""

    def upload(self, path: str, file: BinaryIO) -> None:
        """Store the rest of the open `file` under `path`, like `write`."""


def open_place(text: str, data_dir: Path = Path()) -> Place:
    """Return the folder or bucket that `text` names, without accessing it. Raises InvalidInput."""
    url = parse_bucket_url(text)
    return Folder(data_dir / text, data_dir) if url is None else Bucket(url)


def check_is_outside_encrypted_places(path: Path) -> None:
    """Raise InvalidInput if `path`, which is to get the chain unencrypted, is in the folder of an encrypted
    backup."""
    real = Path(os.path.realpath(path))
    for folder in (real, *real.parents):
        if (
            os.path.isdir(folder / TIMELINES_FOLDER)
            and Repository(Folder(folder, folder)).is_encrypted()
        ):
            raise InvalidInput(
                f"{folder} has a continuous backup that is encrypted, and {path} wouldn't be; choose another place"
            )

"""The storage interface of a backup repository: a folder or an S3 bucket."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO, Protocol

from cluster.backups.bucket import Bucket
from cluster.backups.folder import Folder
from quarkparsec.maintenance.backups.repository import Files
from quarkparsec.maintenance.backups.settings import parse_bucket_url


class Place(Files, Protocol):
    """A repository's files, with streaming for those that are too large for memory."""

    def upload(self, path: str, file: BinaryIO) -> None:
        """Store the rest of the open `file` under `path`, like `write`."""

    def download(self, path: str) -> Iterator[bytes]:
        """Yield the contents of `path` in pieces. Raises Corrupt if the file is missing."""


def open_place(text: str, data_dir: Path = Path()) -> Place:
    """Return the folder or bucket that `text` names, without accessing it. Raises InvalidInput."""
    url = parse_bucket_url(text)
    return Folder(data_dir / text, data_dir) if url is None else Bucket(url)

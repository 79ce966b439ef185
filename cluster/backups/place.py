"""The place of a repository: a folder or a bucket."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO, Protocol

from cluster.backups.bucket import Bucket
from cluster.backups.folder import Folder
from quarkparsec.maintenance.backups.repository import Files
from quarkparsec.maintenance.backups.settings import parse_bucket_url


class Place(Files, Protocol):
    """The files of a repository, with those that are too large for the memory."""

    def upload(self, path: str, file: BinaryIO) -> None:
        """Like `write`, with the rest of an open file."""

    def download(self, path: str) -> Iterator[bytes]:
        """A file in pieces. Raises Corrupt if there is none."""


def open_place(text: str, data_dir: Path = Path()) -> Place:
    """The place that an operator has named. Nothing is asked there yet. Raises InvalidInput."""
    url = parse_bucket_url(text)
    return Folder(data_dir / text, data_dir) if url is None else Bucket(url)

"""A repository in a folder, usually on another disk or another machine."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import BinaryIO, Final

from cluster.disk import bounded
from cluster.disk.durable import make_folder, sync_folder, write_file
from cluster.disk.workspace import check_backup_reserve
from cluster.limits import COPIED_ROWS_BYTES
from cluster.runtime.exit_status import explain
from quarkparsec.errors import Corrupt, Rejected, Unavailable


class Folder:
    """Implements `Place`. It never creates the folder itself, which may be missing because its disk isn't mounted."""

    def __init__(self, root: Path, data_dir: Path) -> None:
        self._root: Final = root
        self._data_dir: Final = data_dir

    def __str__(self) -> str:
        return str(self._root)

    def read(self, path: str, bytes_max: int) -> bytes | None:
        kind = bounded.FileKind("a file of a backup", bytes_max)
        with self._translating_errors(), suppress(FileNotFoundError):
            try:
                return bounded.read_file(self._root / path, kind)
            except bounded.UnfitFile as error:
                raise Corrupt(str(error)) from error
        return None

    def write(self, path: str, contents: bytes) -> None:
        with self._translating_errors():
            self._write(path, [contents], replace=True)

    def create(self, path: str, contents: bytes) -> None:
        with self._translating_errors(), suppress(FileExistsError):
            self._write(path, [contents], replace=False)

    def list(self, folder: str) -> Mapping[str, int]:
        sizes = {}
        with (
            self._translating_errors(),
            suppress(FileNotFoundError),
            os.scandir(self._root / folder) as entries,
        ):
            for entry in entries:
                with suppress(FileNotFoundError):  # a draft, or an expired file
                    sizes[entry.name] = entry.stat().st_size if entry.is_file() else 0
        return sizes

    def delete(self, folder: str, names: Sequence[str]) -> None:
        if not names:
            return
        with self._translating_errors():
            for name in names:
                (self._root / folder / name).unlink(missing_ok=True)
            sync_folder(self._root / folder)
        with suppress(OSError):  # unless it is empty
            (self._root / folder).rmdir()

    def upload(self, path: str, file: BinaryIO) -> None:
        with self._translating_errors():
            self._write(path, iter(partial(file.read, COPIED_ROWS_BYTES), b""), replace=True)

    def download(self, path: str) -> Iterator[bytes]:
        with self._translating_errors():
            if not (self._root / path).is_file():
                raise Corrupt(f"{self._root / path} is missing")
            with (self._root / path).open("rb") as file:
                yield from iter(partial(file.read, COPIED_ROWS_BYTES), b"")

    def _write(self, path: str, pieces: Iterable[bytes], *, replace: bool) -> None:
        make_folder((self._root / path).parent)
        write_file(
            self._root / path, self._with_space_checks(pieces), private=True, replace=replace
        )

    def _with_space_checks(self, pieces: Iterable[bytes]) -> Iterator[bytes]:
        """Yield `pieces`. Raises DiskFull before they would fill a disk that the data directory is on."""
        shares_disk = self._root.stat().st_dev == self._data_dir.stat().st_dev
        for piece in pieces:
            if shares_disk:
                check_backup_reserve(self._root)
            yield piece

    @contextmanager
    def _translating_errors(self) -> Iterator[None]:
        """Raise Rejected if the folder is missing, and translate an OSError into Unavailable."""
        try:
            if not self._root.is_dir():
                raise Rejected(f"there is no folder {self._root}; create it, or mount its disk")
            yield
        except OSError as error:
            raise Unavailable(explain(error, self._root)) from error

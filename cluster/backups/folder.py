"""A repository in a folder, usually on another disk or another machine."""

import errno
import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import BinaryIO, Final

from cluster.disk import bounded
from cluster.disk.durable import FolderSyncUnsupported, make_folder, sync_folder, write_file
from cluster.disk.workspace import check_backup_reserve, has_backup_reserve
from cluster.limits import COPIED_ROWS_BYTES
from cluster.runtime.exit_status import explain
from quarkparsec.errors import Corrupt, Rejected, Unavailable
from quarkparsec.maintenance.backups.layout import TIMELINES_FOLDER
from quarkparsec.maintenance.backups.repository import PlaceFull


class FolderMissing(Rejected):
    """The folder of a repository doesn't exist. Its disk may not be mounted."""


class Folder:
    """Implements `Place`. It never creates the folder itself, which may be missing because its disk isn't mounted."""

    can_be_unmounted: Final = True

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
            self._check_is_begun(path)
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
            with suppress(FolderSyncUnsupported):
                sync_folder(self._root / folder)
        with suppress(OSError):  # unless it is empty
            (self._root / folder).rmdir()

    def upload(self, path: str, file: BinaryIO) -> None:
        with self._translating_errors():
            self._check_is_begun(path)
            self._write(path, iter(partial(file.read, COPIED_ROWS_BYTES), b""), replace=True)

    def download(self, path: str, start: int = 0) -> Iterator[bytes]:
        with self._translating_errors():
            if not (self._root / path).is_file():
                raise Corrupt(f"{self._root / path} is missing")
            with (self._root / path).open("rb") as file:
                file.seek(start)
                yield from iter(partial(file.read, COPIED_ROWS_BYTES), b"")

    def _check_is_begun(self, path: str) -> None:
        """Raise Unavailable if `path` belongs to a timeline, but the folder has none, as after an unmount.

        A file on the bare mount point would pass for the rest of this backup.
        """
        timelines = self._root / TIMELINES_FOLDER
        if (self._root / path).is_relative_to(timelines) and not timelines.is_dir():
            raise Unavailable(f"{timelines} has gone; mount its disk")

    def _write(self, path: str, pieces: Iterable[bytes], *, replace: bool) -> None:
        """Write the file `path`, and make its folders. Some network shares can sync files, but not folders."""
        for folder in reversed(Path(path).parents[:-1]):
            with suppress(FolderSyncUnsupported):
                make_folder(self._root / folder)
        with suppress(FolderSyncUnsupported):
            pieces = self._with_space_checks(pieces)
            write_file(self._root / path, pieces, private=True, replace=replace)

    def _with_space_checks(self, pieces: Iterable[bytes]) -> Iterator[bytes]:
        """Yield `pieces`. Raises DiskFull before they would take the room that the data directory needs.

        Subvolumes and datasets share their room without sharing a device number. So only the free space shows that
        two folders share a disk: it runs out in both.
        """
        for piece in pieces:
            if not has_backup_reserve(self._data_dir):
                check_backup_reserve(self._root)
            yield piece

    @contextmanager
    def _translating_errors(self) -> Iterator[None]:
        """Raise FolderMissing if there is no folder, and translate an OSError into Unavailable."""
        try:
            if not self._root.is_dir():
                # An empty folder in place of a used one would let a lost chain begin anew.
                raise FolderMissing(
                    f"there is no folder {self._root}; mount its disk. "
                    "Create the folder only if this chain has never had a backup there"
                )
            yield
        except OSError as error:
            kind = PlaceFull if error.errno in (errno.ENOSPC, errno.EDQUOT) else Unavailable
            raise kind(explain(error, self._root)) from error

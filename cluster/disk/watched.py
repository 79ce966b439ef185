"""Hot reload: the contents of files that an operator may replace while the node runs."""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final, Generic, TypeVar

from quarkparsec.errors import InvalidInput

log = logging.getLogger("files")

Contents = TypeVar("Contents")


def version_of(paths: Sequence[Path]) -> list[object]:
    """A value that changes whenever one of the files is written, replaced, deleted or given other rights."""
    found: list[object] = []
    for path in paths:
        try:
            status = path.stat()
        except OSError:
            found.append(None)
        else:
            found.append((status.st_ino, status.st_mtime_ns, status.st_ctime_ns, status.st_size))
    return found


class Watched(Generic[Contents]):
    """What some files say. After a mistake in them, their last valid contents stay in force, with one warning."""

    def __init__(self, paths: Sequence[Path], read: Callable[[], Contents]) -> None:
        """`read` returns the contents. If it raises InvalidInput now, so does this."""
        self._paths: Final = paths
        self._read: Final = read
        self._version = version_of(paths)
        self._contents = read()

    def __call__(self) -> Contents:
        """The present contents. It is the same object for as long as the files are unchanged."""
        if (version := version_of(self._paths)) != self._version:
            try:
                self._contents = self._read()
            except InvalidInput as mistake:
                log.warning("%s; this process keeps what it has read before", mistake)
            self._version = version
        return self._contents

"""Rollback: takes back what a command has written, if the command fails or is interrupted.

Commands check what they can before they write. This is for the rest: a full disk, or a refusal that comes late. It
touches only the paths that it was told of, because other processes may write beside them.
"""

from __future__ import annotations

import contextlib
import os
import shutil
from collections.abc import Callable
from pathlib import Path
from types import TracebackType
from typing import Final, Self

from cluster.disk import bounded
from cluster.disk.durable import delete_file, is_private, write_file

_WATCHED: Final = bounded.FileKind("a file of a data directory", bounded.GENESIS_TEXT.bytes_max)
"""The genesis file is the largest that a start may replace."""


class Rollback:
    """The steps back, as a context. If an exception leaves it, they are taken, the last one first."""

    def __init__(self) -> None:
        self._steps: Final[list[Callable[[], object]]] = []

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        while error is not None and self._steps:
            with contextlib.suppress(OSError):  # the first error is the one to tell
                self._steps.pop()()

    def commit(self) -> None:
        """Keep what has been written so far."""
        self._steps.clear()

    def on_failure(self, step: Callable[[], object]) -> None:
        """Add a step back."""
        self._steps.append(step)

    def watch(self, *paths: Path) -> None:
        """Note paths before they are written. A file gets its contents back, and a new path is deleted."""
        for path in paths:
            if path.is_file():
                self._watch_file(path)
            elif not os.path.lexists(path):
                self.created(path)

    def created(self, path: Path) -> None:
        """A file or a folder is new, and is deleted with its contents."""
        self.on_failure(lambda: shutil.rmtree(path) if path.is_dir() else delete_file(path))

    def watch_folders(self, folder: Path) -> None:
        """A folder is about to be created, with its parents. Each new one is deleted if it is empty again."""
        for path in reversed((folder, *folder.parents)):
            if not os.path.lexists(path):
                self.on_failure(path.rmdir)

    def _watch_file(self, path: Path) -> None:
        contents, private = bounded.read_file(path, _WATCHED), is_private(path)

        def restore() -> None:
            if not path.is_file() or bounded.read_file(path, _WATCHED) != contents:
                write_file(path, contents, private=private)

        self.on_failure(restore)

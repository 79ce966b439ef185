"""Rollback: undoes what a command has written, if the command fails or is interrupted.

Commands check what they can before they write. This is for the rest: a full disk, or a refusal that comes late. It
touches only the paths that it was told of, because other processes may write beside them.
"""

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
    """An undo log, as a context manager. If an exception leaves the context, the steps run in reverse order."""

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
            with contextlib.suppress(OSError):  # the first error is the one to report
                self._steps.pop()()

    def commit(self) -> None:
        """Keep what has been written so far."""
        self._steps.clear()

    def on_failure(self, step: Callable[[], object]) -> None:
        """Add an undo `step`."""
        self._steps.append(step)

    def watch(self, *paths: Path) -> None:
        """Record `paths` before they are written. A rollback restores existing files, and deletes new paths."""
        for path in paths:
            if path.is_file():
                self._watch_file(path)
            elif not os.path.lexists(path):
                self.created(path)

    def created(self, path: Path) -> None:
        """Record that `path` is new, so that a rollback deletes it with its contents."""
        self.on_failure(lambda: shutil.rmtree(path) if path.is_dir() else delete_file(path))

    def watch_folders(self, folder: Path) -> None:
        """Record that `folder` and its parents are about to be created. A rollback deletes the new ones if they are
        empty."""
        for path in reversed((folder, *folder.parents)):
            if not os.path.lexists(path):
                self.on_failure(path.rmdir)

    def _watch_file(self, path: Path) -> None:
        contents, private = bounded.read_file(path, _WATCHED), is_private(path)

        def restore() -> None:
            if not path.is_file() or bounded.read_file(path, _WATCHED) != contents:
                write_file(path, contents, private=private)

        self.on_failure(restore)

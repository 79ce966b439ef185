"""Makes files survive a power cut, and keeps damaged ones for whoever wants to look at them."""

from __future__ import annotations

import os
import shutil
from pathlib import Path


def write_file(path: Path, contents: bytes, *, private: bool = False) -> None:
    """Create or replace a file atomically and durably: after a crash, it has the old contents or the new ones.

    Only its owner can read a `private` file. Several processes may write the same file at once. Raises OSError.
    """
    draft = path.with_name(f"{path.name}.{os.getpid()}.new")
    draft.unlink(missing_ok=True)
    try:
        descriptor = os.open(
            draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600 if private else 0o666
        )
        with open(descriptor, "wb") as file:
            file.write(contents)
            file.flush()
            os.fsync(descriptor)
        rename(draft, path)
    finally:
        draft.unlink(missing_ok=True)


def make_folder(path: Path) -> None:
    """Create a folder and its parents durably, unless they exist. Raises OSError."""
    if not path.is_dir():
        make_folder(path.parent)
        path.mkdir(exist_ok=True)
        sync_folder(path.parent)


def rename(path: Path, target: Path) -> None:
    """Rename a file or folder durably. It replaces a file at `target`. Raises OSError."""
    path.replace(target)
    for folder in {target.parent, path.parent}:
        sync_folder(folder)


def sync_file(path: Path) -> None:
    """Make the contents of a file durable."""
    _sync(path, os.O_RDONLY)


def sync_folder(path: Path) -> None:
    """Make the list of files in a folder durable."""
    _sync(path, os.O_RDONLY | os.O_DIRECTORY)


def sync_tree(folder: Path) -> None:
    """Make a folder durable, with everything in it."""
    for path in folder.rglob("*"):
        _sync(path, os.O_RDONLY)
    sync_folder(folder)


def put_aside(folder: Path) -> None:
    """Rename a damaged folder. It replaces the one that was put aside before."""
    aside = folder.with_name(f"{folder.name}.damaged")
    shutil.rmtree(aside, ignore_errors=True)
    rename(folder, aside)


def _sync(path: Path, flags: int) -> None:
    descriptor = os.open(path, flags)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)

"""Creates and renames files and folders so that they survive a power cut. Nothing else in the node does so.

The exceptions are LevelDB, and files that no start depends on: see `SCRATCH_WRITERS` in tests/tidy/rules.py.
"""

import errno
import os
import shutil
from collections.abc import Iterable
from pathlib import Path


class FolderSyncUnsupported(OSError):
    """A file system can't sync a folder at all, as some network shares can't. All before that sync has been done."""


def write_file(
    path: Path, contents: bytes | Iterable[bytes], *, private: bool = False, replace: bool = True
) -> None:
    """Create or replace a file atomically and durably: after a crash, it has the old contents or the new ones.

    Only its owner can read a `private` file. Several processes may write the same file at once. Raises OSError, in
    particular FileExistsError if there is a file and `replace` is false.
    """
    draft = path.with_name(f"{path.name}.{os.getpid()}.new")
    try:
        draft.unlink(missing_ok=True)
        descriptor = os.open(
            draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600 if private else 0o666
        )
        try:
            with open(descriptor, "wb") as file:
                file.writelines([contents] if isinstance(contents, bytes) else contents)
                file.flush()
                os.fsync(descriptor)
            rename(draft, path, replace=replace)
        finally:
            draft.unlink(missing_ok=True)
    except OSError as error:
        if error.filename == str(draft):  # users don't know that name
            raise OSError(error.errno, error.strerror, str(path)) from error
        raise


def is_private(path: Path) -> bool:
    """Return whether only its owner has permissions on `path`."""
    return not path.stat().st_mode & 0o077


def append_file(path: Path, pieces: Iterable[bytes]) -> None:
    """Add to the end of an existing file durably. A crash may leave a part of the addition. Raises OSError."""
    with open(os.open(path, os.O_WRONLY | os.O_APPEND), "wb") as file:
        file.writelines(pieces)
        file.flush()
        os.fsync(file.fileno())


def delete_file(path: Path) -> None:
    """Delete a file durably, if it exists. Raises OSError."""
    if os.path.lexists(path):
        path.unlink()
        sync_folder(path.parent)


def copy_file(original: Path, copy: Path, *, share: bool = False) -> None:
    """Copy a file into a draft folder. Its contents are durable then, and its name once the folder is synced.

    With `share`, the copy is a hard link where that is possible, so the original must be durable and never change.
    Raises OSError.
    """
    if not (share and _try_link(original, copy)):
        shutil.copyfile(original, copy)
        sync_file(copy)


def make_folder(path: Path, *, private: bool = False) -> None:
    """Create a folder and its parents durably, unless they exist. Only its owner can read a `private` one.

    Raises OSError.
    """
    if not path.is_dir():
        if not path.parent.exists():
            make_folder(path.parent)
        path.mkdir(0o700 if private else 0o777, exist_ok=True)
        sync_folder(path.parent)


def rename(path: Path, target: Path, *, replace: bool = True) -> None:
    """Rename a file or folder durably. Raises OSError.

    It replaces a file at `target`. If `replace` is false, it raises FileExistsError instead.
    """
    # Unlike renaming, linking can't replace a file that appears just now.
    if not replace and _try_link(path, target):
        path.unlink()
    elif not replace and os.path.lexists(target):
        raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST), str(target))
    else:
        path.replace(target)
    for folder in dict.fromkeys((target.parent, path.parent)):
        sync_folder(folder)


def sync_file(path: Path) -> None:
    """Make the contents of a file durable."""
    _sync(path, os.O_RDONLY)


def sync_folder(path: Path) -> None:
    """Make the list of files in a folder durable. Raises OSError, in particular FolderSyncUnsupported."""
    try:
        _sync(path, os.O_RDONLY | os.O_DIRECTORY)
    except OSError as error:
        if error.errno in (errno.EINVAL, errno.ENOTSUP, errno.ENOTTY):
            raise FolderSyncUnsupported(error.errno, error.strerror, str(path)) from error
        raise


def sync_tree(folder: Path) -> None:
    """Make a folder durable, with everything in it."""
    for path in folder.rglob("*"):
        _sync(path, os.O_RDONLY)
    sync_folder(folder)


def put_aside(folder: Path) -> None:
    """Rename a damaged `folder` to `NAME.damaged`, replacing an earlier folder of that name."""
    aside = folder.with_name(f"{folder.name}.damaged")
    shutil.rmtree(aside, ignore_errors=True)
    rename(folder, aside)


def _try_link(original: Path, link: Path) -> bool:
    try:
        os.link(original, link)
    except OSError:  # perhaps another file system, or one without links
        return False
    return True


def _sync(path: Path, flags: int) -> None:
    descriptor = os.open(path, flags)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)

"""Disks that can fail: each is an ext4 file system in an image file, which the run makes and deletes itself."""

import errno
import fcntl
import os
import shutil
import struct
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final

from quarkparsec.errors import Unavailable

SIZE_BYTES: Final = 4 * 2**30
"""The image is sparse, so it takes only the space that has been written."""

_BLOCK_BYTES: Final = 4_096
_GET_FLAGS, _SET_FLAGS, _IMMUTABLE = 0x80086601, 0x40086602, 0x10
"""FS_IOC_GETFLAGS, FS_IOC_SETFLAGS and FS_IMMUTABLE_FL of <linux/fs.h>."""
_FREEZE_UNTIL_EOF: Final = (
    'fsfreeze --freeze "$1" || exit; trap "" PIPE; echo frozen; read _; fsfreeze --unfreeze "$1"'
)


class Disk:
    """A file system that `mounted_disk` has mounted at `path`. Each fault lasts for the time of a `with` block."""

    def __init__(self, path: Path) -> None:
        self.path: Final = path

    @contextmanager
    def full(self) -> Iterator[None]:
        """Take all free space with one file."""
        self._check_mounted()
        filler = self.path / "filler"
        try:
            with filler.open("wb") as file:
                _grow_until_full(file.fileno())
            yield
        finally:
            filler.unlink(missing_ok=True)

    @contextmanager
    def read_only(self) -> Iterator[None]:
        """Refuse every write, also to open files.

        All files and folders become immutable, because Linux can't remount a file system with open files read-only.
        """
        self._check_mounted()
        try:
            _set_immutable(self.path, is_immutable=True)
            yield
        finally:
            _set_immutable(self.path, is_immutable=False)

    @contextmanager
    def hanging(self) -> Iterator[None]:
        """Freeze the file system: every write blocks, and completes afterwards.

        A shell in a session of its own thaws it when its input closes, so also if this process is killed.
        """
        self._check_mounted()
        command = "sh", "-c", _FREEZE_UNTIL_EOF, "sh", self.path
        with subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True
        ) as shell:
            if not (shell.stdout and shell.stdout.readline()):
                raise Unavailable(f"can't freeze the file system at {self.path}")
            yield

    def _check_mounted(self) -> None:
        """Raise Unavailable unless the image is mounted. A fault would otherwise hit the machine's own disk."""
        if not self.path.is_mount():
            raise Unavailable(f"the disk image at {self.path} isn't mounted")


@contextmanager
def mounted_disk(path: Path, *, keep_files: bool = False) -> Iterator[Disk]:
    """Mount an empty disk at the new folder `path`. Raises Unavailable if this machine doesn't allow that.

    In the end, the disk is unmounted and deleted. With `keep_files`, `path` is then a plain folder with its files.
    """
    image, copy = Path(f"{path}.image"), Path(f"{path}.copy")
    with ExitStack() as cleanup:
        cleanup.callback(lambda: copy.exists() and keep_files and copy.rename(path))
        path.mkdir(parents=True)
        # Deleting the folder also detaches the copies of the mount that `ip netns exec` makes.
        cleanup.callback(path.rmdir)
        with image.open("xb") as file:
            cleanup.callback(image.unlink)
            file.truncate(SIZE_BYTES)
        _run("mkfs.ext4", "-q", "-F", "-m", "0", "-b", str(_BLOCK_BYTES), image)
        _run("mount", "-o", "loop,noatime", image, path)
        cleanup.callback(_run, "umount", "--lazy", path)
        if keep_files:
            cleanup.callback(shutil.copytree, path, copy, symlinks=True, copy_function=_copy_file)
        yield Disk(path)


def _copy_file(source: str, target: str) -> None:
    if Path(source).is_file():  # not a socket
        shutil.copy2(source, target)


def _grow_until_full(descriptor: int) -> None:
    """Allocate ever smaller pieces to a file, until not even one block fits."""
    piece_bytes = SIZE_BYTES
    while piece_bytes >= _BLOCK_BYTES:
        try:
            os.posix_fallocate(descriptor, os.fstat(descriptor).st_size, piece_bytes)
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise
            piece_bytes //= 2


def _set_immutable(path: Path, *, is_immutable: bool) -> None:
    """Do what `chattr -R` does. A folder comes before its entries, so that none is added or deleted meanwhile."""
    if path.is_symlink() or not (path.is_dir() or path.is_file()):
        return
    descriptor = os.open(path, os.O_RDONLY)
    try:
        (flags,) = struct.unpack("i", fcntl.ioctl(descriptor, _GET_FLAGS, bytes(4)))
        flags = flags | _IMMUTABLE if is_immutable else flags & ~_IMMUTABLE
        # A folder is released last, for the same reason.
        if not is_immutable:
            _set_entries_immutable(path, is_immutable=False)
        fcntl.ioctl(descriptor, _SET_FLAGS, struct.pack("i", flags))
        if is_immutable:
            _set_entries_immutable(path, is_immutable=True)
    finally:
        os.close(descriptor)


def _set_entries_immutable(path: Path, *, is_immutable: bool) -> None:
    for entry in path.iterdir() if path.is_dir() else ():
        _set_immutable(entry, is_immutable=is_immutable)


def _run(*command: str | Path) -> None:
    try:
        subprocess.run(command, check=True, capture_output=True, text=True)
    except FileNotFoundError as error:
        raise Unavailable(f"disk images need {command[0]}, which isn't installed") from error
    except subprocess.CalledProcessError as error:
        raise Unavailable(
            f"{command[0]} failed on a disk image: {error.stderr.strip()}"
        ) from error

"""A real ext4 file system in a file, whose power can be cut.

A power cut loses what wasn't synced, unlike kill -9. Here, the file system stops as it does when the power is cut: it
writes nothing any more, not even its journal. A sync that is under way may still seem to succeed, so a test may only
count on what was acknowledged before the cut began.
"""

import fcntl
import os
import shutil
import struct
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from tests.needs import ROOT_USER
from tests.patience import wait_for

SHUTDOWN: Final = 0x8004587D
"""EXT4_IOC_SHUTDOWN"""
WITHOUT_JOURNAL: Final = struct.pack("I", 2)


class DiskImage:
    """A file system that is mounted at `path`."""

    def __init__(self, folder: Path) -> None:
        self.path: Final = folder / "disk"
        self.image: Final = folder / "image"

    def mount(self) -> None:
        run("mount", "-o", "loop", str(self.image), str(self.path))

    def cut_power(self) -> None:
        """Lose everything that wasn't synced."""
        descriptor = os.open(self.path, os.O_RDONLY)
        try:
            fcntl.ioctl(descriptor, SHUTDOWN, WITHOUT_JOURNAL)
        finally:
            os.close(descriptor)

    @contextmanager
    def frozen(self) -> Iterator[None]:
        """Let every write hang, and land afterwards, as on a network volume that was away."""
        run("fsfreeze", "--freeze", str(self.path))
        try:
            yield
        finally:
            run("fsfreeze", "--unfreeze", str(self.path))

    def restore_power(self) -> None:
        """Mount the file system again, as soon as no process uses it any more."""
        wait_for(lambda: try_unmount(self.path), f"{self.path} stays in use")
        unmount_in_other_namespaces(self.path)
        # Any other mount keeps the dead file system, and mounting would reuse it.
        wait_for(self._is_detached, f"{self.image} stays attached")
        self.mount()

    def _is_detached(self) -> bool:
        command = ["losetup", "--associated", str(self.image)]
        return not subprocess.run(command, check=True, capture_output=True).stdout

    def commit_journal(self) -> None:
        """Make all names durable, but no contents, as ext4 does every five seconds."""
        with (self.path / "commit").open("ab", buffering=0) as file:
            file.write(b".")
            os.fsync(file.fileno())


@contextmanager
def mounted_image(folder: Path, size_bytes: int) -> Iterator[DiskImage]:
    """An empty file system in `folder`. Skips the test where none can be mounted."""
    disk = DiskImage(folder)
    disk.path.mkdir()
    with disk.image.open("wb") as image:
        image.truncate(size_bytes)
    try:
        run("mkfs.ext4", "-q", "-F", "-b", "4096", str(disk.image))
        disk.mount()
    except OSError, subprocess.CalledProcessError:
        ROOT_USER.skip()
    try:
        yield disk
    finally:
        try_unmount(disk.path, "--lazy")
        disk.image.unlink()


def try_unmount(path: Path, *flags: str) -> bool:
    """Unmount a folder. Returns whether that was possible."""
    done = subprocess.run(["umount", *flags, str(path)], check=False, capture_output=True)
    return done.returncode == 0


def unmount_in_other_namespaces(path: Path) -> None:
    """Other tests' `ip netns exec` has copied all mounts. Linux detaches those whose folder is deleted."""
    shutil.rmtree(path)
    path.mkdir()


def run(*command: str) -> None:
    subprocess.run(command, check=True, capture_output=True)

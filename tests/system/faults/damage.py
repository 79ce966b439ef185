"""Damages a database's files, and fills its disk."""

import contextlib
import os
import shutil
import subprocess
from collections.abc import Iterable, Iterator
from pathlib import Path

from cluster.disk.faults import DISK_RESERVE_BYTES
from tests.needs import ROOT_USER


def flip(table: Path, places: Iterable[int]) -> None:
    """Damage bytes of a file in place."""
    with table.open("r+b") as file:
        for place in places:
            file.seek(place)
            (byte,) = file.read(1)
            file.seek(place)
            file.write(bytes([byte ^ 0xFF]))


def ruin(table: Path) -> None:
    """Damage a whole table that is in use, except for the length of its index.

    LevelDB checks the index only when it opens the table, and would crash. The slave would then start again.
    """
    size = table.stat().st_size
    index_length = range(size - 57, size - 53)
    flip(table, [place for place in range(0, size, 50) if place not in index_length])


def fill(disk: Path, left_bytes: int) -> Path:
    """Fill the disk with a file until only this much room is left. Returns the file."""
    filler = disk / "filler"
    filler.touch()
    with filler.open("r+b") as file:
        # The cluster writes meanwhile, so a piece may not fit any more.
        while (free_bytes := shutil.disk_usage(disk).free) > left_bytes:
            piece_bytes = min(free_bytes - left_bytes, 2**20)
            with contextlib.suppress(OSError):
                os.posix_fallocate(file.fileno(), filler.stat().st_size, piece_bytes)
    return filler


@contextlib.contextmanager
def small_disk(folder: Path) -> Iterator[None]:
    """Mount a small, empty disk on a folder. Skips the test if this user may not."""
    size = DISK_RESERVE_BYTES + 256 * 2**20
    mount = ["mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", str(folder)]
    if os.geteuid() != 0 or subprocess.run(mount, check=False, capture_output=True).returncode:
        ROOT_USER.skip()
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", str(folder)], check=True)

"""Damages a database's files, and fills its disk."""

from __future__ import annotations

import contextlib
import os
import shutil
from collections.abc import Iterable
from pathlib import Path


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

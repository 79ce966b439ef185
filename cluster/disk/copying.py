"""Copies of a cluster's databases, whether the cluster runs or not.

LevelDB does not open a database twice, and it writes to a database when it opens it. So the audit opens copies, and
never writes to the originals. The copy of a database in use holds what a crash at that moment would have left. It is
made in two steps:

1. *Hold* the files. Tables become hard links: LevelDB never changes a finished table, it only deletes it. The log and
   the other files are copied. This takes milliseconds. The log comes before the manifest, which says which logs are
   still needed. If a compaction replaces files meanwhile, the step is repeated.
2. *Copy* the files that are held. The links themselves must never be opened as a database: LevelDB would give its new
   tables the same numbers as the original's newest tables, and truncate those.

The root chain is copied first. So the copy of each shard is at the head of that chain, or later. Later does no harm,
because a shard keeps its recent history.
"""

from __future__ import annotations

import fcntl
import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from quarkparsec.errors import InvalidInput, Unavailable

LOCK: Final = "LOCK"
CURRENT: Final = "CURRENT"
TABLES: Final = (".ldb", ".sst")
HELD_SUFFIX: Final = "-held"
HOLD_TRIES_MAX: Final = 100
"""A busy database replaces files many times a second; holding them takes milliseconds."""


def is_database(path: Path) -> bool:
    """Whether a folder is a database. One that was just split off has no lock file before it is first opened."""
    return (path / LOCK).exists() or (path / CURRENT).exists()


@contextmanager
def still(database: Path) -> Iterator[bool]:
    """Lock a database, so that no process opens it. Yields whether it is locked: not if a process has it open."""
    if not is_database(database):
        raise InvalidInput(f"{database} is not a database")
    if not (database / LOCK).exists():
        yield True
        return
    with (database / LOCK).open("r+b") as lock:
        try:
            fcntl.lockf(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            yield False
        else:
            yield True


def copy_database(database: Path, copy: Path) -> None:
    """Copy a database to a new path. Raises InvalidInput, or Unavailable if it changes too fast."""
    held = copy.with_name(copy.name + HELD_SUFFIX)
    for _ in range(HOLD_TRIES_MAX):
        if not is_database(database):
            raise InvalidInput(f"{database} is not a database")
        if _hold(database, held):
            shutil.copytree(held, copy)
            shutil.rmtree(held)
            return
        shutil.rmtree(held)
    raise Unavailable(f"{database} changes faster than it can be copied")


def _hold(database: Path, held: Path) -> bool:
    """Hold the current files. Returns whether they all belong to the same moment."""
    held.mkdir(parents=True)
    try:
        names = _names(database)
        for name in sorted(names, key=_order):
            _hold_file(database / name, held / name)
        return _names(database) == names
    except FileNotFoundError:
        return False  # LevelDB has just deleted it


def _names(database: Path) -> set[str]:
    """The files of a database."""
    logs_of_leveldb = {LOCK, "LOG", "LOG.old"}
    return {path.name for path in database.iterdir() if path.is_file()} - logs_of_leveldb


def _order(name: str) -> int:
    """Logs first, tables last."""
    if name.endswith(".log"):
        return 0
    return 2 if name.endswith(TABLES) else 1


def _hold_file(original: Path, held: Path) -> None:
    if original.name.endswith(TABLES):
        try:
            os.link(original, held)
        except FileNotFoundError:
            raise
        except OSError:
            pass  # another file system, or one without hard links
        else:
            return
    shutil.copyfile(original, held)

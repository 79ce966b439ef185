"""The interface between the leading master and the writer, its child process for the continuous backup.

The writer prints a line of JSON after each attempt. It stores the last blocks and ends when its standard input is
closed, and ends at once with its master.
"""

import shutil
import sys
from pathlib import Path
from typing import Final

import msgspec

from cluster import ROOT
from cluster.runtime.signals import tied_environment
from quarkparsec.wire.health import BackupStatus

ROUND_MS: Final = 3_000
"""How often the writer stores new blocks. A block that has to wait one round for its signature is still stored within
10 s."""

_PACKAGE: Final = "cluster.commands.backups.continuous"


class WriterReport(msgspec.Struct, frozen=True):
    """One line of the writer's output."""

    status: BackupStatus
    """The status without the lag, which the master computes even while the writer hangs. After a failure, only the
    error is set."""
    needed_from: int = 0
    """The first block that pruning should keep for the backup."""
    restore_fault: str = ""
    """In the last report, why a restore would fail although the blocks were stored."""


def command_of(module: str, *arguments: object) -> list[str]:
    """Return the command line that runs `module` of the continuous backup as a process."""
    return [sys.executable, "-P", "-m", f"{_PACKAGE}.{module}", *map(str, arguments)]


def child_environment() -> dict[str, str]:
    """Return the environment for a backup process, which makes it exit with its parent."""
    return {**tied_environment(), "PYTHONPATH": str(ROOT)}


def draft_folder(data_dir: Path, master: str) -> Path:
    """Return the folder in which the full backups of `master` are built and verified."""
    return data_dir / f"{master}.unfinished-backup"


def delete_draft(data_dir: Path, master: str) -> None:
    """Delete what a killed full backup has left."""
    shutil.rmtree(draft_folder(data_dir, master), ignore_errors=True)

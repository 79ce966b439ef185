"""What the processes of a continuous backup do first."""

from __future__ import annotations

import logging
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from cluster.bus.identity import Identity, load_identity
from cluster.configuration.cluster_file import Backup
from cluster.disk.workspace import interruptible
from cluster.runtime.exit_status import explain
from cluster.runtime.signals import end_with_parent
from quarkparsec.codec.json_text import read_typed_json

REASON_LETTERS_MAX: Final = 1_000
"""The reason of a failure, which goes to the master and to all gateways."""


@contextmanager
def started(config: str, settings: str) -> Iterator[tuple[Identity, Backup]]:
    """The cluster, and the backup's settings as the master had them at its start. SIGTERM ends the context quietly.

    Nothing is logged here: the master does that, and the libraries' own lines could have credentials.
    """
    logging.disable()
    _close_inherited_files()
    with suppress(KeyboardInterrupt), interruptible():
        end_with_parent()
        yield load_identity(Path(config)), read_typed_json(settings.encode(), Backup)


def _close_inherited_files() -> None:
    """The master's event loop passes on the files that LevelDB has open. Here they would outlive their deletion."""
    with suppress(OSError):
        for descriptor in map(int, os.listdir("/dev/fd")):
            with suppress(OSError):  # that of the listing itself
                if descriptor > sys.stderr.fileno() and os.get_inheritable(descriptor):
                    os.close(descriptor)


def reason_of(error: Exception) -> str:
    """An expected error in one line."""
    text = explain(error, None) if isinstance(error, OSError) else str(error)
    return " ".join(text.split())[:REASON_LETTERS_MAX]

"""The common start-up of the child processes of a continuous backup."""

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
"""The longest error text, which is sent to the master and to all gateways."""

PLACE_FULL_STATUS: Final = 28
"""The exit status of a full backup for which the place has no room: the number of ENOSPC."""


@contextmanager
def child_process(config: str, settings: str) -> Iterator[tuple[Identity, Backup]]:
    """Set up this child process, and yield the cluster's identity and the backup's settings.

    `config` is the path of cluster.json, and `settings` is JSON from the master's start. SIGTERM ends the context
    quietly.

    Nothing is logged here: the master does that, and the libraries' own lines could have credentials.
    """
    logging.disable()
    _close_inherited_files()
    with suppress(KeyboardInterrupt), interruptible():
        end_with_parent()
        yield load_identity(Path(config)), read_typed_json(settings.encode(), Backup)


def _close_inherited_files() -> None:
    """Close the LevelDB files inherited from the master, which would still use disk space after their deletion."""
    with suppress(OSError):
        for descriptor in map(int, os.listdir("/dev/fd")):
            with suppress(OSError):  # that of the listing itself
                if descriptor > sys.stderr.fileno() and os.get_inheritable(descriptor):
                    os.close(descriptor)


def format_error(error: Exception) -> str:
    """Format the expected `error` as one line of limited length."""
    return one_line(explain(error, None) if isinstance(error, OSError) else str(error))


def one_line(text: str) -> str:
    """Return `text` as one line of limited length."""
    return " ".join(text.split())[:REASON_LETTERS_MAX]

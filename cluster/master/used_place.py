"""The note that a cluster has written to the place of its continuous backup.

An empty place is then a disk that isn't mounted, and not a new backup. The bundle has the note, too, so it outlives
the data directory.
"""

from contextlib import suppress
from hashlib import sha256
from typing import Final

from cluster.bus.identity import Identity
from cluster.disk import bounded
from cluster.disk.durable import write_file
from quarkparsec.errors import InvalidInput
from quarkparsec.wire.health import ClusterHealth

USED_PLACE_FILE: Final = "backup-place.txt"


class UsedPlace:
    """The note in one data directory. A disk that fails only loses the note."""

    def __init__(self, identity: Identity) -> None:
        backup = identity.config.backup
        self.digest: Final = sha256(backup.to.encode()).hexdigest()[:16] if backup else ""
        """Stands for the configured place, whose name may be private; "" if there is none."""
        self._file: Final = identity.folder / USED_PLACE_FILE

    def is_reported_in(self, health: ClusterHealth) -> bool:
        """Return whether a master says in `health` that it has written to the configured place."""
        statuses = (process.upkeep.backup for process in health.processes)
        return bool(self.digest) and any(
            status and status.place == self.digest for status in statuses
        )

    def is_noted(self) -> bool:
        """Return whether the note exists, and is about the configured place."""
        with suppress(OSError, InvalidInput):
            return (
                bool(self.digest)
                and bounded.read_file(self._file, bounded.NOTE) == self.digest.encode()
            )
        return False

    def note(self) -> None:
        """Write the note, unless it is there."""
        if not self.is_noted():
            with suppress(OSError):
                write_file(self._file, self.digest.encode())

    def forget(self) -> None:
        """Delete the note, so that a later backup may begin anew in the same place."""
        with suppress(OSError):
            self._file.unlink(missing_ok=True)

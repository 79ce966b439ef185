"""Read-ahead for a restore: fetches the next block files while the present one is executed.

A day has up to 28,800 files. One after the other, at 50 ms for a request, they would take 24 minutes.
"""

import threading
from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import suppress
from itertools import islice
from typing import Final

from cluster.backups.patience import PatientPlace
from quarkparsec.errors import QuarkparsecError
from quarkparsec.maintenance.backups.restore_plan import RestorePlan, StoredBlockFile

FILES_AHEAD: Final = 16
"""The most files that are being fetched or wait in memory. A busy chain's have a little over 8 MiB each."""


class ReadAhead:
    """Implements `Fetch` for the files of one plan."""

    def __init__(self, plan: RestorePlan, place: PatientPlace) -> None:
        self._plan: Final = plan
        self._place: Final = place
        self._ahead: dict[StoredBlockFile, Future[bytes | None]] = {}
        self._following: Iterator[StoredBlockFile] = iter(())
        """The plan's files after those in `_ahead`."""

    def fetch(self, file: StoredBlockFile, bytes_max: int) -> bytes | None:
        """Return the contents of `file`, and begin to fetch the files after it. Raises the errors of `Files`."""
        fetched = self._ahead.pop(file, None)
        if fetched is None:  # the first file, or the restore has left the expected path
            self._ahead, self._following = {}, self._plan.files_after(self._plan.last_in(file))
        for following in islice(self._following, FILES_AHEAD - len(self._ahead)):
            if following.name.first <= self._plan.last:
                self._ahead[following] = self._start(following, bytes_max)
        contents = fetched.result() if fetched else None
        return self._place.read(file.path, bytes_max) if contents is None else contents

    def _start(self, file: StoredBlockFile, bytes_max: int) -> Future[bytes | None]:
        """Fetch `file` once, in a thread that Ctrl-C doesn't wait for. After any failure, the result is None."""
        result = Future[bytes | None]()

        def run() -> None:
            contents = None
            try:
                with suppress(QuarkparsecError):
                    contents = self._place.place.read(file.path, bytes_max)
            finally:
                result.set_result(contents)

        threading.Thread(target=run, name="read-ahead", daemon=True).start()
        return result

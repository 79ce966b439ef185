"""Hot reload: the contents of files that an operator may replace while the node runs."""

import logging
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

from quarkparsec.errors import InvalidInput

log = logging.getLogger("files")


def version_of(paths: Sequence[Path]) -> list[object]:
    """Return a value that changes whenever one of `paths` is written, replaced, deleted or given other
    permissions."""
    found: list[object] = []
    for path in paths:
        try:
            status = path.stat()
        except OSError:
            found.append(None)
        else:
            found.append((status.st_ino, status.st_mtime_ns, status.st_ctime_ns, status.st_size))
    return found


class Watched[Contents]:
    """The parsed contents of some files. If a change makes them invalid, the last valid contents stay, with one
    warning."""

    def __init__(self, paths: Sequence[Path], read: Callable[[], Contents]) -> None:
        """`read` parses the files. Its InvalidInput is passed on only by this first call."""
        self._paths: Final = paths
        self._read: Final = read
        self._version = version_of(paths)
        self._contents = read()

    def __call__(self) -> Contents:
        """Return the current contents. The result is the same object for as long as the files are unchanged."""
        if (version := version_of(self._paths)) != self._version:
            try:
                self._contents = self._read()
            except InvalidInput as mistake:
                log.warning("%s; keeping the last valid contents", mistake)
            self._version = version
        return self._contents

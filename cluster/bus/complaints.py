"""Log throttle: warnings about peers that haven't said who they are, at most one a second.

Anybody who reaches a port can cause such a warning, again and again. Without a limit, that would fill the disk.
"""

from __future__ import annotations

import logging
import time
from typing import Final

PAUSE_S: Final = 1.0


class Complaints:
    """The warnings of one process."""

    def __init__(self, log: logging.Logger) -> None:
        self._log: Final = log
        self._next_s = 0.0
        """When the next one may be written."""
        self._left_out = 0

    def warn(self, message: str) -> None:
        """Write a warning, or count it."""
        now_s = time.monotonic()
        if now_s < self._next_s:
            self._left_out += 1
            return
        self._next_s = now_s + PAUSE_S
        more = f" ({self._left_out} similar warnings were left out)" if self._left_out else ""
        self._left_out = 0
        self._log.warning("%s%s", message, more)

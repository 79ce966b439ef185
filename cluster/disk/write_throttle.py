"""Write throttling: slows a database's writer down while compactions fall behind, before LevelDB stops it.

With twelve tables in level 0, LevelDB takes no write until it has merged them, and first it makes room for them in
level 1. For a large state on a busy machine, that takes longer than a read waits for its block. LevelDB's own
slowdown is a millisecond for each write, which is negligible for a block's batch of megabytes.

Here, the delay grows with the bytes that were written, and doubles with each further table. Only synced writes wait,
also for the bytes of the others. A shard syncs its block before the commit, and applies it without a sync. So the
delay slows the making of blocks, and never keeps a committed one from its readers.
"""

import time
from collections.abc import Callable
from typing import Final

THROTTLED_TABLES_MIN: Final = 7
"""LevelDB begins to merge level 0 at four tables, and has up to six there while it keeps up."""

FIRST_BYTES_PER_S: Final = 16 * 2**20
"""The allowed write rate at THROTTLED_TABLES_MIN tables. It is a sixteenth of this just before LevelDB would stop all
writes."""

DELAY_S_MAX: Final = 4.0
"""The longest delay of one write. A replica that applies nothing for ten seconds counts as stalled."""

RECHECK_INTERVAL_S: Final = 0.02
"""How often a waiting writer checks whether the compaction has ended."""


class WriteThrottle:
    """The delays of one database."""

    def __init__(
        self, count_tables: Callable[[], int], sleep: Callable[[float], None] = time.sleep
    ) -> None:
        """`count_tables` returns the number of tables in level 0."""
        self._count_tables: Final = count_tables
        self._sleep: Final = sleep
        self._written_bytes = 0
        """What has been written since the last delay."""

    def note_write(self, size_bytes: int) -> None:
        """Count a write, whether it is synced or not."""
        self._written_bytes += size_bytes

    def wait(self) -> None:
        """Delay a synced write. The caller must hold no lock that readers need."""
        written_bytes, self._written_bytes = self._written_bytes, 0
        waited_s = 0.0
        while (left_s := delay_s(written_bytes, self._count_tables()) - waited_s) > 0:
            self._sleep(min(left_s, RECHECK_INTERVAL_S))
            waited_s += RECHECK_INTERVAL_S


def delay_s(written_bytes: int, tables: int) -> float:
    """Return the delay that is due for `written_bytes`, while level 0 has so many `tables`."""
    if tables < THROTTLED_TABLES_MIN:
        return 0
    slowdown = 1 << (tables - THROTTLED_TABLES_MIN)
    return min(DELAY_S_MAX, slowdown * written_bytes / FIRST_BYTES_PER_S)

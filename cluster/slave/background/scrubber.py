"""Scrubbing: reads a slave's databases from time to time, to find damage while other replicas are intact.

Otherwise, a disk could damage rows that nobody reads for months, and they would be missed once the other replicas are
gone. A damaged replica stops, and is copied anew from its leader.

A shard with only one replica isn't read: it would have to stop because of data that nobody may ever need.
"""

import asyncio
import contextlib
import time
from collections.abc import Callable
from functools import partial
from itertools import islice
from typing import Final
from weakref import WeakKeyDictionary

from cluster.limits import DISK_CHECK_MS
from cluster.runtime.driver import now_ms
from cluster.slave.open_shard import OpenShard
from quarkparsec.errors import Unavailable
from quarkparsec.primitives.duty_cycle import rest_s
from quarkparsec.primitives.store import Reader

SCRUB_PAUSE_MS: Final = 24 * 3_600_000
"""The pause between two scrubs. Each replica reads its whole database after it was opened, and once a day."""

SCRUB_ROWS: Final = 500
"""Rows that are read at once, in about a millisecond."""

SCRUB_REST_FACTOR: Final = 100
"""After each read, the scrubber pauses this many times as long. So it uses 1 % of a core: a minute per million rows.
"""

LAST: Final = b"\xff"


class Scrubber:
    """Reads one database after the other, in small steps."""

    def __init__(self, shards: Callable[[], list[OpenShard]]) -> None:
        """`shards` returns the open shards that have other replicas."""
        self._shards: Final = shards
        self._read_ms: Final = WeakKeyDictionary[OpenShard, int]()
        """When each shard was read to its end. A shard that was just opened comes first."""
        self._task: Final = asyncio.get_running_loop().create_task(self._run())

    def has_read(self, shard: OpenShard) -> bool:
        """Return whether `shard` has been scrubbed to its end, or to its first damage."""
        return shard in self._read_ms

    def close(self) -> None:
        """Stop reading."""
        self._task.cancel()

    async def _run(self) -> None:
        while True:
            # Reading takes minutes. A list would keep closed shards for so long, with their caches.
            while shard := min(
                filter(self._is_due, self._shards()), key=self._due_ms, default=None
            ):
                with contextlib.suppress(Unavailable):  # it was damaged, or is being closed
                    await self._read(shard)
                self._read_ms[shard] = now_ms()
            await asyncio.sleep(DISK_CHECK_MS / 1000)

    def _is_due(self, shard: OpenShard) -> bool:
        return now_ms() >= self._due_ms(shard)

    def _due_ms(self, shard: OpenShard) -> int:
        return self._read_ms[shard] + SCRUB_PAUSE_MS if self.has_read(shard) else 0

    async def _read(self, shard: OpenShard) -> None:
        """Read a whole database. Raises Unavailable."""
        position: bytes | None = b""
        while position is not None and not shard.driver.failed.done():
            began_s = time.monotonic()
            position = await shard.in_thread(partial(read_on, shard.store, position))
            await asyncio.sleep(rest_s(time.monotonic() - began_s, SCRUB_REST_FACTOR))


def read_on(reader: Reader, position: bytes) -> bytes | None:
    """Read some rows from `position` on. Returns where the next ones begin, or None at the end. Raises Corrupt."""
    rows = list(islice(reader.scan(position, LAST), SCRUB_ROWS))
    return rows[-1][0] + b"\0" if len(rows) == SCRUB_ROWS else None

"""Monitors the continuous backup of a soak run through `qp_getCluster`."""

import asyncio
import time
from collections.abc import Sequence
from typing import Final

from benchmarks.distant.namespaces import TIMEOUT_S
from benchmarks.soak.connections import SendBatch
from benchmarks.soak.faults import Interval, overlaps
from quarkparsec.errors import QuarkparsecError, Unavailable

LAG_S_MAX: Final = 10
"""What the manual promises while nothing fails."""
POLL_S: Final = 1


class BackupMonitor:
    """Records the lag that the cluster reports, and how far the backup has got."""

    def __init__(self, send: SendBatch) -> None:
        self.full_blocks: Final[set[int]] = set()
        """The blocks of the full backups that the cluster has reported."""
        self._send: Final = send
        self._lags: Final[list[tuple[float, int]]] = []
        """For each poll, its time and the lag in seconds."""
        self._stored_block = -1
        self._error: str | None = None

    async def run(self) -> None:
        """Poll until cancelled."""
        while True:
            await self.poll()
            await asyncio.sleep(POLL_S)

    async def poll(self) -> None:
        """Record the backup's present state. During a failover, there may be none."""
        (view,) = await self._send([("qp_getCluster", [])])
        if isinstance(view, QuarkparsecError) or not (backup := view["backup"]):
            return
        self._lags.append((time.monotonic(), int(backup["lagSeconds"], 16)))
        self._error = backup["trouble"]
        if backup["fullBlock"] is not None:
            self.full_blocks.add(int(backup["fullBlock"], 16))
            self._stored_block = int(backup["block"], 16)

    async def wait_until_restorable(self, block: int) -> None:
        """Wait until there is a full backup, and `block` is stored. Raises Unavailable after a timeout."""
        deadline_s = time.monotonic() + TIMEOUT_S
        while self._stored_block < block:
            if time.monotonic() > deadline_s:
                reason = self._error or "the cluster reports no error"
                raise Unavailable(f"block {block} can't be restored from the backup: {reason}")
            await asyncio.sleep(POLL_S)
            await self.poll()

    def worst_lag_s(self, excused: Sequence[Interval] = ()) -> int:
        """Return the highest lag, without those that have built up during one of the `excused` intervals."""
        # Lags and the times of blocks are whole seconds, so a lag may have begun a second earlier.
        lags_s = (lag for at_s, lag in self._lags if not overlaps((at_s - lag - 1, at_s), excused))
        return max(lags_s, default=0)

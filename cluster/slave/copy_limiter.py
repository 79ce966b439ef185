"""Rate limiter for the copies of shards that one slave fetches, so that blocks keep their share of the network."""

from __future__ import annotations

import asyncio
from time import monotonic
from typing import Final

from cluster.limits import SNAPSHOTS_MAX
from quarkparsec.wire.autopilot import COPY_MB_PER_S

FETCHES_MAX: Final = SNAPSHOTS_MAX // 2
"""The snapshots that a slave fetches at once. More would displace each other at their source."""


class CopyLimiter:
    """All copies of a slave share one rate."""

    def __init__(self) -> None:
        self.mb_per_s = COPY_MB_PER_S
        self.fetches: Final = asyncio.Semaphore(FETCHES_MAX)
        """Held while a snapshot is fetched."""
        self._paid_s = 0.0
        """When the rate will have allowed all bytes so far."""

    async def pay_for(self, size_bytes: int) -> None:
        """Count bytes that have arrived, and wait until the rate has allowed all earlier ones."""
        wait_s = max(0.0, self._paid_s - monotonic())
        self._paid_s = monotonic() + wait_s + size_bytes / (self.mb_per_s * 2**20)
        await asyncio.sleep(wait_s)

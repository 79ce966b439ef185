"""The warm-up of a virtual cluster, which lasts until the node has spread the contracts that it chooses.

A minute of 16 busy slaves takes the model many minutes. So the master decides after a few seconds, and the clients
pause while slots or shards move.
"""

from __future__ import annotations

import asyncio
import time
from contextlib import suppress
from typing import Any, Final
from unittest.mock import patch

from benchmarks.ordinary.flood import Flood
from benchmarks.scale.setting import Setting
from cluster.access.rpc_client import RpcClient

DECISION_MS: Final = 3_000
GROWING_DECISION_MS: Final = 15_000
"""Long enough to count the rate between two splits."""
POLL_S: Final = 0.25
SETTLING_BLOCKS: Final = 4
"""After a pause, the backlog and the caches need a few blocks."""
UNDECIDED_BLOCKS_MAX: Final = 16
"""The warm-up ends after this many further blocks if a contract is only a candidate now and then."""


class WarmUp:
    """Monitors which contracts the node spreads, and determines the block at which the warm-up ends."""

    def __init__(self, flood: Flood, setting: Setting) -> None:
        self.blocks = setting.warm
        """How many blocks don't count."""
        self.spread: Final[set[str]] = set()
        """The contracts that the node has begun to spread."""
        self.unsettled_s = 0.0
        """When a contract was last being spread, or was a candidate."""
        self._flood: Final = flood
        self._setting: Final = setting
        decision_ms = GROWING_DECISION_MS if setting.joining else DECISION_MS
        windows = ["backlog.WINDOW_MS", "autopilot.WINDOW_MS"] if setting.joining else []
        with suppress(ImportError, AttributeError):  # a baseline may be too old to spread
            for name in (*windows, "spreading.LASTING_MS") if setting.is_hurried else ():
                patch(f"quarkparsec.replication.placement.{name}", decision_ms).start()

    async def watch(self, client: RpcClient) -> None:
        """Run until cancelled."""
        flood, least = self._flood, self.blocks
        while spreading := (view := await client.call("qp_getCluster")).get("spreading"):
            current, candidates, seen = (
                spreading["current"],
                spreading["candidates"],
                len(flood.blocks),
            )
            self.unsettled_s = time.monotonic() if current or candidates else self.unsettled_s
            self.spread.update([current["contract"]] if current else [])
            spreads = bool(current or (flood.is_paused and candidates))
            if self._setting.joining:
                flood.set_paused(self._setting.is_hurried and (spreads or _is_rearranging(view)))
            elif seen < self.blocks:
                flood.set_paused(spreads)
                if spreads:
                    least = self.blocks = max(self.blocks, seen + SETTLING_BLOCKS)
                elif candidates:
                    self.blocks = max(self.blocks, min(seen + 3, least + UNDECIDED_BLOCKS_MAX))
            await asyncio.sleep(POLL_S)


def _is_rearranging(view: dict[str, Any]) -> bool:
    """Return whether garbage collection after a split still runs, or two shards still share a slave."""
    leaders = {shard["slave"] for shard in view["shards"]}
    return int(view["sweptPercent"], 16) < 100 or len(leaders) < len(view["shards"])

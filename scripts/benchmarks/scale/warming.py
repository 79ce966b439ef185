"""The warm-up of a virtual cluster, which lasts until the node has spread the contracts that it chooses.

A minute of 16 busy slaves takes the model many minutes. So the master decides after a few seconds, and the clients
rest while slots move. In a growing cluster, the clients never rest, and the setting gives that time.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import Final
from unittest.mock import patch

from benchmarks.ordinary.flood import Flood
from benchmarks.scale.model import Setting
from cluster.access.rpc_client import RpcClient

DECISION_MS: Final = 3_000
LOOK_S: Final = 0.25
SETTLING_BLOCKS: Final = 4
"""After a rest, the backlog and the caches need a few blocks."""
UNDECIDED_BLOCKS_MAX: Final = 16
"""The warm-up ends after so many further blocks if a contract is only a candidate now and then."""


class Warming:
    """Watches what the node spreads, and says when the blocks begin to count."""

    def __init__(self, flood: Flood, setting: Setting) -> None:
        self.blocks = setting.warm
        """How many blocks don't count."""
        self.spread: Final[set[str]] = set()
        """The contracts that the node has begun to spread."""
        self.is_settled = True
        """Whether no contract is being spread, and none is a candidate."""
        self._flood: Final = flood
        self._is_growing: Final = bool(setting.joining)
        patience_ms = 1_000 * setting.patience_s if self._is_growing else DECISION_MS
        windows = ["backlog.WINDOW_MS", "autopilot.WINDOW_MS"] if self._is_growing else []
        with suppress(ImportError, AttributeError):  # a baseline may be too old to spread
            for name in (*windows, "spreading.LASTING_MS"):
                patch(f"quarkparsec.placement.{name}", patience_ms).start()

    async def watch(self, client: RpcClient) -> None:
        """Run until cancelled."""
        flood, least = self._flood, self.blocks
        while view := (await client.call("qp_getCluster")).get("spreading"):
            current, seen = view["current"], len(flood.blocks)
            self.is_settled = not (current or view["candidates"])
            self.spread.update([current["contract"]] if current else [])
            if seen < self.blocks and not self._is_growing:
                flood.rest(bool(current) or (flood.is_resting and not self.is_settled))
                if flood.is_resting:
                    least = self.blocks = max(self.blocks, seen + SETTLING_BLOCKS)
                elif not self.is_settled:
                    self.blocks = max(self.blocks, min(seen + 3, least + UNDECIDED_BLOCKS_MAX))
            await asyncio.sleep(LOOK_S)

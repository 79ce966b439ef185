"""Heat: the calls of the last moments, as exponentially fading sums of the shards' tallies."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from math import exp
from typing import Final, NamedTuple

from quarkparsec.types import ShardId
from quarkparsec.wire.routing import Tally

FADE_MS: Final = 750
"""In this time, heat falls to a third. That is a few busy epochs, so one odd block decides nothing."""

FADE_EPOCHS: Final = 3
"""On a chain with a slow pace, it takes this many epochs instead."""

FLOWS_MAX: Final = 1_024
"""The master remembers no more flows, and forgets the coldest first."""

_FORGOTTEN_CALLS: Final = 0.25


class Flow(NamedTuple):
    """The calls that enter the same contract, change the same shared slot or none, and have the same home."""

    contract: bytes
    slot: bytes
    home: ShardId


@dataclass(slots=True)
class Warmth:
    """The fading sums of one flow."""

    calls: float = 0
    share: float = 0
    """The share of a core that its runs take, or would take if gas were time."""
    hindered: float = 0


class Heat:
    """The flows of a cluster."""

    def __init__(self, min_epoch_ms: int) -> None:
        self.fade_ms: Final = max(FADE_MS, FADE_EPOCHS * min_epoch_ms)
        self._full_block_ms: Final = min_epoch_ms / 2
        """At a slow pace, gas runs out before time. A busy shard spends half of its time on runs."""
        self._at_ms = 0
        self.flows: dict[Flow, Warmth] = {}

    def add(self, now_ms: int, tallies: Iterable[Tally]) -> None:
        """Count the calls of an epoch whose lanes end now."""
        self.fade(now_ms)
        for tally in tallies:
            warmth = self.flows.setdefault(Flow(tally.contract, tally.slot, tally.home), Warmth())
            warmth.calls += tally.calls
            cost_ms = max(tally.time_us / 1_000, tally.fill * self._full_block_ms)
            warmth.share += cost_ms / self.fade_ms
            warmth.hindered += tally.hindered
        if len(self.flows) > FLOWS_MAX:
            by_heat = sorted(self.flows.items(), key=lambda each: -each[1].calls)
            self.flows = dict(by_heat[:FLOWS_MAX])

    def fade(self, now_ms: int) -> None:
        """Let the time pass."""
        left, self._at_ms = exp(min(0, self._at_ms - now_ms) / self.fade_ms), now_ms
        for warmth in self.flows.values():
            warmth.calls *= left
            warmth.share *= left
            warmth.hindered *= left
        self.flows = {flow: it for flow, it in self.flows.items() if it.calls >= _FORGOTTEN_CALLS}

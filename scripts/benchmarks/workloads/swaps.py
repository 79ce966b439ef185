"""Swaps on an exchange of four contracts, which live on one shard or on several.

Each shard gets a whole exchange. If the contracts of a swap should be on several shards, it takes one from each. The
senders are on all shards in any case.
"""

from __future__ import annotations

import random
from dataclasses import dataclass
from typing import Final

from benchmarks.workloads import exchange
from benchmarks.workloads.exchange import Exchange
from cluster.commands.loadtest.workload import (
    Action,
    ByShard,
    Contract,
    Population,
    Script,
    Workload,
)
from quarkparsec.types import ShardId

AMOUNT: Final = 1_000


@dataclass(frozen=True)
class Swaps(Workload):
    """Each sender has a market of its own, or all use the same one and wait for each other."""

    is_spread: bool
    is_hot: bool = False
    gas_limit = exchange.SWAP_GAS

    @property
    def name(self) -> str:
        place = "on several shards" if self.is_spread else "on one shard"
        return f"swaps, contracts {place}" + (", one market" if self.is_hot else "")

    def contract(self, shard_id: ShardId, senders: ByShard) -> Contract | None:
        return Contract(exchange.CREATION_CODE, exchange.DEPLOY_GAS)

    def script(self, shard_id: ShardId, population: Population) -> Script:
        used, market = self._exchange(population), 0

        def swap(_: int, source: random.Random) -> Action:
            nonlocal market
            if not (market or self.is_hot):
                market = source.getrandbits(64)
            return Action(used.router, exchange.SWAP_GAS, call=used.swap_call(market, AMOUNT))

        return swap

    def _exchange(self, population: Population) -> Exchange:
        routers = [router for _, router in sorted(population.contracts.items())]
        exchanges = [Exchange.created_with(router) for router in routers]
        if not self.is_spread:
            return exchanges[0]
        parts = range(len(Exchange._fields))
        return Exchange(*[exchanges[part % len(exchanges)][part] for part in parts])

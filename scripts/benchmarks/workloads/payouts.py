"""Calls to other shards, a share of which conflict.

Two shards have a till contract each. The senders on the first of these shards call the second till; all others call
the first. So every call goes to another shard. A share of the calls to the first till pays money to an account on its
shard. That account is locked by a call of its own, so the two calls conflict.
"""

from __future__ import annotations

import random
from dataclasses import dataclass

from benchmarks.workloads import till
from cluster.commands.loadtest.workload import (
    Action,
    ByShard,
    Contract,
    Population,
    Script,
    Workload,
    share,
)
from quarkparsec.types import ShardId


@dataclass(frozen=True)
class Payouts(Workload):
    """Calls to a till on another shard, a share of which need an account that is locked."""

    conflict_percent: int
    gas_limit = till.CALL_GAS

    @property
    def name(self) -> str:
        return f"remote calls, {self.conflict_percent} % pay out to busy accounts"

    def contract(self, shard_id: ShardId, senders: ByShard) -> Contract | None:
        is_there = shard_id in sorted(senders)[:2]
        return Contract(till.CREATION_CODE, till.DEPLOY_GAS) if is_there else None

    def script(self, shard_id: ShardId, population: Population) -> Script:
        first, second = sorted(population.contracts)
        busy = population.senders[first]
        conflicts = share(self.conflict_percent)

        def call(nonce: int, source: random.Random) -> Action:
            if shard_id == first:
                return Action(population.contracts[second], till.CALL_GAS)
            pays_out = conflicts(nonce, source)
            payout = till.payout_call(source.choice(busy)) if pays_out else b""
            return Action(population.contracts[first], till.CALL_GAS, till.PAYOUT, payout)

        return call

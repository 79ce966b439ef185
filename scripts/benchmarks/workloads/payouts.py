"""Calls to other shards, a share of which conflict.

Two shards have a till contract each. The senders on the first of these shards call the second till; all others call
the first. So every call goes to another shard. A share of the calls to the first till pays money to an account on its
shard. That account is locked by a call of its own, so the two calls conflict.

A till counts its calls in its only slot. Called with a recipient as a word, it also sends that recipient a wei, and
reverts if it has none.
"""

from __future__ import annotations

import random
from dataclasses import dataclass
from typing import Final

from cluster.commands.loadtest.workload import (
    Action,
    ByShard,
    Contract,
    Population,
    Script,
    Workload,
    share,
)
from quarkparsec.types import Recipient, ShardId

_RUNTIME: Final = bytes.fromhex(
    "60015f54015f55"  # slot 0 += 1
    "36600c57"  # is there data? go on at 0x0c
    "00"  # stop
    "5b5f5f5f5f60015f355af1"  # call the recipient with 1 wei and all gas
    "601d57"  # it went well? go on at 0x1d
    "5f5ffd"  # revert
    "5b00"  # stop
)

CREATION_CODE: Final = bytes((0x60, len(_RUNTIME), *bytes.fromhex("8060095f395ff3"))) + _RUNTIME
"""Copies what comes after its nine bytes, and returns it."""

DEPLOY_GAS: Final = 150_000
CALL_GAS: Final = 90_000
"""21,000; 22,100 for a slot that was zero; 36,600 for a payout to somebody new; and its data."""

PAYOUT: Final = 1
"""The wei that a till pays out."""


@dataclass(frozen=True)
class Payouts(Workload):
    """Calls to a till on another shard, a share of which need an account that is locked."""

    conflict_percent: int
    gas_limit = CALL_GAS

    @property
    def name(self) -> str:
        return f"remote calls, {self.conflict_percent} % pay out to busy accounts"

    def contract(self, shard_id: ShardId, senders: ByShard) -> Contract | None:
        is_there = shard_id in sorted(senders)[:2]
        return Contract(CREATION_CODE, DEPLOY_GAS) if is_there else None

    def script(self, shard_id: ShardId, population: Population) -> Script:
        first, second = sorted(population.contracts)
        busy = population.senders[first]
        conflicts = share(self.conflict_percent)

        def call(nonce: int, source: random.Random) -> Action:
            if shard_id == first:
                return Action(population.contracts[second], CALL_GAS)
            pays_out = conflicts(nonce, source)
            payout = payout_call(source.choice(busy)) if pays_out else b""
            return Action(population.contracts[first], CALL_GAS, PAYOUT, payout)

        return call


def payout_call(payee: Recipient) -> bytes:
    """Return calldata that makes a till send a wei to `payee`."""
    return payee.rjust(32, b"\0")

"""Transfers of one ERC-20 token that everybody uses."""

from __future__ import annotations

import random
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from enum import StrEnum
from itertools import chain
from typing import Final

from cluster.commands.loadtest import token
from cluster.commands.loadtest.payments import issue
from cluster.commands.loadtest.workload import (
    VALUE,
    Action,
    ByShard,
    Contract,
    Population,
    Script,
    Workload,
    spread_senders,
)
from quarkparsec.state.spreading import SPREAD_ADDRESS
from quarkparsec.types import RECIPIENT_BYTES, Recipient, ShardId

TOKEN_TRANSFER_GAS: Final = 100_000
"""The gas limit, which is enough for a new holder."""


class Payee(StrEnum):
    """Who is paid."""

    NEIGHBOUR = "within a shard"
    ANYBODY = "to random accounts"


@dataclass(frozen=True)
class OneToken(Workload):
    """The senders of all shards use the same token."""

    issue: Callable[[Sequence[Recipient]], Contract]
    """Makes the token, of which each holder gets some units."""
    payee: Payee
    gas_limit = TOKEN_TRANSFER_GAS

    @property
    def name(self) -> str:
        return f"one token, {self.payee}"

    def senders(self, count: int, shards: Sequence[ShardId]) -> dict[ShardId, int]:
        return spread_senders(count, shards, 1 if self.payee is Payee.ANYBODY else 2)

    def contract(self, shard_id: ShardId, senders: ByShard) -> Contract | None:
        is_there = shard_id == min(senders)
        return self.issue(list(chain.from_iterable(senders.values()))) if is_there else None

    def script(self, shard_id: ShardId, population: Population) -> Script:
        (contract,) = population.contracts.values()

        def pay(_: int, source: random.Random) -> Action:
            if self.payee is Payee.ANYBODY:
                payee = Recipient(source.randbytes(RECIPIENT_BYTES))
            else:
                payee = source.choice(population.receivers[shard_id])
            call = token.transfer_call(payee, VALUE)
            return Action(contract, TOKEN_TRANSFER_GAS, call=call)

        return pay


def issue_spread(holders: Sequence[Recipient]) -> Contract:
    """Return the token in Solidity, spread over all shards."""
    return issue(holders)._replace(listed=(SPREAD_ADDRESS,))

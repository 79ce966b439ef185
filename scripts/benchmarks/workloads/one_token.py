"""Payments with one token that everybody uses, in Solidity or in Lua."""

from __future__ import annotations

import random
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from enum import StrEnum
from itertools import chain
from typing import Final

from cluster.commands.compile_lua import LUA_EXAMPLES
from cluster.commands.loadtest import token
from cluster.commands.loadtest.payments import TOKENS, others_than
from cluster.commands.loadtest.workload import (
    VALUE,
    Action,
    ByShard,
    Contract,
    Population,
    Script,
    Workload,
)
from quarkparsec.runners.lua import deployable
from quarkparsec.types import Recipient, ShardId

PAYMENT_GAS: Final = 100_000
"""In Lua, a payment to a new holder takes more gas than in Solidity."""

SOURCE: Final = (LUA_EXAMPLES / "token.lua").read_bytes()

READING_SOURCE: Final = SOURCE.replace(
    b'credit(to, "balance", value)', b'write(to, "balance", read(to, "balance") + value)'
)
"""A token that wants to know what the receiver has. So a payment to another shard needs a ticket."""


class Payee(StrEnum):
    """Who is paid."""

    NEIGHBOUR = "within a shard"
    STRANGER = "to another shard"
    SAME = "all to one account"


@dataclass(frozen=True)
class OneToken(Workload):
    """The senders of all shards use the same token."""

    issue: Callable[[Sequence[Recipient]], Contract]
    """Makes the token, of which each holder gets some units."""
    payee: Payee
    gas_limit = PAYMENT_GAS

    @property
    def name(self) -> str:
        return f"one token, {self.payee}"

    def contract(self, shard_id: ShardId, senders: ByShard) -> Contract | None:
        is_there = shard_id == min(senders)
        return self.issue(list(chain.from_iterable(senders.values()))) if is_there else None

    def script(self, shard_id: ShardId, population: Population) -> Script:
        (contract,) = population.contracts.values()
        payees = self._payees(shard_id, population)

        def pay(_: int, source: random.Random) -> Action:
            call = token.transfer_call(source.choice(payees), VALUE)
            return Action(contract, PAYMENT_GAS, call=call)

        return pay

    def _payees(self, shard_id: ShardId, population: Population) -> Sequence[Recipient]:
        receivers = population.receivers
        match self.payee:
            case Payee.NEIGHBOUR:
                return receivers[shard_id]
            case Payee.STRANGER:
                return list(
                    chain.from_iterable(
                        receivers[each] for each in others_than(shard_id, receivers)
                    )
                )
            case Payee.SAME:
                return receivers[min(receivers)][:1]


def issue_lua(holders: Sequence[Recipient], source: bytes = SOURCE) -> Contract:
    """The token of the examples, of which each holder gets some units."""
    supply = len(holders) * TOKENS
    transfers = [(token.transfer_call(each, TOKENS), PAYMENT_GAS) for each in holders]
    code = deployable(source) + supply.to_bytes(32, "big")
    return Contract(code, token.DEPLOY_GAS, tuple(transfers))


def issue_reading(holders: Sequence[Recipient]) -> Contract:
    """A token in Lua that reads the balance of the receiver."""
    return issue_lua(holders, READING_SOURCE)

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
from cluster.commands.loadtest.payments import TOKENS, issue, others_than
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
from quarkparsec.crypto.keccak import keccak
from quarkparsec.runners.lua import deployable
from quarkparsec.state.spreading import SPREAD_ADDRESS, part_of
from quarkparsec.types import RECIPIENT_BYTES, Recipient, ShardId, Slot, home_key, shard_of

PAYMENT_GAS: Final = 100_000
"""The gas limit of a payment. In Lua, one to a new holder takes more gas than in Solidity."""

BALANCES: Final = (1).to_bytes(32, "big")
"""The position of the mapping in the Solidity token."""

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
    ANYBODY = "to random accounts"
    AT_HAND = "to random accounts whose balances a spread token has in the sender's shard"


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

    def senders(self, count: int, shards: Sequence[ShardId]) -> dict[ShardId, int]:
        return spread_senders(
            count, shards, 1 if self.payee in (Payee.ANYBODY, Payee.AT_HAND) else 2
        )

    def contract(self, shard_id: ShardId, senders: ByShard) -> Contract | None:
        is_there = shard_id == min(senders)
        return self.issue(list(chain.from_iterable(senders.values()))) if is_there else None

    def script(self, shard_id: ShardId, population: Population) -> Script:
        (contract,) = population.contracts.values()
        payees = self._payees(shard_id, population)

        def anybody(source: random.Random) -> Recipient:
            while True:
                payee = Recipient(source.randbytes(RECIPIENT_BYTES))
                part = part_of(contract, Slot(keccak(payee.rjust(32, b"\0") + BALANCES)))
                is_at_hand = shard_of(home_key(part), len(population.senders)) == shard_id
                if is_at_hand or self.payee is Payee.ANYBODY:
                    return payee

        def pay(_: int, source: random.Random) -> Action:
            payee = source.choice(payees) if payees else anybody(source)
            call = token.transfer_call(payee, VALUE)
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
            case Payee.ANYBODY | Payee.AT_HAND:
                return ()


def issue_spread(holders: Sequence[Recipient]) -> Contract:
    """The token in Solidity, spread over all shards."""
    return issue(holders)._replace(listed=(SPREAD_ADDRESS,))


def issue_lua(holders: Sequence[Recipient], source: bytes = SOURCE) -> Contract:
    """The token of the examples, of which each holder gets some units."""
    supply = len(holders) * TOKENS
    transfers = [(token.transfer_call(each, TOKENS), PAYMENT_GAS) for each in holders]
    code = deployable(source) + supply.to_bytes(32, "big")
    return Contract(code, token.DEPLOY_GAS, tuple(transfers))


def issue_reading(holders: Sequence[Recipient]) -> Contract:
    """A token in Lua that reads the balance of the receiver."""
    return issue_lua(holders, READING_SOURCE)

"""Hot spots: all transactions want the same account or the same contract, or two accounts pay each other."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from benchmarks.workloads import payouts
from cluster.commands.loadtest.workload import (
    TRANSFER_GAS,
    VALUE,
    Action,
    ByShard,
    Contract,
    Population,
    Script,
    Workload,
    spread_senders,
)
from quarkparsec.types import ShardId


@dataclass(frozen=True)
class OneAccount(Workload):
    """The senders of all shards pay the same account."""

    name = "all pay one account"

    def script(self, shard_id: ShardId, population: Population) -> Script:
        payee = population.receivers[min(population.senders)][0]
        return always(Action(payee, TRANSFER_GAS, VALUE))


@dataclass(frozen=True)
class OneContract(Workload):
    """All senders call one contract, and none of them is on its shard."""

    name = "all call one contract on another shard"
    gas_limit = payouts.CALL_GAS

    def senders(self, count: int, shards: Sequence[ShardId]) -> dict[ShardId, int]:
        _, *others = spread_senders(count, shards, 2)
        return {min(shards): 0, **spread_senders(count, others, 1)}

    def contract(self, shard_id: ShardId, senders: ByShard) -> Contract | None:
        is_there = shard_id == min(senders)
        return Contract(payouts.CREATION_CODE, payouts.DEPLOY_GAS) if is_there else None

    def script(self, shard_id: ShardId, population: Population) -> Script:
        (contract,) = population.contracts.values()
        return always(Action(contract, payouts.CALL_GAS))


@dataclass(frozen=True)
class Duel(Workload):
    """Two accounts on two shards keep paying each other."""

    name = "two accounts pay each other"

    def senders(self, count: int, shards: Sequence[ShardId]) -> dict[ShardId, int]:
        first, second, *_ = spread_senders(count, shards, 2)
        return {first: 1, second: 1}

    def script(self, shard_id: ShardId, population: Population) -> Script:
        (other,) = (other for other in population.senders if other != shard_id)
        opponent = population.senders[other][0]
        return always(Action(opponent, TRANSFER_GAS, VALUE))


def always(action: Action) -> Script:
    """Return a script that repeats `action`."""
    return lambda *_: action

"""Creates the senders of each shard, and decides how many transactions each of them sends."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from cluster.commands.loadtest.fees import Fees
from cluster.commands.loadtest.placement import settle, spread
from cluster.commands.loadtest.plan import LoadPlan
from cluster.commands.loadtest.signing import Wallet, wallets
from cluster.commands.loadtest.workload import TRANSFER_GAS, VALUE, Workload
from quarkparsec.types import Recipient, ShardId

PROBERS: Final = 2
"""Wallets per shard that measure the latency: one without load, one under load."""


class Cast(NamedTuple):
    """The senders of one shard, each with the number of its transactions."""

    shard_id: ShardId
    load: dict[Wallet, int]
    idle_prober: tuple[Wallet, int]
    loaded_prober: tuple[Wallet, int]

    @property
    def counts(self) -> dict[Wallet, int]:
        """The number of transactions of each wallet, including the probers."""
        return dict([*self.load.items(), self.idle_prober, self.loaded_prober])

    @property
    def recipients(self) -> list[Recipient]:
        """The accounts of all wallets."""
        return [wallet.recipient for wallet in self.counts]

    def gas(self, workload: Workload) -> int:
        """The most gas that all transactions can use, including the transfers that fund the senders."""
        counts = self.counts
        transactions = sum(counts.values()) + len(counts) * workload.set_up_calls
        return transactions * workload.gas_limit + len(counts) * TRANSFER_GAS

    def amounts(self, workload: Workload, fees: Fees) -> dict[Recipient, int]:
        """Wei that each sender must hold."""
        most, before = workload.gas_limit * fees.cap + VALUE, workload.set_up_calls
        return {wallet.recipient: (before + count) * most for wallet, count in self.counts.items()}


def cast_senders(plan: LoadPlan, shards: Sequence[ShardId], shard_count: int) -> list[Cast]:
    """New wallets for each of `shards`. The transactions are spread evenly over the shards with senders.

    Raises Rejected if the workload needs more shards.
    """
    senders = plan.workload.senders(plan.senders, shards)
    busy = [shard_id for shard_id, count in senders.items() if count]
    nothing = dict.fromkeys(senders, 0)
    transactions = nothing | spread(plan.transactions, busy)
    probes = nothing | spread(plan.probes, busy)
    wanted = {shard_id: count + PROBERS for shard_id, count in senders.items()}
    casts = []
    for shard_id, (idle, loaded, *others) in settle(
        wallets(plan.seed), wanted, shard_count
    ).items():
        counts = share_out(transactions[shard_id], len(others))
        load = dict(zip(others, counts, strict=True))
        count = probes[shard_id]
        casts.append(Cast(shard_id, load, (idle, count), (loaded, count)))
    return casts


def share_out(count: int, parts: int) -> list[int]:
    """Split `count` into `parts` that differ by 1 at most."""
    return [count * (part + 1) // parts - count * part // parts for part in range(parts)]

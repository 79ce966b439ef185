"""Measures the costs on real clusters: one with a slave for each of two shards, and two with more shards.

Most costs are differences between two measurements. If noise makes one negative, it counts as nothing.
"""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from benchmarks.cpu_time import US_PER_S, cpu_us
from benchmarks.local_cluster import LocalCluster, running_cluster, slowdown_for
from benchmarks.results import console
from benchmarks.scale.costs import EpochCosts, MeasuredCosts, PerEpoch, TransferCosts
from benchmarks.scale.epochs import SERVING, SLAVES, EpochSample, sample_epochs, watched_cluster
from benchmarks.scale.spread import flood
from benchmarks.workloads.far_token import FarToken
from benchmarks.workloads.one_token import OneToken, Payee, issue_lua
from cluster.commands.loadtest.payments import TokenTransfers
from cluster.commands.loadtest.plan import LoadPlan
from cluster.commands.loadtest.workload import Workload

FEW: Final = len(SLAVES)
SPREAD_SLAVES: Final = 8


def measure_costs(shards: int, rounds: int, transactions: int) -> MeasuredCosts:
    """Raises Rejected, Unavailable."""
    with console.status("measuring costs"):
        with watched_cluster(shards) as local:
            many = sample_epochs(local, shards, [0], rounds)
            crossing = sample_epochs(local, shards, [1], rounds)
            exchange = _exchange(local, shards, rounds, crossing)
        with watched_cluster(FEW) as local:
            few = sample_epochs(local, FEW, [0], rounds)
            epoch = EpochCosts(
                master=_line(few.master, many.master, shards),
                gateway=_line(few.gateway, many.gateway, shards),
                shard=few.shard,
                lane_master=max(0.0, crossing.master - many.master) / shards,
                lane_shard=max(0.0, crossing.shard - many.shard - exchange),
                exchange=exchange,
            )

            def costs(workload: Workload, lanes: int) -> TransferCosts:
                return _transfer(local, workload, transactions, epoch, lanes)

            found = MeasuredCosts(
                epoch,
                in_shard=costs(TokenTransfers(), lanes=0),
                across=costs(FarToken(lends=False), lanes=2),
                lent=costs(FarToken(lends=True), lanes=2),
                lua=costs(OneToken(issue_lua, Payee.STRANGER), lanes=1),
            )
        return replace(found, spread=_spread(min(shards, SPREAD_SLAVES), transactions, epoch))


def _spread(slaves: int, transactions: int, epoch: EpochCosts) -> TransferCosts:
    """With so many slaves, nearly all slots are borrowed. The cost includes the messages for that."""
    with running_cluster(slaves, slaves, slowdown=slowdown_for(slaves)) as local:
        report = flood(local, "spread", slaves, max(2, transactions // 2))
        fixed_s = report.blocks * slaves * (epoch.shard + epoch.lane_shard) / report.transactions
        home_s = max(0.0, cpu_us(report, "slave") / US_PER_S - fixed_s)
        return TransferCosts(_last_gas(local), cpu_us(report, "master") / US_PER_S, home_s, 0.0)


def _exchange(local: LocalCluster, shards: int, rounds: int, crossing: EpochSample) -> float:
    """Each shard sends the same number of transfers to one shard of the other slave, and then to all of them."""
    steps = range(1, shards, 2)
    to_one = sample_epochs(local, shards, [1] * len(steps), rounds)
    to_all = sample_epochs(local, shards, steps, rounds)
    transfers = (to_one.shard - crossing.shard) * to_one.epochs / to_all.epochs
    return max(0.0, to_all.shard - crossing.shard - transfers) / (len(steps) - 1)


def _line(with_few: float, with_many: float, shards: int) -> PerEpoch:
    per_shard = max(0.0, with_many - with_few) / (shards - FEW)
    return PerEpoch(max(0.0, with_few - FEW * per_shard), per_shard)


def _transfer(
    local: LocalCluster, workload: Workload, transactions: int, epoch: EpochCosts, lanes: int
) -> TransferCosts:
    """Run a load, and take off what its epochs would have cost anyway. It needs so many of the lanes 2 and 3."""
    report = local.load(workload, transactions, senders=min(transactions, LoadPlan.senders))

    def each(process: str, fixed: float) -> float:
        return max(0.0, report.cpu_s[process] - report.blocks * fixed) / report.transactions

    first, last = (each(name, epoch.shard + lanes * epoch.lane_shard) for name in SLAVES)
    home, token = (last, first) if isinstance(workload, FarToken) else (first + last, 0.0)
    return TransferCosts(_last_gas(local), each(SERVING, epoch.gateway.at(FEW)), home, token)


def _last_gas(local: LocalCluster) -> int:
    """The mean gas in the last block that has transactions."""
    numbers = range(local.head(), 0, -1)
    blocks = (local.call("eth_getBlockByNumber", hex(number), False) for number in numbers)
    block = next(each for each in blocks if each["transactions"])
    return int(block["gasUsed"], 16) // len(block["transactions"])

"""Measures the costs on real clusters: one with a slave for each of two shards, and two with more shards.

Most costs of an epoch are differences between two measurements. So one measurement is made twice, which shows the
noise. A difference that is smaller counts as the noise itself: the model may overrate a cost, but never ignores one.
"""

from __future__ import annotations

from statistics import fmean
from typing import Final, NamedTuple

from benchmarks.cpu_time import US_PER_S, cpu_us
from benchmarks.local_cluster import LocalCluster, running_cluster, slowdown_for
from benchmarks.results import console
from benchmarks.scale.costs import EpochCosts, MeasuredCosts, PerEpoch, TransferCosts
from benchmarks.scale.epochs import SERVING, SLAVES, EpochSample, sample_epochs, watched_cluster
from benchmarks.scale.spread import Flood, flood, summed_up
from benchmarks.workloads.far_token import FarToken
from benchmarks.workloads.one_token import OneToken, Payee, issue_lua
from cluster.commands.loadtest.payments import TokenTransfers
from cluster.commands.loadtest.plan import LoadPlan
from cluster.commands.loadtest.report import LoadReport
from cluster.commands.loadtest.workload import Workload

FEW: Final = len(SLAVES)
SPREAD_SLAVES: Final = 8
"""The slaves for a spread token. With so many, nearly all slots are borrowed."""
CHECKED_SLAVES: Final = 4
"""No cost comes from a cluster of this size, so it can check the model."""
FLOODED: Final = ("unspread", "spread")


class ScaleSizes(NamedTuple):
    """How much is measured."""

    rounds: int
    shards: int
    epochs: int
    transactions: int

    @property
    def flood(self) -> int:
        """The transfers for each of the SPREAD_SLAVES."""
        return max(2, self.transactions // 4)


class _ManyShards(NamedTuple):
    """The epochs of the larger cluster."""

    plain: EpochSample
    crossing: EpochSample
    noise: EpochSample
    exchange: float


def measure_costs(sizes: ScaleSizes) -> list[MeasuredCosts]:
    """The costs of each round. Raises Rejected, Unavailable."""
    rounds, slaves = range(sizes.rounds), min(sizes.shards, SPREAD_SLAVES)
    with console.status("measuring costs"):
        with watched_cluster(sizes.shards) as local:
            many = [_many_shards(local, sizes) for _ in rounds]
        with watched_cluster(FEW) as local:
            epochs = [
                _epoch(sample_epochs(local, FEW, [0], sizes.epochs), each, sizes.shards)
                for each in many
            ]
            plain = [_plain_transfers(local, sizes.transactions, each) for each in epochs]
        with running_cluster(slaves, slaves, slowdown=slowdown_for(slaves)) as local:
            floods = [_one_token(local, slaves, sizes.flood, each) for each in epochs]
    return [
        MeasuredCosts(epoch, **own, **flooded)
        for epoch, own, flooded in zip(epochs, plain, floods, strict=True)
    ]


def measure_check(sizes: ScaleSizes) -> dict[str, list[Flood]]:
    """The rounds of each FLOODED token on CHECKED_SLAVES. Raises Rejected, Unavailable.

    The epochs aren't taken off here, so the loads must be long enough to fill the blocks, as the model assumes.
    """
    slaves = CHECKED_SLAVES
    floods: dict[str, list[Flood]] = {name: [] for name in FLOODED}
    with (
        running_cluster(slaves, slaves, slowdown=slowdown_for(slaves)) as local,
        console.status("checking the model"),
    ):
        for name in sizes.rounds * FLOODED:
            floods[name].append(summed_up(flood(local, name, slaves, sizes.transactions)))
    return floods


def _many_shards(local: LocalCluster, sizes: ScaleSizes) -> _ManyShards:
    shards = sizes.shards
    plain, crossing, again = (
        sample_epochs(local, shards, [step], sizes.epochs) for step in (0, 1, 0)
    )
    noise = plain.distance_to(again)
    # Each shard sends the same number of transfers to one shard of the other slave, and then to all of them.
    steps = range(1, shards, 2)
    to_one = sample_epochs(local, shards, [1] * len(steps), sizes.epochs)
    to_all = sample_epochs(local, shards, steps, sizes.epochs)
    transfers = (to_one.shard - crossing.shard) * to_one.epochs / to_all.epochs
    exchanges = max(noise.shard, to_all.shard - crossing.shard - transfers)
    return _ManyShards(plain, crossing, noise, exchanges / (len(steps) - 1))


def _epoch(few: EpochSample, many: _ManyShards, shards: int) -> EpochCosts:
    plain, crossing, noise, exchange = many
    return EpochCosts(
        master=line(few.master, plain.master, noise.master, shards),
        gateway=line(few.gateway, plain.gateway, noise.gateway, shards),
        shard=few.shard,
        lane_master=max(noise.master, crossing.master - plain.master) / shards,
        lane_shard=max(noise.shard, crossing.shard - plain.shard - exchange),
        exchange=exchange,
    )


def line(with_few: float, with_many: float, noise: float, shards: int) -> PerEpoch:
    """What an epoch costs a process, from its costs with FEW shards and with so many."""
    per_shard = max(noise, with_many - with_few) / (shards - FEW)
    return PerEpoch(max(noise, with_few - FEW * per_shard), per_shard)


def _plain_transfers(
    local: LocalCluster, transactions: int, epoch: EpochCosts
) -> dict[str, TransferCosts]:
    def costs(workload: Workload, lanes: int) -> TransferCosts:
        return _transfer(local, workload, transactions, epoch, lanes)

    return {
        "in_shard": costs(TokenTransfers(), lanes=0),
        "across": costs(FarToken(lends=False), lanes=2),
        "lent": costs(FarToken(lends=True), lanes=2),
        "lua": costs(OneToken(issue_lua, Payee.STRANGER), lanes=1),
    }


def _one_token(
    local: LocalCluster, slaves: int, transactions: int, epoch: EpochCosts
) -> dict[str, TransferCosts]:
    """The costs of one load with both FLOODED tokens, so that the model can compare them. They include messages."""

    def costs(name: str) -> TransferCosts:
        report = flood(local, name, slaves, transactions)
        spent = _without_epochs(report, epoch)
        # The busiest slave has the unspread token, and as many senders as every other.
        token_s = spent[-1] - fmean(spent[:-1]) if name == "unspread" else 0.0
        gateway_s = (cpu_us(report) - cpu_us(report, "slave")) / US_PER_S
        return TransferCosts(_last_gas(local), gateway_s, sum(spent) - token_s, token_s)

    return {name: costs(name) for name in FLOODED}


def _without_epochs(report: LoadReport, epoch: EpochCosts) -> list[float]:
    """What a transaction has cost each slave, in rising order."""
    fixed_s = report.blocks * (epoch.shard + epoch.lane_shard)
    return sorted(
        max(0.0, seconds - fixed_s) / report.transactions
        for name, seconds in report.cpu_s.items()
        if name.startswith("slave")
    )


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

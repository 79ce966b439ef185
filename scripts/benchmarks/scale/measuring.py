"""Measures the costs on two real clusters: one with a slave for each of two shards, and one with more shards.

Most costs are differences between two measurements. If noise makes one negative, it counts as nothing.
"""

from __future__ import annotations

from typing import Final

from rich.console import Console

from benchmarks.funded_chain import run_funded
from benchmarks.load.payments import TokenTransfers
from benchmarks.load.plan import LoadPlan
from benchmarks.load.workload import Workload
from benchmarks.local_cluster import LocalCluster
from benchmarks.lua.one_token import OneToken, Payee, issue_lua
from benchmarks.scale.costs import EpochCosts, MeasuredCosts, PerEpoch, TransferCosts
from benchmarks.scale.epochs import SERVING, SLAVES, EpochSample, sample_epochs, watched_cluster
from benchmarks.scale.far_token import FarToken
from cluster.local.rpc_client import CALLS_PER_BATCH

FEW: Final = len(SLAVES)


def measure_costs(shards: int, rounds: int, transactions: int, console: Console) -> MeasuredCosts:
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
                plan = LoadPlan(
                    local.url,
                    transactions,
                    workload,
                    CALLS_PER_BATCH,
                    probes=0,
                    processes=local.processes,
                    senders=min(transactions, LoadPlan.senders),
                )
                return _transfer(local, plan, epoch, lanes, console)

            return MeasuredCosts(
                epoch,
                in_shard=costs(TokenTransfers(), lanes=0),
                across=costs(FarToken(lends=False), lanes=2),
                lent=costs(FarToken(lends=True), lanes=2),
                lua=costs(OneToken(issue_lua, Payee.STRANGER), lanes=1),
            )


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
    local: LocalCluster, plan: LoadPlan, epoch: EpochCosts, lanes: int, console: Console
) -> TransferCosts:
    """Run a load, and take off what its epochs would have cost anyway. It needs so many of the lanes 2 and 3."""
    report = run_funded(plan, FEW, console)

    def each(process: str, fixed: float) -> float:
        return max(0.0, report.cpu_s[process] - report.blocks * fixed) / report.transactions

    first, last = (each(name, epoch.shard + lanes * epoch.lane_shard) for name in SLAVES)
    home, token = (last, first) if isinstance(plan.workload, FarToken) else (first + last, 0.0)
    return TransferCosts(_last_gas(local), each(SERVING, epoch.gateway.at(FEW)), home, token)


def _last_gas(local: LocalCluster) -> int:
    """The mean gas in the last block that has transactions."""
    numbers = range(int(local.call("eth_blockNumber"), 16), 0, -1)
    blocks = (local.call("eth_getBlockByNumber", hex(number), False) for number in numbers)
    block = next(each for each in blocks if each["transactions"])
    return int(block["gasUsed"], 16) // len(block["transactions"])

"""Compares one token in Solidity and in Lua. The loads take turns, because the speed of the machine may change."""

from __future__ import annotations

from operator import truediv
from typing import Any, Final

from benchmarks.cpu_time import cpu_us
from benchmarks.local_cluster import running_cluster
from benchmarks.options import count_option, shards_option
from benchmarks.results import Results, benchmark, console
from benchmarks.rounds import summary
from benchmarks.workloads.one_token import OneToken, Payee, issue_lua, issue_reading
from cluster.commands.loadtest.options import (
    backlog_option,
    batch_option,
    senders_option,
    timeout_option,
    transactions_option,
)
from cluster.commands.loadtest.payments import TokenTransfers, issue
from cluster.commands.loadtest.report import LoadReport
from cluster.commands.loadtest.workload import Workload

GROWING: Final[dict[str, Workload]] = {
    "Solidity, within a shard": OneToken(issue, Payee.NEIGHBOUR),
    "Lua, within a shard": OneToken(issue_lua, Payee.NEIGHBOUR),
}
LOADS: Final[dict[str, Workload]] = {
    "Solidity, within a shard, with a token on each": TokenTransfers(0),
    **GROWING,
    "Solidity, to another shard": TokenTransfers(100),
    "Lua, to another shard": OneToken(issue_lua, Payee.STRANGER),
    "Lua, to another shard, reading the balance there": OneToken(issue_reading, Payee.STRANGER),
    "Solidity, all to one account": OneToken(issue, Payee.SAME),
    "Lua, all to one account": OneToken(issue_lua, Payee.SAME),
}
LOADS_BY_SLAVES: Final = {1: GROWING, 2: LOADS, 4: GROWING}


@benchmark("lua")
@count_option("--rounds", 3, "times that each load runs")
@transactions_option(4_000)
@senders_option
@batch_option(100)
@backlog_option(1_000)
@timeout_option
@shards_option(least=4)
def lua(results: Results, rounds: int, shards: int, **plan: Any) -> None:
    """Compare the same token in Solidity and in Lua.

    All loads take turns on a cluster with 2 slaves. Everybody uses one token, unless the table says otherwise. In
    Solidity, payments to another shard are calls of a token there.

    Payments within a shard also run on 1 and 4 slaves. The second table shows how many payments the busiest slave
    could make if it had a core for itself. So it doesn't matter how many cores this machine has.
    """
    runs: dict[int, dict[str, list[LoadReport]]] = {}
    for slaves, loads in LOADS_BY_SLAVES.items():
        runs[slaves] = {name: [] for name in loads}
        with running_cluster(shards, slaves) as local:
            for name in rounds * list(loads):
                report = results.check(name, local.try_load(loads[name], **plan))
                runs[slaves][name].append(report)
                console.print(f"{name}: {report.committed_per_s:,.0f} committed/s", style="dim")
    results.saved["slaves"] = runs
    solidity_us = [cpu_us(each) for each in runs[2]["Solidity, within a shard"]]
    rows = [
        (
            name,
            summary(each.committed_per_s for each in own),
            summary(map(cpu_us, own)),
            summary(map(truediv, map(cpu_us, own), solidity_us), 2),
        )
        for name, own in runs[2].items()
    ]
    headings = "token", "committed/s", "CPU µs each", "CPU ÷ Solidity's within a shard"
    results.show(f"payments with a token, {rounds} rounds", headings, rows)
    results.show(
        "payments per CPU-second of the busiest slave",
        ("token", *(f"{slaves} slave{'s' * (slaves > 1)}" for slaves in runs)),
        [
            (name, *(summary(map(_of_busiest, series[name])) for series in runs.values()))
            for name in GROWING
        ],
    )


def _of_busiest(report: LoadReport) -> float:
    slaves = [spent for name, spent in report.cpu_s.items() if name.startswith("slave")]
    return report.transactions / max(slaves)

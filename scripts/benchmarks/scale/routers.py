"""Whether independent contracts run in parallel, although they have one router or one factory.

A small machine has too few cores to show a rate. So each slave's CPU time is counted: the busiest one says how many
calls the cluster could commit if every slave had a core.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from functools import partial
from statistics import median
from typing import Final

import click

from benchmarks.bursts import Bursts, take_turns
from benchmarks.local_cluster import LocalCluster, running_cluster, slowdown_for
from benchmarks.options import count_option
from benchmarks.results import Results, benchmark, console
from benchmarks.rounds import ratio, summary
from benchmarks.scale.spread import Flood, summed_up
from benchmarks.workloads.markets import Markets
from benchmarks.workloads.safes import Safes
from benchmarks.workloads.separate_pairs import SeparatePairs
from cluster.commands.loadtest.workload import Workload

TITLES: Final = {
    "markets": "a market in each shard, called directly",
    "routed": "those markets through one router",
    "v2": "Uniswap v2: one router, one factory",
    "safes": "Safes of one factory",
}
SENDERS_PER_SHARD: Final = 8


@benchmark("routers")
@count_option("--rounds", 3, "bursts that are measured, after one that warms up")
@count_option("--transactions", 2_560, "calls in a burst")
@count_option("--shards", 8, "shards, and of the larger cluster's slaves", least=2)
@count_option("--pairs", 32, "pairs of Uniswap")
@click.option(
    "--only",
    multiple=True,
    type=click.Choice(list(TITLES)),
    help="Run only this load. Can be repeated.",
)
@click.option(
    "--anywhere", is_flag=True, help="Let senders live in any shard, not in their contract's."
)
@click.option(
    "--scattered", is_flag=True, help="Put the two tokens of a pair in different shards."
)
@click.option("--real-time", is_flag=True, help="Leave the clusters' clocks alone.")
def routers(
    results: Results,
    rounds: int,
    transactions: int,
    shards: int,
    pairs: int,
    only: tuple[str, ...],
    anywhere: bool,
    scattered: bool,
    real_time: bool,
) -> None:
    """Call independent contracts that share a router or a factory, on one slave and on many.

    Both clusters stay up, and get bursts in turn. Uniswap and Safe have their published bytecode, which npm fetches.
    """
    workloads = {
        "markets": Markets(is_routed=False, anywhere=anywhere),
        "routed": Markets(is_routed=True, anywhere=anywhere),
        "v2": SeparatePairs(pairs=pairs, anywhere=anywhere, scattered=scattered),
        "safes": Safes(anywhere),
    }
    floods = results.saved["routers"] = {}
    with ExitStack() as stack:
        clusters = {
            slaves: stack.enter_context(
                running_cluster(shards, slaves, slowdown=1 if real_time else slowdown_for(slaves))
            )
            for slaves in (1, shards)
        }
        for name in only or TITLES:
            with console.status(TITLES[name]):
                floods[name] = _measure(clusters, workloads[name], transactions, rounds)
    results.show(
        f"calls per CPU-second of the busiest slave, on {shards} shards",
        ("load", "1 slave", f"{shards} slaves", "gain", "the busiest one's share"),
        [(TITLES[name], *_cells(each[1], each[shards])) for name, each in floods.items()],
    )


def _measure(
    clusters: Mapping[int, LocalCluster], workload: Workload, count: int, rounds: int
) -> dict[int, list[Flood]]:
    plan = {"senders": SENDERS_PER_SHARD * max(clusters), "timeout_s": 600}
    bursts = {
        slaves: partial(Bursts(local, workload, (1 + rounds) * count, **plan).send, count)
        for slaves, local in clusters.items()
    }
    return {
        slaves: list(map(summed_up, own)) for slaves, own in take_turns(bursts, rounds).items()
    }


def _cells(on_one: Sequence[Flood], on_many: Sequence[Flood]) -> tuple[str, ...]:
    one, many = ([each.possible_per_s for each in own] for own in (on_one, on_many))
    share = median(each.share for each in on_many)
    return summary(one), summary(many), ratio(many, one), f"{share:.0%}"

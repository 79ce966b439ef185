"""The rates that real processes keep up, each beside one shard and beside anvil."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

import click

from benchmarks.anvil.program import find_anvil, install_anvil
from benchmarks.cpu_time import US_PER_S, cpu_meter
from benchmarks.options import (
    count_option,
    gas_limit_option,
    pace_option,
    shards_option,
    slaves_option,
)
from benchmarks.ordinary.deployed import traffic_of
from benchmarks.ordinary.flood import SeenBlock, median_wait_ms, rate_of
from benchmarks.ordinary.keys import addresses
from benchmarks.ordinary.loads import LOADS
from benchmarks.ordinary.real_run import RealRun, SignedLoad
from benchmarks.results import Results, benchmark, console
from quarkparsec.errors import Rejected

DEFAULT_LOADS: Final = ("ether", "coin", "swaps")
PER_S_MAX: Final = {"ether": 10_000, "pay": 8_000, "token": 5_000, "pairs": 3_500, "swaps": 3_500}
"""More transactions than two cores can serve."""
OTHER_DAPPS_PER_S_MAX: Final = 5_000
STRETCHES: Final = 6
OURS, ONE_SHARD, ANVIL = "sustained", "one shard", "anvil"
"""The keys of the nodes in the JSON file."""


class Sustained(NamedTuple):
    """The figures of one load on one node."""

    seconds: float
    per_s: float
    slowest_per_s: float
    wait_ms: float
    cpu_us: float


@benchmark("sustained")
@click.option(
    "--load",
    "names",
    multiple=True,
    type=click.Choice(list(LOADS)),
    default=DEFAULT_LOADS,
    help="A load. Can be repeated.",
)
@count_option("--seconds", 20, "seconds that each load lasts on each node")
@count_option("--users", 0, "users of each load; 0 suits the load", least=0)
@count_option("--transactions", 0, "transactions of each load; 0 means enough for two cores", 0)
@shards_option()
@slaves_option
@pace_option
@gas_limit_option
@click.option("--alone", is_flag=True, help="Leave the one shard and anvil out.")
def sustained(
    results: Results,
    names: tuple[str, ...],
    seconds: int,
    users: int,
    transactions: int,
    shards: int,
    slaves: int,
    min_epoch_ms: int | None,
    gas_limit: int | None,
    alone: bool,
) -> None:
    """Keep a new cluster busy with each load, and count what it commits. Then one shard and anvil get the same.

    One account deploys a dapp by transactions, on a chain of new-genesis. The loads from pay on are best cases: the
    genesis file places their contracts, and every user and every payee is new. The time counts from the load's first
    block on, so it includes what the node needs to learn the load. npm installs anvil if it is missing.
    """
    program = None if alone else find_anvil() or install_anvil()
    for name in names:
        signed = _sign(name, seconds, users, transactions, shards, min_epoch_ms, gas_limit)
        nodes = {OURS: signed.on_cluster(shards, slaves)}
        if program:
            nodes |= {ONE_SHARD: signed.on_cluster(1, 1), ANVIL: signed.on_anvil(program)}
        more = "--transactions" if LOADS[name].dapp else "--users"
        for node, starting in nodes.items():
            with starting as run:
                found = measure(run, seconds)
            if found is None:
                raise Rejected(f"{name} was used up at once; raise {more}")
            results.saved.setdefault(node, {})[name] = found
            console.print(f"{name}, {node}: {found.per_s:,.0f} a second", style="dim")
            if found.seconds < seconds and node != ANVIL:  # which may be far faster
                results.misses.append(f"{name} was used up early; raise {more}")
    _show(results, f"sustained rates, {shards} shards on {slaves} slaves")


def _sign(
    name: str,
    seconds: int,
    users: int,
    transactions: int,
    shards: int,
    min_epoch_ms: int | None,
    gas_limit: int | None,
) -> SignedLoad:
    load = LOADS[name]
    backlog = load.backlog_for(shards)
    per_s = PER_S_MAX.get(name, OTHER_DAPPS_PER_S_MAX if load.dapp else PER_S_MAX["token"])
    enough = backlog + seconds * per_s
    users = users or (backlog if load.dapp else enough)
    traffic = traffic_of(load, shards, addresses(users), min_epoch_ms, gas_limit)
    return SignedLoad(traffic, transactions or max(enough, users), backlog)


def measure(run: RealRun, seconds: int) -> Sustained | None:
    """Send a load for `seconds`, and return its figures. None if there were too few blocks for a rate."""
    blocks, meter = run.flood.blocks, cpu_meter(run.node.processes)
    spent_s = []

    def is_over() -> bool:
        if blocks[-1].at_s - blocks[0].at_s < seconds:
            return False
        spent_s.append(meter())  # before the backlog is worked off
        return True

    run.send(is_over)
    spent_s.append(meter())
    if len(blocks) < 2:
        return None
    cpu_us = US_PER_S * sum(spent_s[0].values()) / sum(len(block.waits_s) for block in blocks)
    took_s = blocks[-1].at_s - blocks[0].at_s
    return Sustained(took_s, rate_of(blocks), slowest_rate(blocks), median_wait_ms(blocks), cpu_us)


def _show(results: Results, title: str) -> None:
    others = [node for node in (ONE_SHARD, ANVIL) if node in results.saved]
    rates = "committed/s", *(f"{node}/s" for node in others)
    rows = [
        (
            LOADS[name].label,
            seconds,
            per_s,
            *(results.saved[node][name].per_s for node in others),
            *rest,
        )
        for name, (seconds, per_s, *rest) in results.saved[OURS].items()
    ]
    last = "in the slowest sixth", "wait, p50, ms", "CPU µs each"
    results.show(title, ("load", "seconds", *rates, *last), rows)


def slowest_rate(blocks: Sequence[SeenBlock]) -> float:
    """Return the lowest rate in STRETCHES equal parts of the time."""
    began_s, counts = blocks[0].at_s, [0] * STRETCHES
    stretch_s = (blocks[-1].at_s - began_s) / STRETCHES
    for block in blocks[1:]:
        counts[min(STRETCHES - 1, int((block.at_s - began_s) / stretch_s))] += len(block.waits_s)
    return min(counts) / stretch_s

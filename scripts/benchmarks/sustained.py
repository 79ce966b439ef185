"""The rates that real processes keep for a minute, with ordinary addresses and users who each send once."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

import click

from benchmarks.cpu_time import US_PER_S, cpu_meter
from benchmarks.options import count_option, shards_option, slaves_option
from benchmarks.ordinary.flood import SeenBlock, median_wait_ms, rate_of
from benchmarks.ordinary.loads import LOADS
from benchmarks.ordinary.real_run import prepared
from benchmarks.results import Results, benchmark, console
from quarkparsec.errors import Rejected

USERS_PER_S: Final = {"pay": 6_000, "token": 2_500, "pairs": 2_000}
"""The loads that run by default, with more users than two cores can serve. Other loads get those of a token."""
STRETCHES: Final = 6


class Sustained(NamedTuple):
    """What a load has come to."""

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
    default=list(USERS_PER_S),
    help="A load. Can be repeated.",
)
@count_option("--seconds", 60, "seconds that each load lasts")
@count_option("--users", 0, "users of each load; 0 means enough for two cores", least=0)
@shards_option()
@slaves_option
def sustained(
    results: Results, names: tuple[str, ...], seconds: int, users: int, shards: int, slaves: int
) -> None:
    """Keep a new cluster busy for a minute with each load, and count what it commits.

    Every transaction has another sender, and every payee is new. The time counts from the first block on, so it
    includes what the node needs to learn the load.
    """
    found = results.saved["sustained"] = {}
    for name in names:
        enough = LOADS[name].backlog * shards + seconds * USERS_PER_S.get(
            name, USERS_PER_S["token"]
        )
        found[name] = _measure(name, seconds, users or enough, shards, slaves)
        console.print(f"{name}: {found[name].per_s:,.0f} a second", style="dim")
        if found[name].seconds < seconds:
            results.misses.append(f"the users of {name} were used up early; raise --users")
    results.show(
        f"sustained rates, {shards} shards on {slaves} slaves",
        ("load", "seconds", "committed/s", "in the slowest sixth", "wait, p50, ms", "CPU µs each"),
        [(LOADS[name].title, *each) for name, each in found.items()],
    )


def _measure(name: str, seconds: int, users: int, shards: int, slaves: int) -> Sustained:
    load = LOADS[name]
    with prepared(load, shards, slaves, users, load.backlog * shards) as run:
        blocks, meter = run.flood.blocks, cpu_meter(run.local.processes)
        spent_s = []

        def is_over() -> bool:
            if blocks[-1].at_s - blocks[0].at_s < seconds:
                return False
            spent_s.append(meter())  # before the backlog is worked off
            return True

        run.send(is_over)
        spent_s.append(meter())
    if len(blocks) < 2:
        raise Rejected(f"the users of {name} were used up at once; raise --users")
    cpu_us = US_PER_S * sum(spent_s[0].values()) / sum(len(each.waits_s) for each in blocks)
    took_s = blocks[-1].at_s - blocks[0].at_s
    return Sustained(took_s, rate_of(blocks), slowest_rate(blocks), median_wait_ms(blocks), cpu_us)


def slowest_rate(blocks: Sequence[SeenBlock]) -> float:
    """The lowest rate in STRETCHES equal parts of the time."""
    began_s, counts = blocks[0].at_s, [0] * STRETCHES
    stretch_s = (blocks[-1].at_s - began_s) / STRETCHES
    for each in blocks[1:]:
        counts[min(STRETCHES - 1, int((each.at_s - began_s) / stretch_s))] += len(each.waits_s)
    return min(counts) / stretch_s

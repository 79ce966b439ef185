"""Whether a follower can catch up with a busy producer, in the model."""

from __future__ import annotations

import asyncio
from statistics import fmean
from typing import Final

import click
import msgspec

from benchmarks.local_cluster import scratch_folder
from benchmarks.options import count_option, pace_option
from benchmarks.ordinary.loads import LOADS
from benchmarks.results import Results, benchmark, console
from benchmarks.scale.command import ROUND_TRIP_MS, SIZES, Sizing
from benchmarks.scale.running import run_in
from benchmarks.scale.setting import PREFETCHED_BLOCKS, CaughtUp, Modelled, Setting
from cluster import ROOT

DEFAULT_LOADS: Final = tuple(
    f"{name}-spread" for name in ("coin", "shops", "safes", "relayers", "swaps")
)


@benchmark("scale-follower")
@click.option(
    "--load",
    "names",
    multiple=True,
    type=click.Choice(list(LOADS)),
    default=DEFAULT_LOADS,
    help="A load. Can be repeated.",
)
@click.option(
    "--slaves", type=click.Choice(SIZES), default=16, help="Number of slaves in each cluster."
)
@count_option("--backlog", 0, "transactions without a block, for each shard; 0 suits the load", 0)
@count_option("--warm", 4, "epochs before those that count")
@count_option("--epochs", 4, "epochs that count")
@pace_option
def scale_follower(
    results: Results,
    names: tuple[str, ...],
    slaves: int,
    backlog: int,
    warm: int,
    epochs: int,
    min_epoch_ms: int | None,
) -> None:
    """Model a busy producer, and then a new follower that imports its chain.

    The follower's master fetches and authenticates block ranges from one of the producer's gateways, and its slaves
    recover every sender. The producer only serves meanwhile, so all its time counts as the cost of that.
    """
    produced_epochs = epochs + PREFETCHED_BLOCKS
    sizing = Sizing(0, backlog, warm, produced_epochs, ROUND_TRIP_MS, False, min_epoch_ms)
    found = {name: asyncio.run(_run_both(sizing.setting(name, slaves))) for name in names}
    results.saved["follower"] = {
        name: {"producer": produced._asdict(), "follower": followed._asdict()}
        for name, (produced, followed) in found.items()
    }
    rates, costs = [], []
    for name, (produced, followed) in found.items():
        title, (master,) = LOADS[name].title, followed.busy["master"]
        multiple = f"{followed.per_s / produced.per_s:.2f}"
        busy = f"{fmean(followed.busy['slave']):.0%}", f"{master:.0%}"
        rates.append(
            (title, produced.per_s, followed.per_s, multiple, *busy, followed.per_s / master)
        )
        serving = [followed.serving_us[kind] for kind in ("gateway", "master", "slave")]
        costs.append((title, *(f"{time_us:.1f}" for time_us in serving)))
    first = "load", "producer/s", "follower/s", "× the producer"
    results.show(
        f"a follower that catches up, with {slaves} slaves like its producer, in the model",
        (*first, "slaves busy", "master busy", "a busy master/s"),
        rates,
    )
    results.show(
        "the producer's time for each transaction that it serves",
        ("load", "one gateway, µs", "master, µs", "all slaves, µs"),
        costs,
    )


async def _run_both(setting: Setting) -> tuple[Modelled, CaughtUp]:
    with scratch_folder() as folder:
        (folder / "setting.json").write_bytes(msgspec.json.encode(setting))
        await run_in(folder, f"the producer of {setting.load}", ROOT)
        await run_in(folder, f"the follower of {setting.load}", ROOT, "follower.model")
        produced = msgspec.json.decode((folder / "modelled.json").read_bytes(), type=Modelled)
        followed = msgspec.json.decode((folder / "caught_up.json").read_bytes(), type=CaughtUp)
    console.print(
        f"{setting.load}: {produced.per_s:,.0f} a second, followed at {followed.per_s:,.0f}",
        style="dim",
    )
    return produced, followed

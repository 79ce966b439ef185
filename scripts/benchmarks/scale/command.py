"""The command line of the model of large clusters."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import click
import msgspec

from benchmarks.cpu_time import US_PER_S
from benchmarks.options import count_option
from benchmarks.results import Results, benchmark, console
from benchmarks.scale.costs import EpochCosts, MeasuredCosts
from benchmarks.scale.measuring import measure_costs
from benchmarks.scale.model import (
    PARSEC_HOSTS,
    PARSEC_PER_S,
    AssumedWorld,
    Prediction,
    TokenUse,
    assumptions,
    predict,
)
from benchmarks.scale.plot import plot, rounded
from cluster.commands.loadtest.options import Decorator, transactions_option
from cluster.options import UserPath
from quarkparsec.errors import InvalidInput


class _SavedRun(msgspec.Struct):
    costs: MeasuredCosts


def _assumed(name: str, default: float, what: str) -> Decorator:
    return click.option(
        name, type=click.FloatRange(0, 100), default=default, help=f"Assumed {what}."
    )


@benchmark("scale")
@transactions_option(4_000)
@count_option("--shards", 16, "shards of the larger cluster that is measured", least=4)
@count_option("--epochs", 20, "epochs, roughly, in each measurement of fixed costs")
@_assumed("--latency-ms", 0.25, "time that a message travels")
@_assumed("--sync-ms", 1, "time of a synced write")
@_assumed("--straggler-percent", 1, "share of steps in which a shard is slow")
@click.option(
    "--costs", type=UserPath(), help="Take the costs from the JSON file of an earlier run."
)
@click.option(
    "--plot", type=UserPath(), default="bench-results/scale.svg", help="The picture: SVG or PNG."
)
def scale(results: Results, **given: Any) -> None:
    """Measure costs here, and simulate up to 128 hosts. This is a model."""
    if given["costs"]:
        costs = _read_costs(given["costs"])
    else:
        costs = measure_costs(given["shards"], given["epochs"], given["transactions"])
    _show_epoch(results, costs.epoch)
    _show_transfers(results, costs)
    console.print("A cost of 0 was lost in the noise. More --epochs and --transactions help.")
    console.print("Lending can only pay if it costs the token's slave less than executing does.\n")
    world = AssumedWorld(*(given[name] for name in AssumedWorld._fields))
    console.print("The rest is a model. No such cluster has run. It assumes:", style="bold")
    console.print("".join(f"- {each}\n" for each in assumptions(world)), soft_wrap=True)
    predicted = {
        use: predict(use, costs, world)
        for use in TokenUse
        if costs.spread or use is not TokenUse.SPREAD
    }
    for use, by_hosts in predicted.items():
        _show_model(results, use, by_hosts)
    console.print(
        f"PArSEC has published {PARSEC_PER_S:,}/s, measured on {PARSEC_HOSTS} real hosts."
    )
    results.saved.update(
        costs=msgspec.to_builtins(costs), assumptions=assumptions(world), model=predicted
    )
    plot(predicted, given["plot"])
    console.print(f"The picture is in {given['plot']}.")


def _read_costs(path: Path) -> MeasuredCosts:
    try:
        return msgspec.json.decode(path.read_bytes(), type=_SavedRun).costs
    except (OSError, msgspec.DecodeError) as error:
        raise InvalidInput(f"cannot read costs from {path}: {error}") from error


def _show_epoch(results: Results, costs: EpochCosts) -> None:
    rows = {
        "the master": costs.master.base,
        "the master, per shard": costs.master.per_shard,
        "the master, per shard with lane 2 or 3": costs.lane_master,
        "each gateway": costs.gateway.base,
        "each gateway, per shard": costs.gateway.per_shard,
        "each shard": costs.shard,
        "each shard, for lane 2 or 3": costs.lane_shard,
        "each shard, per shard that it sends to": costs.exchange,
    }
    results.show(
        "measured: an epoch", ("", "CPU µs"), [(name, _us(each)) for name, each in rows.items()]
    )


def _show_transfers(results: Results, costs: MeasuredCosts) -> None:
    loads = {
        "within a shard": costs.in_shard,
        "token's shard executes": costs.across,
        "token's shard lends": costs.lent,
        "Lua, to another shard": costs.lua,
        **({"spread, to random accounts": costs.spread} if costs.spread else {}),
    }
    rows = [
        (
            name,
            each.gas,
            *map(_us, (each.gateway, each.home + each.token)),
            _us(each.token) if name.startswith("token") else "",
        )
        for name, each in loads.items()
    ]
    results.show(
        "measured: CPU µs per ERC-20 transfer",
        ("", "gas", "gateway", "all slaves", "token's slave"),
        rows,
    )


def _show_model(results: Results, use: TokenUse, by_hosts: Mapping[int, Prediction]) -> None:
    rows = [
        (
            str(hosts),
            rounded(each.per_s),
            f"{each.shards}, {each.gateways}",
            each.epoch_s * 1_000,
            f"{each.busy['master']:.0%}",
            f"{each.busy['slaves']:.0%}",
            each.limit,
        )
        for hosts, each in by_hosts.items()
    ]
    headings = (
        "hosts",
        "transfers/s",
        "shards, gateways",
        "epoch, ms",
        "master busy",
        "slave busy",
        "limit",
    )
    results.show(f"model: {use}", headings, rows)


def _us(seconds: float) -> str:
    return f"{seconds * US_PER_S:,.0f}"

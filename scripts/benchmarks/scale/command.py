"""The command line of the model of large clusters."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from statistics import median
from typing import Any, Final

import click
import msgspec

from benchmarks.cpu_time import US_PER_S
from benchmarks.options import count_option
from benchmarks.results import Results, benchmark, console
from benchmarks.rounds import summary
from benchmarks.scale.costs import EpochCosts, MeasuredCosts, TransferCosts
from benchmarks.scale.measuring import CHECKED_SLAVES, ScaleSizes, measure_check, measure_costs
from benchmarks.scale.model import (
    HOSTS,
    PARSEC_HOSTS,
    PARSEC_PER_S,
    AssumedWorld,
    Prediction,
    TokenUse,
    assumptions,
    per_busiest_s,
    predict,
)
from benchmarks.scale.plot import plot, rounded
from benchmarks.scale.spread import Flood
from cluster.commands.loadtest.options import Decorator, transactions_option
from cluster.options import UserPath
from quarkparsec.errors import InvalidInput

EPOCH_ROWS: Final[Mapping[str, Callable[[EpochCosts], float]]] = {
    "the master": lambda costs: costs.master.base,
    "the master, per shard": lambda costs: costs.master.per_shard,
    "the master, per shard with lane 2 or 3": lambda costs: costs.lane_master,
    "each gateway": lambda costs: costs.gateway.base,
    "each gateway, per shard": lambda costs: costs.gateway.per_shard,
    "each shard": lambda costs: costs.shard,
    "each shard, for lane 2 or 3": lambda costs: costs.lane_shard,
    "each shard, per shard that it sends to": lambda costs: costs.exchange,
}
TRANSFER_ROWS: Final[Mapping[str, Callable[[MeasuredCosts], TransferCosts]]] = {
    "within a shard": lambda costs: costs.in_shard,
    "token's shard executes": lambda costs: costs.across,
    "token's shard lends": lambda costs: costs.lent,
    "Lua, to another shard": lambda costs: costs.lua,
    "unspread, to new accounts": lambda costs: costs.unspread,
    "spread, to new accounts": lambda costs: costs.spread,
}
CHECKED: Final = {"unspread": TokenUse.SOLIDITY, "spread": TokenUse.SPREAD}


class _SavedRun(msgspec.Struct):
    costs: list[MeasuredCosts]


def _assumed(name: str, default: float, what: str) -> Decorator:
    return click.option(
        name, type=click.FloatRange(0, 100), default=default, help=f"Assumed {what}."
    )


@benchmark("scale")
@count_option("--rounds", 3, "times that each cost is measured")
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
    """Measure costs here, and simulate up to 128 hosts. This is a model.

    It runs once with the costs of each round, which gives its range. Exits with status 1 if the model and a real
    cluster disagree on whether a spread token is faster than an unspread one.
    """
    sizes = ScaleSizes(*(given[name] for name in ScaleSizes._fields))
    costs = _read_costs(given["costs"]) if given["costs"] else measure_costs(sizes)
    _show_costs(results, costs)
    console.print("Lending can only pay if it costs the token's slave less than executing does.\n")
    world = AssumedWorld(*(given[name] for name in AssumedWorld._fields))
    console.print("The rest is a model. No such cluster has run. It assumes:", style="bold")
    console.print("".join(f"- {each}\n" for each in assumptions(world)), soft_wrap=True)
    predicted = {use: _predict_rounds(use, costs, world) for use in TokenUse}
    for use, by_hosts in predicted.items():
        _show_model(results, use, by_hosts)
    if not given["costs"]:
        check_model(results, measure_check(sizes), costs, world)
    console.print(
        f"PArSEC has published {PARSEC_PER_S:,}/s, measured on {PARSEC_HOSTS} real hosts."
    )
    results.saved.update(
        costs=msgspec.to_builtins(costs), assumptions=assumptions(world), model=predicted
    )
    plot(predicted, given["plot"])
    console.print(f"The picture is in {given['plot']}.")


def _read_costs(path: Path) -> list[MeasuredCosts]:
    try:
        return msgspec.json.decode(path.read_bytes(), type=_SavedRun).costs
    except (OSError, msgspec.DecodeError) as error:
        raise InvalidInput(f"cannot read costs from {path}: {error}") from error


def _show_costs(results: Results, rounds: Sequence[MeasuredCosts]) -> None:
    results.show(
        f"measured: an epoch, {len(rounds)} rounds",
        ("", "CPU µs"),
        [(name, _us([cost(each.epoch) for each in rounds])) for name, cost in EPOCH_ROWS.items()],
    )
    results.show(
        "measured: CPU µs of an ERC-20 transfer by process, without its epochs",
        ("", "gas", "gateway", "all slaves", "token's slave"),
        [(name, *_cells(list(map(cost, rounds)))) for name, cost in TRANSFER_ROWS.items()],
    )


def _cells(rounds: Sequence[TransferCosts]) -> tuple[float, str, str, str]:
    token_s = [each.token for each in rounds]
    return (
        median(each.gas for each in rounds),
        _us([each.gateway for each in rounds]),
        _us([each.home + each.token for each in rounds]),
        _us(token_s) if any(token_s) else "",
    )


def _predict_rounds(
    use: TokenUse, costs: Sequence[MeasuredCosts], world: AssumedWorld
) -> dict[int, list[Prediction]]:
    """For each number of hosts, the predictions of all rounds, from the slowest to the fastest."""
    rounds = [predict(use, each, world) for each in costs]
    return {
        hosts: sorted((each[hosts] for each in rounds), key=lambda each: each.per_s)
        for hosts in HOSTS
    }


def _show_model(
    results: Results, use: TokenUse, by_hosts: Mapping[int, Sequence[Prediction]]
) -> None:
    rows = []
    for hosts, rounds in by_hosts.items():
        middle = rounds[len(rounds) // 2]
        rows.append(
            (
                str(hosts),
                summary(rounded(each.per_s) for each in rounds),
                f"{middle.shards}, {middle.gateways}",
                middle.epoch_s * 1_000,
                f"{middle.busy['master']:.0%}",
                f"{middle.busy['slaves']:.0%}",
                middle.limit,
            )
        )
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


def check_model(
    results: Results,
    floods: Mapping[str, Sequence[Flood]],
    costs: Sequence[MeasuredCosts],
    world: AssumedWorld,
) -> None:
    """Show the model beside a real cluster, and note a miss if another token is the faster one there."""
    measured = {name: [each.possible_per_s for each in floods[name]] for name in CHECKED}
    modelled = {
        name: [per_busiest_s(use, CHECKED_SLAVES, each, world) for each in costs]
        for name, use in CHECKED.items()
    }
    results.show(
        f"model and measurement: transfers per CPU-second of the busiest of {CHECKED_SLAVES} slaves",
        ("token", "measured", "by the model"),
        [(name, summary(measured[name]), summary(modelled[name])) for name in CHECKED],
    )
    if _fastest(measured) != _fastest(modelled):
        results.misses.append(
            f"the {_fastest(measured)} token was faster, but by the model the {_fastest(modelled)} one is"
        )


def _fastest(rates: Mapping[str, Sequence[float]]) -> str:
    return max(rates, key=lambda name: median(rates[name]))


def _us(seconds: Sequence[float]) -> str:
    """Small costs have a decimal, so that none is rounded to 0."""
    return summary((each * US_PER_S for each in seconds), int(min(seconds) * US_PER_S < 10))

"""The model's throughput over the number of hosts, as a picture."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from statistics import median
from typing import Final

from matplotlib.ticker import LogLocator

from benchmarks.charts import BLUE, GREEN, GRID, INK, ORANGE, PURPLE, new_chart, save_chart
from benchmarks.scale.model import CORES, HOSTS, PARSEC_HOSTS, PARSEC_PER_S, Prediction, TokenUse

COLOURS: Final = {
    TokenUse.PER_SHARD: BLUE,
    TokenUse.LUA: GREEN,
    TokenUse.SPREAD: PURPLE,
    TokenUse.SOLIDITY: ORANGE,
}


def plot(results: Mapping[TokenUse, Mapping[int, Sequence[Prediction]]], path: Path) -> None:
    """Write the picture in the format that the path's suffix names. A band shows the range of the rounds."""
    figure = new_chart()
    axes = figure.subplots()
    for use, by_hosts in results.items():
        by_round = [[each.per_s for each in rounds] for rounds in by_hosts.values()]
        rates = [median(each) for each in by_round]
        least, most = [min(each) for each in by_round], [max(each) for each in by_round]
        axes.fill_between(list(by_hosts), least, most, color=COLOURS[use], alpha=0.2, linewidth=0)
        label = f"{use}: {rounded(rates[-1]):,.0f}"
        axes.loglog(
            list(by_hosts), rates, "o-", color=COLOURS[use], linewidth=2, markersize=4, label=label
        )
    axes.plot(
        PARSEC_HOSTS, PARSEC_PER_S, "D", color=INK, label=f"PArSEC, as published: {PARSEC_PER_S:,}"
    )
    axes.set_title("ERC-20 transfers per second: a model", weight="bold", loc="left", pad=20)
    axes.text(
        0,
        1.02,
        "simulated from costs measured on one machine, without replicas",
        transform=axes.transAxes,
        size=9,
        color=INK,
    )
    figure.legend(
        loc="outside lower center", ncols=2, frameon=False, fontsize=9, labelcolor="linecolor"
    )
    axes.set_xticks(HOSTS, map(str, HOSTS))
    axes.set_xlabel(f"hosts with {CORES} cores", color=INK)
    axes.yaxis.set_major_locator(LogLocator(subs=(1, 3)))
    axes.yaxis.set_major_formatter("{x:,.0f}")
    axes.margins(x=0.03, y=0.1)
    axes.grid(axis="y", color=GRID)
    save_chart(figure, path)


def rounded(per_s: float) -> float:
    """A rate with the two digits that the model is good for."""
    return float(f"{per_s:.2g}")

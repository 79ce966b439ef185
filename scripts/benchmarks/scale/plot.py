"""The model's throughput over the number of hosts, as a picture."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Final

from matplotlib import rc_context
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import LogLocator

from benchmarks.scale.model import CORES, HOSTS, PARSEC_HOSTS, PARSEC_PER_S, Prediction, TokenUse

COLOURS: Final = {
    TokenUse.PER_SHARD: "#0969da",
    TokenUse.LUA: "#1a7f37",
    TokenUse.SOLIDITY: "#bc4c00",
}
INK: Final = "#424a53"


def plot(results: Mapping[TokenUse, Mapping[int, Prediction]], path: Path) -> None:
    """Write the picture in the format that the path's suffix names."""
    figure = Figure(figsize=(7, 4), dpi=130, layout="constrained")
    axes = figure.subplots()
    for use, by_hosts in results.items():
        rates = [each.per_s for each in by_hosts.values()]
        label = f"{use}: {float(f'{rates[-1]:.2g}'):,.0f}"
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
    _decorate(axes)
    path.parent.mkdir(parents=True, exist_ok=True)
    with rc_context({"svg.fonttype": "none", "svg.hashsalt": "scale"}):
        figure.savefig(path, metadata={"Date": None})


def _decorate(axes: Axes) -> None:
    axes.set_xticks(HOSTS, map(str, HOSTS))
    axes.set_xlabel(f"hosts with {CORES} cores", color=INK)
    axes.yaxis.set_major_locator(LogLocator(subs=(1, 3)))
    axes.yaxis.set_major_formatter("{x:,.0f}")
    axes.minorticks_off()
    axes.tick_params(length=0, colors=INK, labelsize=9)
    axes.set_frame_on(False)
    axes.margins(x=0.03, y=0.1)
    axes.grid(axis="y", color="#e1e4e8")

"""The page's chart: multiples of one shard against slaves. Its file depends only on what is drawn."""

from collections.abc import Mapping
from pathlib import Path
from typing import Final

from matplotlib import rc_context
from matplotlib.figure import Figure
from matplotlib.ticker import LogLocator, StrMethodFormatter

INK: Final = "#424a53"
GRID: Final = "#e1e4e8"


def draw(multiples: Mapping[str, Mapping[int, float]], path: Path) -> None:
    """Draw a line for each load, from its multiples by the number of slaves."""
    figure = Figure(figsize=(7, 5), layout="constrained")
    axes = figure.add_subplot(xscale="log", yscale="log")
    sizes = sorted({size for own in multiples.values() for size in own})
    for label, own in multiples.items():
        axes.plot(list(own), list(own.values()), "o-", markersize=4, label=label)
    axes.plot(sizes, sizes, ":", color=INK, linewidth=0.8, label="linear growth")
    axes.axhline(1, color=INK, linewidth=0.8)
    axes.set_xticks(sizes, list(map(str, sizes)))
    axes.set_xlabel("slaves, each with one shard", color=INK)
    axes.set_ylabel("multiples of one busy shard", color=INK)
    axes.yaxis.set_major_locator(LogLocator(base=2))
    axes.yaxis.set_major_formatter(StrMethodFormatter("{x:g} ×"))
    axes.grid(color=GRID)
    axes.minorticks_off()
    axes.tick_params(length=0, colors=INK, labelsize=9)
    axes.set_frame_on(False)
    figure.legend(loc="outside lower center", frameon=False, fontsize=8, labelcolor=INK)
    with rc_context({"svg.fonttype": "none", "svg.hashsalt": "quarkparsec"}):
        figure.savefig(path, metadata={"Date": None})

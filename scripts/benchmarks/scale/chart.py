"""The model's chart: rate against slaves."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from matplotlib.ticker import LogLocator, StrMethodFormatter

from benchmarks.charts import GRID, INK, new_chart, save_chart


def draw(rates: Mapping[str, Mapping[int, float]], path: Path) -> None:
    """Draw a line for each load, from its rates by the number of slaves. Linear growth is dotted."""
    figure = new_chart(height_inches=4.6)
    axes = figure.add_subplot(xscale="log", yscale="log")
    sizes = sorted({size for own in rates.values() for size in own})
    for title, own in rates.items():
        (line,) = axes.plot(list(own), list(own.values()), marker="o", markersize=4, label=title)
        fewest = min(own)
        linear = [own[fewest] * size / fewest for size in own]
        axes.plot(list(own), linear, ":", color=line.get_color(), linewidth=0.8)
    axes.plot([], [], ":", color=INK, linewidth=0.8, label="linear growth")
    axes.set_title("A model, not a measurement: a core for each process", loc="left", color=INK)
    axes.set_xticks(sizes, list(map(str, sizes)))
    axes.set_xlabel("slaves, each with one shard", color=INK)
    axes.set_ylabel("committed a second", color=INK)
    axes.yaxis.set_major_locator(LogLocator(subs=(1, 2, 5)))
    axes.yaxis.set_major_formatter(StrMethodFormatter("{x:,.0f}"))
    axes.grid(color=GRID)
    figure.legend(loc="outside lower center", ncols=3, frameon=False, fontsize=8, labelcolor=INK)
    save_chart(figure, path)

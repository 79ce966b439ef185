"""Throughput over the number of cores, as a picture."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from statistics import median

from benchmarks.charts import BLUE, GRID, INK, new_chart, save_chart


def plot(rates: Mapping[int, Sequence[float]], path: Path) -> None:
    """Draw the median and the range of each number of cores, in the format that the path's suffix names."""
    figure, cores = new_chart(), list(rates)
    axes = figure.subplots()
    medians = [median(each) for each in rates.values()]
    linear = [medians[0] * each / cores[0] for each in cores]
    axes.plot(cores, linear, "--", color=INK, linewidth=1, label="if it grew with the cores")
    axes.plot(cores, medians, "o-", color=BLUE, linewidth=2, label="measured: median and range")
    axes.vlines(cores, list(map(min, rates.values())), list(map(max, rates.values())), color=BLUE)
    axes.set_title("Payments per second on one machine", weight="bold", loc="left")
    axes.set_xticks(cores, map(str, cores))
    axes.set_xlabel("cores", color=INK)
    axes.set_ylim(bottom=0)
    axes.yaxis.set_major_formatter("{x:,.0f}")
    axes.grid(axis="y", color=GRID)
    axes.legend(frameon=False, fontsize=9, labelcolor="linecolor")
    save_chart(figure, path)

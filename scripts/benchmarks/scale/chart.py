"""The model's chart: multiples of one shard against slaves."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from matplotlib.ticker import LogLocator, StrMethodFormatter

from benchmarks.charts import GRID, INK, new_chart, save_chart
from benchmarks.ordinary.loads import LOADS


def draw(rates: Mapping[str, Mapping[int, float]], path: Path) -> None:
    """Draw a line for each load, from its rates by the number of slaves. Best cases come last, and are dashed.

    Each rate is divided by that of the same load on the fewest slaves. On one slave, that load spreads nothing.
    """
    figure = new_chart(height_inches=5)
    axes = figure.add_subplot(xscale="log", yscale="log")
    sizes = sorted({size for own in rates.values() for size in own})
    fewest = sizes[0]
    for name in sorted(rates, key=lambda load: LOADS[load].dapp is None):
        own, load = rates[name], LOADS[name]
        base = rates[load.whole] if load.whole and fewest == 1 else own
        multiples = [rate / base[fewest] for rate in own.values()]
        if load.dapp and len(own) < len(
            sizes
        ):  # it has run only as the unit of its spread variant
            continue
        style = "s-." if load.whole else "o-" if load.dapp else "o--"
        axes.plot(list(own), multiples, style, markersize=4, label=load.label)
    linear = [size / fewest for size in sizes]
    axes.plot(sizes, linear, ":", color=INK, linewidth=0.8, label="linear growth")
    axes.axhline(1, color=INK, linewidth=0.8)
    axes.set_title("A model, not a measurement: a core for each process", loc="left", color=INK)
    axes.set_xticks(sizes, list(map(str, sizes)))
    axes.set_xlabel("slaves, each with one shard", color=INK)
    unit = "one shard" if fewest == 1 else f"{fewest} shards"
    axes.set_ylabel(f"multiples of the same load on {unit}", color=INK)
    axes.yaxis.set_major_locator(LogLocator(base=2))
    axes.yaxis.set_major_formatter(StrMethodFormatter("{x:g} ×"))
    axes.grid(color=GRID)
    figure.legend(loc="outside lower center", ncols=2, frameon=False, fontsize=8, labelcolor=INK)
    save_chart(figure, path)

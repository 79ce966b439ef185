"""Draws the throughputs of docs/performance.md, whose tables are the only source of the picture's numbers."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

import click

from benchmarks.charts import BLUE, GRID, INK, ORANGE, new_chart, save_chart
from benchmarks.report.manual import PAGE, PICTURES, batched_writes, parts_of, tables_of
from benchmarks.rounds import without_range
from cluster import ROOT
from cluster.options import UserPath

PICTURE: Final = PICTURES / "standings.svg"


@click.command()
@click.option("--plot", type=UserPath(), default=ROOT / PICTURE, help="Where the picture goes.")
def standings(plot: Path) -> None:
    """Draw the manual's comparison with other nodes. This measures nothing."""
    draw((ROOT / PAGE).read_text(), plot)


def draw(page: str, path: Path) -> None:
    """Draw measured, published and modelled rates, each in a panel of its own."""
    measured = {
        f"{node}\n{load}": row[f"{node}/s"]
        for load, row in batched_writes(page).items()
        for node in ("QuarkParsec", "anvil")
        if f"{node}/s" in row
    }
    published = {
        f"{row['node']} on {row['on']}\n{row['load']}": row["per second"]
        for row in tables_of(page)["published by others"]
    }
    modelled = {
        f"QuarkParsec on {rows[-1]['hosts']} hosts\nERC-20, {title.removeprefix('model: ')}": rows[
            -1
        ]["transfers/s"]
        for title, rows in tables_of(parts_of(page)["model"]).items()
        if title.startswith("model: ")
    }
    panels = {
        "measured on one machine, in batches": (measured, BLUE),
        "published by others": (published, INK),
        "modelled: no such cluster has run": (modelled, ORANGE),
    }
    heights = [len(rates) for rates, _ in panels.values()]
    figure = new_chart(8, 1.8 + 0.4 * sum(heights))
    figure.suptitle("Transactions per second, on a logarithmic scale", weight="bold")
    all_axes = figure.subplots(len(panels), sharex=True, height_ratios=heights)
    for axes, (title, (rates, colour)) in zip(all_axes, panels.items(), strict=True):
        for line, printed in enumerate(map(without_range, rates.values())):
            per_s = int(re.sub(r"\D", "", printed))
            axes.semilogx(per_s, line, "o", color=colour)
            axes.text(per_s * 1.15, line, printed, va="center", color=colour, size=9)
        axes.set_title(title, loc="left", color=colour, size=10, weight="bold")
        axes.set_yticks(range(len(rates)), list(rates))
        axes.set_ylim(len(rates) - 0.5, -0.5)
        axes.xaxis.set_major_formatter("{x:,.0f}")
        axes.margins(x=0.17)
        axes.grid(axis="x", color=GRID)
    save_chart(figure, path)

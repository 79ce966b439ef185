"""Draws the table of throughputs in docs/performance.md, which is the only source of the picture's numbers."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final, NamedTuple

import click
from matplotlib import rc_context
from matplotlib.figure import Figure

from benchmarks.scale.plot import INK
from cluster import ROOT
from cluster.options import UserPath

PAGE: Final = ROOT / "docs" / "performance.md"
PICTURE: Final = ROOT / "docs" / "pictures" / "standings.svg"

_MARKS: Final = {
    "measured": ("o", "#0969da", "#0969da"),
    "published": ("D", INK, INK),
    "modelled": ("o", "#bc4c00", "white"),
}
"""Shape, edge and filling, by where a number comes from."""

_ROW: Final = re.compile(
    rf"^\| (.+) \| (.+) \| (.+) \| ([\d,]+\+?) \| ({'|'.join(_MARKS)}) \|$", re.MULTILINE
)


class _Throughput(NamedTuple):
    node: str
    load: str
    machines: str
    printed: str
    origin: str

    @property
    def per_s(self) -> int:
        return int(re.sub(r"\D", "", self.printed))


@click.command()
@click.option("--plot", type=UserPath(), default=PICTURE, help="Where the picture goes.")
def standings(plot: Path) -> None:
    """Draw the manual's comparison with other nodes. This measures nothing."""
    rows = [_Throughput(*cells) for cells in _ROW.findall(PAGE.read_text())]
    figure = Figure(figsize=(8, 1 + 0.4 * len(rows)), dpi=130, layout="constrained")
    axes = figure.subplots()
    marks = {}
    for line, row in enumerate(rows):
        shape, edge, filling = _MARKS[row.origin]
        (marks[row.origin],) = axes.semilogx(row.per_s, line, shape, color=edge, mfc=filling)
        axes.text(row.per_s * 1.2, line, row.printed, va="center", color=edge, size=9)
    labels = [f"{row.node} on {row.machines}\n{row.load}" for row in rows]
    axes.set_yticks(range(len(rows)), labels)
    axes.invert_yaxis()
    axes.xaxis.set_major_formatter("{x:,.0f}")
    axes.minorticks_off()
    axes.tick_params(length=0, colors=INK, labelsize=9)
    axes.set_frame_on(False)
    axes.margins(x=0.17)
    axes.grid(axis="x", color="#e1e4e8")
    axes.set_title("Transactions per second, on a logarithmic scale", weight="bold", loc="left")
    figure.legend(marks.values(), marks, loc="outside lower right", ncols=3, frameon=False)
    with rc_context({"svg.fonttype": "none", "svg.hashsalt": "standings"}):
        figure.savefig(plot, metadata={"Date": None})

"""What the charts share: their look, and a file that depends only on what is drawn."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from matplotlib import rc_context
from matplotlib.figure import Figure

INK: Final = "#424a53"
GRID: Final = "#e1e4e8"
DOTS_PER_INCH: Final = 150


def new_chart(width_inches: float = 7, height_inches: float = 4) -> Figure:
    return Figure(figsize=(width_inches, height_inches), dpi=DOTS_PER_INCH, layout="constrained")


def save_chart(figure: Figure, path: Path) -> None:
    """Write a chart in the format that the path's suffix names. The folder is made if need be."""
    for axes in figure.axes:
        axes.minorticks_off()
        axes.tick_params(length=0, colors=INK, labelsize=9)
        axes.set_frame_on(False)
    path.parent.mkdir(parents=True, exist_ok=True)
    with rc_context({"svg.fonttype": "none", "svg.hashsalt": "quarkparsec"}):
        figure.savefig(path, metadata={"Date": None})

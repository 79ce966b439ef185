"""Turns the figures of several rounds into one: their median with their range, or the mean of their ratios."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Sequence
from statistics import fmean, median, stdev
from typing import Final

from benchmarks.results import Figures
from quarkparsec.errors import Rejected

_NUMBER: Final = re.compile(r"\d[\d,]*(?:\.(\d+))?")
_RANGE: Final = re.compile(r" \([\d,.]+ to [\d,.]+\)")


def summary(values: Iterable[float], digits: int = 0) -> str:
    """A median with its range, such as "1,200 (1,150 to 1,310)". There is no range if all rounds agree."""
    ordered = sorted(values)
    middle, least, most = (
        f"{each:,.{digits}f}" for each in (median(ordered), ordered[0], ordered[-1])
    )
    return middle if least == most else f"{middle} ({least} to {most})"


def ratio(above: Iterable[float], below: Iterable[float]) -> str:
    """The geometric mean of the rounds' ratios, with its standard error if there are several: "0.85 ± 0.02"."""
    logs = [math.log(one / other) for one, other in zip(above, below, strict=True)]
    mean = math.exp(fmean(logs))
    if len(logs) == 1:
        return f"{mean:.2f}"
    return f"{mean:.2f} ± {mean * stdev(logs) / math.sqrt(len(logs)):.2f}"


def without_range(cell: str) -> str:
    """Only the medians of a cell."""
    return _RANGE.sub("", cell)


def merged(rounds: Sequence[Figures]) -> Figures:
    """One table from the same table of several runs. Raises Rejected if they differ in more than their figures."""
    first = rounds[0]
    if any(len(each.rows) != len(first.rows) for each in rounds):
        raise Rejected(f"the rounds have different rows in the table {first.title!r}")
    rows = [
        [_merged_cell(cells) for cells in zip(*same_rows, strict=True)]
        for same_rows in zip(*(each.rows for each in rounds), strict=True)
    ]
    return first._replace(rows=rows)


def _merged_cell(cells: Sequence[str]) -> str:
    """A cell may have several figures, such as "20 / 24"."""
    if len(set(cells)) == 1:
        return cells[0]
    if len({_NUMBER.sub("0", each) for each in cells}) > 1:
        raise Rejected(f"the rounds differ in more than their figures: {', '.join(cells)}")
    figures = zip(*map(_NUMBER.finditer, cells), strict=True)
    return _NUMBER.sub(lambda _: _merged_figure(next(figures)), cells[0])


def _merged_figure(found: Sequence[re.Match[str]]) -> str:
    digits = max(len(each[1] or "") for each in found)
    return summary((float(each[0].replace(",", "")) for each in found), digits)

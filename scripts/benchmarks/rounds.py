"""Turns the figures of several rounds into one: their median with their range, or the mean of their ratios."""

from __future__ import annotations

import math
from collections.abc import Iterable
from statistics import fmean, median, stdev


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

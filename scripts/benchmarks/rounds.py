"""The order of a benchmark's rounds, and their figures as one: a median with its range, or a mean of ratios."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from statistics import fmean, median, stdev
from typing import TypeVar

_Case = TypeVar("_Case")


def interleave(cases: Sequence[_Case], rounds: int) -> Iterator[tuple[_Case, bool]]:
    """Yield each case for each round, and whether it counts. With several rounds, a warm-up comes first.

    Every second round goes backwards, so that a growing chain or a drifting machine favours no case.
    """
    if rounds > 1:
        yield cases[0], False
    for number in range(rounds):
        yield from ((case, True) for case in cases[:: -1 if number % 2 else 1])


def middle(rounds: Sequence[_Case], key: Callable[[_Case], float]) -> _Case:
    """Return the round with the median figure. Of two in the middle, it is the lower one."""
    return sorted(rounds, key=key)[(len(rounds) - 1) // 2]


def summary(values: Iterable[float], digits: int = 0) -> str:
    """Return a median with its range, such as "1,200 (1,150 to 1,310)". There is no range if all rounds agree."""
    ordered = sorted(values)
    usual, least, most = (
        f"{value:,.{digits}f}" for value in (median(ordered), ordered[0], ordered[-1])
    )
    return usual if least == most else f"{usual} ({least} to {most})"


def ratio(above: Iterable[float], below: Iterable[float]) -> str:
    """Return the geometric mean of the rounds' ratios, with its standard error if they differ: "0.85 ± 0.02"."""
    logs = [
        math.log(numerator / denominator)
        for numerator, denominator in zip(above, below, strict=True)
    ]
    mean = math.exp(fmean(logs))
    if len(set(logs)) == 1:
        return f"{mean:.2f}"
    return f"{mean:.2f} ± {mean * stdev(logs) / math.sqrt(len(logs)):.2f}"

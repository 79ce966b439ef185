"""The order of a benchmark's rounds, and their figures as one: a median with its range, or a mean of ratios."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from statistics import fmean, median, stdev
from typing import TypeVar

_Case = TypeVar("_Case")


def in_turn(cases: Sequence[_Case], rounds: int) -> Iterator[tuple[_Case, bool]]:
    """Each case for each round, and whether it counts. Several rounds begin with a warm-up, which doesn't.

    Every second round goes backwards, so that a growing chain or a drifting machine favours no case.
    """
    if rounds > 1:
        yield cases[0], False
    for number in range(rounds):
        yield from ((case, True) for case in cases[:: -1 if number % 2 else 1])


def middle(rounds: Sequence[_Case], key: Callable[[_Case], float]) -> _Case:
    """The round with the median figure. Of two in the middle, it is the lower one."""
    return sorted(rounds, key=key)[(len(rounds) - 1) // 2]


def summary(values: Iterable[float], digits: int = 0) -> str:
    """A median with its range, such as "1,200 (1,150 to 1,310)". There is no range if all rounds agree."""
    ordered = sorted(values)
    usual, least, most = (
        f"{value:,.{digits}f}" for value in (median(ordered), ordered[0], ordered[-1])
    )
    return usual if least == most else f"{usual} ({least} to {most})"


def ratio(above: Iterable[float], below: Iterable[float]) -> str:
    """The geometric mean of the rounds' ratios, with its standard error if they differ: "0.85 ± 0.02"."""
    logs = [math.log(numerator / other) for numerator, other in zip(above, below, strict=True)]
    mean = math.exp(fmean(logs))
    if len(set(logs)) == 1:
        return f"{mean:.2f}"
    return f"{mean:.2f} ± {mean * stdev(logs) / math.sqrt(len(logs)):.2f}"

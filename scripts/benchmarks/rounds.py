"""The order of a benchmark's rounds, and their figures as one: a median with its range, or a mean of ratios."""

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from statistics import fmean, median, stdev


def run_interleaved[Case, Result](
    bursts: Mapping[Case, Callable[[], Result]], rounds: int
) -> dict[Case, list[Result]]:
    """Run each node's burst `rounds` times after a warm-up, alternating between the nodes. Return the results.

    Every other round runs backwards, so that a steady change of the machine's speed favours nobody. That
    speed can double within seconds, so bursts should be short.
    """
    found: dict[Case, list[Result]] = {key: [] for key in bursts}
    for number in range(1 + rounds):
        for key in list(bursts)[:: -1 if number % 2 else 1]:
            found[key].append(bursts[key]())
    return {key: own[1:] for key, own in found.items()}


def middle[Case](rounds: Sequence[Case], key: Callable[[Case], float]) -> Case:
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

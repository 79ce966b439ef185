"""The figures that follow from a run's samples. All times are slowed ones."""

from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from benchmarks.cpu_time import US_PER_S

SKIPPED_S: Final = 1.0
"""The first blocks compile machine code and fill caches, so no rate is judged by them."""
WINDOW_S, WINDOW_BLOCKS = 1.5, 4
"""A rate is judged in windows of at least this time, and at least so many blocks with transactions."""
SETTLED_CHANGE_MAX: Final = 0.1
"""A rate has settled when a window's differs from the one before by at most this share."""
SETTLING_S_MAX: Final = 12
"""A rate that still changes after this time is counted anyway, and marked."""


class Sample(NamedTuple):
    """The counters of a run at the moment when a block was announced."""

    at_s: float
    block: int
    committed: int
    cpu_s: Mapping[str, float]
    """The CPU time of the producer's processes, by name."""
    followed: int = 0
    """The latest block that all followers have."""
    busy_s: float = 0
    """The time for which the machine's true cores have been busy, divided by their number and by the factor."""
    client_s: tuple[float, ...] = ()
    """The CPU time of each client process, divided by the factor."""
    stage: str = ""
    """The stage of the contract that the node is spreading, if any."""
    compaction_s: float | None = None
    memory_kib: int = 0
    """The CPU time of the slave's compactions, and its anonymous memory. Only the benchmark of aging reads them."""


class Counted(NamedTuple):
    """The figures of a stretch of time."""

    from_s: float
    seconds: float
    per_s: float
    cores: float
    """The CPU time of all of the producer's processes in a second."""
    slave_us: float
    """The slaves' CPU time for a transaction."""
    slaves_busy: float
    """The mean share of a core that a slave uses, with its sandboxes."""
    busiest: float
    """The highest share of a core that any process uses."""
    block_ms: float
    followers_per_s: float
    machine_busy: float
    client_busy: float
    stage: str

    @property
    def per_core(self) -> float:
        return self.per_s / self.cores

    @property
    def cpu_us(self) -> float:
        """The CPU time of all processes for a transaction."""
        return US_PER_S * self.cores / self.per_s if self.per_s else 0.0


def count(samples: Sequence[Sample], first: int, last: int = -1) -> Counted:
    """Return the figures from the sample at the index `first` to that at `last`."""
    start, end = samples[first], samples[last]
    seconds, transactions = end.at_s - start.at_s, end.committed - start.committed
    shares = {name: (end.cpu_s[name] - start.cpu_s[name]) / seconds for name in end.cpu_s}
    slaves = [share for name, share in shares.items() if name.startswith("slave")] or [0]
    followed = [
        max((sample.committed for sample in samples if sample.block <= own.followed), default=0)
        for own in (start, end)
    ]
    clients_s = [
        after - before for before, after in zip(start.client_s, end.client_s, strict=True)
    ]
    return Counted(
        from_s=start.at_s - samples[0].at_s,
        seconds=seconds,
        per_s=transactions / seconds,
        cores=sum(shares.values()),
        slave_us=US_PER_S * sum(slaves) * seconds / max(1, transactions),
        slaves_busy=sum(slaves) / len(slaves),
        busiest=max(shares.values()),
        block_ms=1_000 * seconds / (end.block - start.block),
        followers_per_s=(followed[1] - followed[0]) / seconds,
        machine_busy=(end.busy_s - start.busy_s) / seconds,
        client_busy=max(clients_s, default=0) / seconds,
        stage=end.stage,
    )


def has_lasted(samples: Sequence[Sample], first: int, seconds: float) -> bool:
    """Return whether `seconds` and enough blocks for a rate have passed since the sample at the index `first`."""
    if samples[-1].at_s - samples[first].at_s < seconds:
        return False
    return len({sample.committed for sample in samples[first:]}) > WINDOW_BLOCKS


def has_settled(samples: Sequence[Sample]) -> bool:
    """Return whether the rates of the last two windows agree, and both began after the first blocks."""
    ends = [len(samples) - 1]
    for index in reversed(range(len(samples))):
        if samples[index].at_s - samples[0].at_s < SKIPPED_S or len(ends) == 3:
            break
        if has_lasted(samples[: ends[-1] + 1], index, WINDOW_S):
            ends.append(index)
    if len(ends) < 3:
        return False
    later, earlier = (count(samples, first, last).per_s for last, first in pairwise(ends))
    return abs(later - earlier) <= SETTLED_CHANGE_MAX * max(later, earlier)


def stretches(samples: Sequence[Sample], first: int, parts: int) -> list[Counted]:
    """Return the figures of up to `parts` equally long stretches, from the sample at the index `first` on."""
    start_s, length_s = samples[first].at_s, (samples[-1].at_s - samples[first].at_s) / parts
    ends = {
        min(
            range(first, len(samples)),
            key=lambda index: abs(samples[index].at_s - start_s - part * length_s),
        )
        for part in range(parts + 1)
    }
    return [count(samples, *pair) for pair in pairwise(sorted(ends))]

"""The seeded plan of the faults of a soak run: which host fails next, how, and for how long."""

import random
from collections.abc import Iterator, Sequence
from enum import StrEnum
from typing import Final, NamedTuple

PRODUCERS, MEMBERS = range(1, 4), range(4, 7)
"""The numbers of the producer's hosts, and of the members'."""

NEVER_RESTARTED: Final = (PRODUCERS[0], MEMBERS[0])
"""A restart would hide a leak, so these hosts get no fault that may end a process."""

Interval = tuple[float, float]
"""A start and an end, in seconds of the monotonic clock."""


class Kind(StrEnum):
    """What happens to all processes of a host, or to the disk with its data directory."""

    KILLED = "killed"
    PAUSED = "paused"
    CUT_OFF = "cut off"
    DISK_FULL = "disk full"
    DISK_READ_ONLY = "disk read-only"
    DISK_HANGING = "disk hanging"


FAILING_WRITES: Final = (Kind.DISK_FULL, Kind.DISK_READ_ONLY)
"""etcd exits when a write fails, and the launcher restarts it. The node's own processes must keep running."""


class Fault(NamedTuple):
    """One failure of one host."""

    host: int
    kind: Kind
    seconds: float


def plan(seed: int, longest_s: float) -> Iterator[Fault]:
    """Yield faults without end. Each round has every possible one, and those of the producer's hosts three times."""
    generator = random.Random(seed)  # noqa: S311 - it must repeat
    possible = [
        (host, kind)
        for host in (*PRODUCERS, *PRODUCERS, *PRODUCERS, *MEMBERS)
        for kind in Kind
        if kind not in (Kind.KILLED, *FAILING_WRITES) or host not in NEVER_RESTARTED
    ]
    while True:
        for host, kind in generator.sample(possible, len(possible)):
            # Short ones are likelier, because a host that returns during its failover is the hard case.
            yield Fault(host, kind, longest_s ** generator.random())


def overlaps(interval: Interval, others: Sequence[Interval]) -> bool:
    """Return whether `interval` shares a moment with any of `others`."""
    return any(interval[0] <= end_s and start_s <= interval[1] for start_s, end_s in others)

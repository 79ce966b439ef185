"""The seeded plan of the faults of a soak run: which host fails next, how, and for how long."""

from __future__ import annotations

import random
from collections.abc import Iterator
from enum import StrEnum
from typing import Final, NamedTuple

PRODUCERS, MEMBERS = range(1, 4), range(4, 7)
"""The numbers of the producer's hosts, and of the members'."""

NEVER_KILLED: Final = (PRODUCERS[0], MEMBERS[0])
"""A restart would hide a leak, so these hosts are only paused and cut off."""


class Kind(StrEnum):
    """What happens to all processes of a host."""

    KILLED = "killed"
    PAUSED = "paused"
    CUT_OFF = "cut off"


class Fault(NamedTuple):
    """One failure of one host."""

    host: int
    kind: Kind
    seconds: float


def plan(seed: int, longest_s: float) -> Iterator[Fault]:
    """Endless faults. Each round has every possible one, and those of the producer's hosts three times."""
    chance = random.Random(seed)  # noqa: S311 - it must repeat
    possible = [
        (host, kind)
        for host in (*PRODUCERS, *PRODUCERS, *PRODUCERS, *MEMBERS)
        for kind in Kind
        if kind is not Kind.KILLED or host not in NEVER_KILLED
    ]
    while True:
        for host, kind in chance.sample(possible, len(possible)):
            # Short ones are likelier, because a host that returns during its failover is the hard case.
            yield Fault(host, kind, longest_s ** chance.random())

"""A history: what clients requested, when, and with what result.

There are two kinds of objects, and reading either shows whose writes it holds. A *list* is appended to, and a read
also shows the order of the appends (Kingsbury and Alvaro, "Elle: Inferring Isolation Anomalies from Experimental
Observations", 2020). A *set* is added to, and a read shows the earlier additions but not their order. No value is
written to the same object twice.

Times are in seconds of one clock. A transaction takes effect between its start and its end. If its outcome is
unknown, it takes effect at any time after its start, or never. A read of a past state starts at `EARLIEST`: it may
take effect at any time before its end.
"""

import math
from enum import Enum
from typing import Final, NamedTuple

EARLIEST: Final = -math.inf
NEVER: Final = math.inf


class Append(NamedTuple):
    """Append to a list."""

    key: str
    value: int


class ReadList(NamedTuple):
    """Read a whole list, oldest value first."""

    key: str
    values: tuple[int, ...]


class Add(NamedTuple):
    """Add to a set."""

    key: str
    value: int


class ReadSet(NamedTuple):
    """Read a whole set."""

    key: str
    values: frozenset[int]


Operation = Append | ReadList | Add | ReadSet


class Outcome(Enum):
    """What a client knows about its transaction."""

    COMMITTED = "committed"
    UNKNOWN = "unknown"
    FAILED = "failed"
    """The transaction had no effect and never will."""


class Transaction(NamedTuple):
    """Operations that take effect together, in this order."""

    name: str
    start: float
    end: float
    """When the client learned the outcome; NEVER if it is unknown."""
    outcome: Outcome
    operations: tuple[Operation, ...]


History = list[Transaction]


class Anomaly(NamedTuple):
    """Something that no serial order explains."""

    kind: str
    explanation: str

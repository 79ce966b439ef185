"""The new half of a split shard must not be on one disk only."""

from typing import Any

from quarkparsec.primitives.effects import Effects, Tick
from quarkparsec.replication.leader import Leader, SecondaryReported
from quarkparsec.replication.stream import read_applied_position
from quarkparsec.shard.blocks.rows import SEALED
from quarkparsec.shard.events import DatabaseSplit, SplitDatabase
from quarkparsec.types import Epoch, ShardId
from quarkparsec.wire.replication import Reached, StreamId, StreamReport
from tests.replication.group import NAMES, SHARD, STORE

STREAM, CHILD = StreamId(1, 1), ShardId(SHARD + 1)
DIVISION = 1
"""The number of the division in the stream, after the first write."""


class Splitting:
    """A machine that asks for a division, and then waits for it."""

    def __init__(self) -> None:
        self.is_divided = False
        self._effects = Effects[SplitDatabase]()

    def start(self, now_ms: int) -> list[Any]:
        self._effects.persist({}, sync=True)
        return self._effects.take()

    def step(self, now_ms: int, event: Any) -> list[Any]:
        if isinstance(event, Tick):
            self._effects.announce(SplitDatabase(CHILD, Epoch(1)))
        self.is_divided |= isinstance(event, DatabaseSplit)
        return self._effects.take()


def report(number: int) -> SecondaryReported:
    """A secondary has written everything below this number."""
    return SecondaryReported(
        "bob", StreamReport(SHARD, Reached(STREAM, number), read_applied_position(STORE))
    )


def test_a_split_goes_on_once_a_majority_has_divided() -> None:
    machine = Splitting()
    leader = Leader(
        machine, SHARD, STREAM, read_applied_position(STORE), {SEALED: None}, frozenset(NAMES)
    )
    leader.start(0)
    leader.step(0, report(0))
    leader.step(0, Tick())
    leader.step(0, DatabaseSplit(CHILD))
    leader.step(0, report(DIVISION))
    assert not machine.is_divided
    leader.step(0, report(DIVISION + 1))
    assert machine.is_divided

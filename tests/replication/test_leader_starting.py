"""The sealed block that a leader finds at its start must not be on one disk only."""

import pytest

from quarkparsec.primitives.effects import Persisted
from quarkparsec.replication.leader import Leader, SecondaryReported
from quarkparsec.replication.stream import read_applied_position
from quarkparsec.shard.blocks.rows import INCARNATION, SEALED
from quarkparsec.wire.replication import Reached, StreamId, StreamReport, unpack_batch
from tests.replication.group import NAMES, SHARD, STORE
from tests.replication.scribe import Ready, Scribe, sealed_batch

STREAM, POSITION = StreamId(1, 2), read_applied_position(STORE)


def report(stream, number):
    return SecondaryReported("bob", StreamReport(SHARD, Reached(stream, number), POSITION))


@pytest.mark.parametrize("record", [sealed_batch(1, 2), {SEALED: None}], ids=["a block", "none"])
def test_a_shard_joins_once_a_majority_has_the_leaders_sealed_record(record):
    leader = Leader(Scribe(STORE), SHARD, STREAM, POSITION, record, frozenset(NAMES))
    (own,) = leader.start(0)
    assert leader.step(0, Persisted(own.token)) == []
    _, write = (each.message for each in leader.step(0, report(None, 0)))
    assert (unpack_batch(write.packed), write.sync) == (record | {INCARNATION: b"1"}, True)
    assert leader.step(0, report(STREAM, 1)) == [Ready()]

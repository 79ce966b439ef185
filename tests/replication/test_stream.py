"""What a leader tells and sends a secondary."""

from quarkparsec.replication.stream import (
    KEPT_WRITES_MS,
    REPLICA_SILENCE_MS,
    ZERO_HASH,
    ToReplica,
    WriteStream,
)
from quarkparsec.types import Epoch, Hash32, ShardId
from quarkparsec.wire.replication import (
    AppliedPosition,
    Attached,
    Behind,
    Reached,
    StreamId,
    StreamReport,
    Write,
)

SHARD = ShardId(0)
STREAM = StreamId(1, 1)
ROOT = Hash32(b"r" * 32)
LEADER = AppliedPosition(Epoch(4), ROOT, 2)


def answer(leader: AppliedPosition, secondary: AppliedPosition) -> type | None:
    """The first message that a new secondary gets."""
    stream = WriteStream(SHARD, STREAM, leader)
    stream.handle_report(0, "ann", StreamReport(SHARD, Reached(None, 0), secondary))
    found: list[ToReplica] = stream.take_messages()
    return type(found[0].message) if found else None


def test_a_secondary_attaches_where_it_stands() -> None:
    assert answer(LEADER, LEADER) is Attached


def test_a_secondary_that_missed_a_block_or_a_split_is_behind() -> None:
    assert answer(LEADER, AppliedPosition(Epoch(3), ROOT, 2)) is Behind
    assert answer(LEADER, AppliedPosition(Epoch(4), ROOT, 1)) is Behind


def test_a_secondary_that_was_never_on_the_root_chain_is_behind_a_leader_at_block_0() -> None:
    assert (
        answer(AppliedPosition(Epoch(0), ROOT, 2), AppliedPosition(Epoch(0), ZERO_HASH, 2))
        is Behind
    )


def test_a_leader_waits_until_it_has_what_a_secondary_has() -> None:
    assert answer(LEADER, AppliedPosition(Epoch(5), ROOT, 2)) is None


def test_a_secondary_gets_a_write_again_that_a_power_cut_has_cost_it() -> None:
    stream = WriteStream(SHARD, STREAM, LEADER)
    stream.handle_report(0, "ann", StreamReport(SHARD, Reached(None, 0), LEADER))
    stream.write(0, {b"row": b"value"}, sync=False)
    stream.handle_report(1, "ann", StreamReport(SHARD, Reached(STREAM, 1), LEADER))
    stream.take_messages()
    stream.handle_report(2, "ann", StreamReport(SHARD, Reached(STREAM, 0), LEADER))
    assert [
        each.message.number for each in stream.take_messages() if isinstance(each.message, Write)
    ] == [0]


def test_a_secondary_at_block_0_attaches_to_a_leader_that_has_lost_that_block() -> None:
    assert answer(AppliedPosition(0, ZERO_HASH, 2), AppliedPosition(0, ROOT, 2)) is Attached


def test_a_secondary_at_the_leaders_position_attaches_although_writes_are_gone(
    monkeypatch,
) -> None:
    monkeypatch.setattr("quarkparsec.replication.stream.KEPT_WRITES_BYTES_MAX", 1)
    stream = WriteStream(SHARD, STREAM, LEADER)
    for _ in range(3):
        stream.write(0, {b"row": b"value"}, sync=True)
    stream.handle_report(0, "ann", StreamReport(SHARD, Reached(None, 0), LEADER))
    assert [(type(it), it.number) for _, it in stream.take_messages()] == [
        (Attached, 2),
        (Write, 2),
    ]
    assert (stream.attached(0), stream.attached(REPLICA_SILENCE_MS + 1)) == (("ann",), ())


def test_a_leader_keeps_its_writes_for_a_limited_time() -> None:
    stream = WriteStream(SHARD, STREAM, LEADER)
    for now_ms in (0, 1, KEPT_WRITES_MS + 1):
        stream.write(now_ms, {b"row": b"value"}, sync=True)
    stream.handle_report(now_ms, "ann", StreamReport(SHARD, Reached(None, 0), LEADER))
    assert [it.number for _, it in stream.take_messages() if isinstance(it, Write)] == [1, 2]

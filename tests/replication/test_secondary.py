"""A secondary confirms only what it has written, and keeps a block that may be committed."""

from itertools import product

import pytest

from quarkparsec.primitives.effects import Persist, Persisted, Send, Tick
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.replication.secondary import Secondary
from quarkparsec.replication.stream import WRITE_PART_BYTES, WriteStream, read_applied_position
from quarkparsec.shard.blocks.rows import SEALED
from quarkparsec.shard.events import DatabaseSplit
from quarkparsec.state.place import Place
from quarkparsec.state.tables import OLDEST_KEY, PLACE_KEY, encode_epoch
from quarkparsec.types import Epoch, ShardId
from quarkparsec.wire.replication import (
    Attached,
    Reached,
    SplitWrite,
    StreamId,
    StreamReport,
    Write,
    pack_batch,
)
from tests.replication.scribe import commit_batch, sealed, sealed_batch

SHARD, CHILD = ShardId(0), ShardId(1)
STREAM = StreamId(1, 1)


def test_a_write_that_waits_for_a_division_is_not_confirmed_with_it() -> None:
    store = MemoryStore({PLACE_KEY: Place(SHARD, 1).encode()})
    secondary = attached(store)
    secondary.step(0, SplitWrite(SHARD, STREAM, 0, CHILD, Epoch(1)))
    packed = pack_batch({b"key": b"value"})
    (waiting,) = secondary.step(
        0, Write(SHARD, STREAM, 1, part=0, is_last=True, packed=packed, sync=True)
    )
    assert isinstance(waiting, Persist)
    assert confirmed(secondary.step(0, DatabaseSplit(CHILD))) == 1
    assert confirmed(secondary.step(0, Persisted(waiting.token))) == 2


@pytest.mark.parametrize(("offered", "kept"), [(4, 5), (6, 6)])
def test_a_leader_with_more_history_brings_back_no_deleted_state(offered, kept) -> None:
    store = MemoryStore({PLACE_KEY: Place(SHARD, 1).encode(), OLDEST_KEY: encode_epoch(5)})
    packed = pack_batch({OLDEST_KEY: encode_epoch(offered)})
    (write,) = attached(store).step(
        0, Write(SHARD, STREAM, 0, part=0, is_last=True, packed=packed, sync=True)
    )
    assert write.batch[OLDEST_KEY] == encode_epoch(kept)


@pytest.mark.parametrize(
    ("applied", "offered", "kept"),
    [
        (0, None, (1, 2)),
        (0, (1, 1), (1, 2)),
        (0, (1, 3), (1, 3)),
        (1, None, (0, 0)),
        (1, (2, 1), (2, 1)),
    ],
)
def test_a_sealed_block_gives_way_only_to_a_later_round_or_once_it_is_applied(
    applied, offered, kept
) -> None:
    """The leader has come back with an older disk, and its first write has the record that it finds there."""
    store = MemoryStore({PLACE_KEY: Place(SHARD, 1).encode()})
    store.write(sealed_batch(1, 2) | (commit_batch(1, 2) if applied else {}), sync=True)
    secondary = attached(store)
    packed = pack_batch(sealed_batch(*offered) if offered else {SEALED: None})
    (write,) = secondary.step(
        0, Write(SHARD, STREAM, 0, part=0, is_last=True, packed=packed, sync=True)
    )
    store.write(write.batch, sync=True)
    assert sealed(store) == kept
    assert confirmed(secondary.step(0, Persisted(write.token))) == 1


def test_the_rounds_of_sealed_blocks_are_ordered_by_epoch_then_term_then_attempt() -> None:
    in_order = [
        sealed_batch(epoch, attempt, term) for epoch, term, attempt in product((1, 2), repeat=3)
    ]
    for held, offered in product(in_order, repeat=2):
        store = MemoryStore({PLACE_KEY: Place(SHARD, 1).encode(), **held})
        (write,) = attached(store).step(
            0, Write(SHARD, STREAM, 0, part=0, is_last=True, packed=pack_batch(offered), sync=True)
        )
        store.write(write.batch, sync=True)
        assert store.get(SEALED) == max(held, offered, key=in_order.index)[SEALED]


@pytest.mark.parametrize("sync", [False, True])
@pytest.mark.parametrize("parts", [1, 2, 3])
def test_a_write_of_any_size_is_synced_if_the_leader_syncs_it(parts, sync) -> None:
    store = MemoryStore({PLACE_KEY: Place(SHARD, 1).encode()})
    secondary, position = attached(store), read_applied_position(store)
    stream = WriteStream(SHARD, STREAM, position)
    stream.handle_report(0, "bob", StreamReport(SHARD, Reached(STREAM, 0), position))
    assert [type(each.message) for each in stream.take_messages()] == [Attached]
    value = bytes((parts - 1) * WRITE_PART_BYTES + 1)
    stream.write(0, {b"key": value}, sync=sync)
    *earlier, (write,) = [secondary.step(0, each.message) for each in stream.take_messages()]
    assert earlier == [[]] * (parts - 1)
    assert write.sync == sync
    assert write.batch[b"key"] == value


def test_a_replica_reports_sooner_until_it_is_attached() -> None:
    store = MemoryStore({PLACE_KEY: Place(SHARD, 1).encode()})
    secondary = Secondary(SHARD, store, 1)
    times_ms = [secondary.start(1_000)[-1].at_ms]
    for _ in range(5):
        times_ms.append(secondary.step(times_ms[-1], Tick())[-1].at_ms)
    assert times_ms == [1_025, 1_075, 1_175, 1_375, 1_775, 2_275]
    assert attached(store).step(0, Tick())[-1].at_ms == 500


def attached(store: MemoryStore) -> Secondary:
    """A secondary that waits for the first write of the stream."""
    secondary = Secondary(SHARD, store, 1)
    secondary.start(0)
    secondary.step(0, Attached(SHARD, STREAM, 0, read_applied_position(store)))
    return secondary


def confirmed(effects: list[Send[object]]) -> int:
    """Below this number, the secondary says that it has everything."""
    (report,) = effects
    number: int = report.message.reached.number  # type: ignore[attr-defined]
    return number

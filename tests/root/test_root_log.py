"""An entry of the root log brings another master's database to the same state, whatever its size."""

import random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.errors import Corrupt
from quarkparsec.primitives.store import MemoryStore, WriteBatch
from quarkparsec.root.genesis import open_root_chain
from quarkparsec.root.root_log import (
    LAST,
    LOG_ENTRIES_MAX,
    LOG_LINES_MAX,
    LOG_PART_BYTES,
    TRIM_INTERVAL,
    Position,
    append,
    beginning,
    entry_key,
    part_keys,
    read_entry,
)
from quarkparsec.root.store import block_batch, term_batch, tickets_batch, topology_batch
from quarkparsec.root.topology import Move, first_topology
from quarkparsec.types import ShardId
from tests.chain.blocks import root_block, summary
from tests.root.two_shards import GENESIS, SLAVES

START = Position(7, b"d" * 16)
BATCHES = st.dictionaries(st.binary(min_size=3, max_size=8), st.none() | st.binary(max_size=50))


def chain() -> MemoryStore:
    store = MemoryStore()
    open_root_chain(store, GENESIS, SLAVES)
    return store


def transmitted(last: Position, batch: WriteBatch) -> tuple[Position, WriteBatch] | None:
    """What another master reads of a batch that was appended after START, if its database is at `last`."""
    entry = append(START, chain(), batch)
    written = {key: value for puts in (*entry.before, entry.puts) for key, value in puts.items()}
    value = written[entry_key(START.number + 1)]
    parts = [written[key] for key in part_keys(START.number + 1, value)]
    assert all(len(piece) <= LOG_PART_BYTES for piece in parts)
    assert written[LAST] == entry.position.encode()
    return read_entry(last, value, parts)


@given(BATCHES)
def test_another_master_reads_the_batch_that_was_written(batch: WriteBatch) -> None:
    read = transmitted(START, batch)
    assert read is not None
    assert read[1] == batch
    assert read[0].number == START.number + 1


def test_an_entry_that_is_too_large_for_one_transaction_is_written_in_parts() -> None:
    batch: WriteBatch = {b"large": random.Random(1).randbytes(3 * LOG_PART_BYTES)}
    assert len(append(START, chain(), batch).before) == 3
    read = transmitted(START, batch)
    assert read is not None
    assert read[1] == batch


def test_an_entry_fits_only_the_position_that_it_was_written_for() -> None:
    assert transmitted(Position(START.number, b"e" * 16), {b"k": b"v"}) is None


def test_the_same_batch_after_another_past_leads_to_another_position() -> None:
    other = Position(START.number, b"e" * 16)
    batch: WriteBatch = {b"k": b"v"}
    assert append(START, chain(), batch).position != append(other, chain(), batch).position


def test_a_position_survives_its_text() -> None:
    assert Position.decode(START.encode()) == START
    for text in (b"", b"7", b"x 00", b"7 zz", b"\xff"):
        with pytest.raises(Corrupt):
            Position.decode(text)


def test_a_damaged_entry_is_corruption() -> None:
    with pytest.raises(Corrupt):
        read_entry(START, b"nonsense", ())


def test_old_entries_are_dropped_together_now_and_then() -> None:
    drops = {
        number: append(Position(number - 1, START.digest), chain(), {}).drops_below
        for number in range(10 * TRIM_INTERVAL - 1, 11 * TRIM_INTERVAL)
    }
    last = 10 * TRIM_INTERVAL
    assert {number: below for number, below in drops.items() if below is not None} == {
        last: last - LOG_ENTRIES_MAX + 1
    }


def test_masters_with_the_same_chain_agree_on_where_its_log_begins() -> None:
    one, other = chain(), chain()
    assert beginning(1, one) == beginning(1, other)
    other.write(tickets_batch(5), sync=True)
    assert beginning(1, one) != beginning(1, other)


def lines(store: MemoryStore, batch: WriteBatch) -> dict[str, str]:
    """What people read about the shard groups."""
    puts = append(START, store, batch).puts
    return {key: text.decode() for key, text in puts.items() if key.startswith("groups/")}


def test_a_line_says_who_leads_a_group_and_what_it_has_committed() -> None:
    store = chain()
    led = first_topology(SLAVES, 2).moved(Move(ShardId(1), "left"))
    store.write(topology_batch(led.moved(Move(ShardId(1), "right"))), sync=True)
    block = root_block(5, summary(0), summary(1), participants=(ShardId(1),))
    found = lines(store, block_batch(block))
    block_hash = block.summaries[1].block_hash.hex()
    assert found == {"groups/001": f"right leads, term 3, epoch 5, block 0x{block_hash}"}


def test_all_lines_are_written_when_a_term_begins_or_a_shard_moves() -> None:
    assert len(lines(chain(), term_batch(2))) == 2
    moved = first_topology(SLAVES, 2).moved(Move(ShardId(0), "right"))
    found = lines(chain(), topology_batch(moved))
    assert [line.split()[0] for line in found.values()] == ["right", "right"]
    assert lines(chain(), tickets_batch(9)) == {}


def test_the_lines_of_many_shards_take_turns() -> None:
    store, seen = chain(), set[str]()
    store.write(topology_batch(first_topology(SLAVES, 256)), sync=True)
    for epoch in range(1, 5):
        block = root_block(epoch, *(summary(shard % 256) for shard in range(256)))
        found = lines(store, block_batch(block))
        assert len(found) == LOG_LINES_MAX
        seen |= found.keys()
    assert len(seen) == 256

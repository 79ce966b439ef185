"""The index is written in bulk, and leaves nothing behind."""

import pytest

from quarkparsec.primitives.store import prefix_stop
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.index import indexer
from quarkparsec.shard.index.indexer import Indexer
from quarkparsec.shard.index.progress import read_progress
from quarkparsec.shard.index.segments import BITMAPS, INDEX, read_segments
from tests.shard.index.history import History


def indexed(blocks=120, **kind):
    history = History(1)
    history.grow(blocks, **kind)
    history.index()
    return history


def test_a_few_transactions_wait_for_more():
    history = indexed(10)
    assert history.keys(INDEX) == []
    history.grow(100)
    history.index()
    assert [each.last for each in read_segments(history.store)] == [
        max(each.number for each in history.blocks if each.sent)
    ]


@pytest.mark.usefixtures("small_segments")
def test_a_full_segment_has_one_part_and_no_other_more_than_the_limit():
    *full, last = read_segments(indexed().store)
    assert len(full) > 2
    assert {each.parts for each in full} == {1}
    assert last.parts <= indexer.PARTS_MAX


@pytest.mark.usefixtures("small_segments")
@pytest.mark.parametrize(
    "event", [History.prune, History.split_off, lambda history: history.rewind(60)]
)
def test_segments_of_blocks_that_are_gone_are_deleted(event):
    history = indexed()
    before = list(read_segments(history.store))
    event(history)
    history.index()
    after = list(read_segments(history.store))
    assert len(after) < len(before)
    assert all(history.first <= each.last <= history.head for each in after)
    assert {rows.epoch_of(key, BITMAPS) for key in history.keys(BITMAPS)} == {
        each.first for each in after
    }


@pytest.mark.usefixtures("small_segments")
def test_an_index_that_is_switched_off_is_deleted():
    history = indexed()
    history.indexer = Indexer(is_enabled=False)
    history.index()
    assert history.keys(INDEX) == []


@pytest.mark.usefixtures("small_segments")
def test_the_progress_counts_blocks_and_then_traces():
    history = History(1)
    history.grow(120, is_old_release=True)
    assert read_progress(history.store) == (0, 0)
    history.index(10)
    assert 0 < read_progress(history.store).percent < 100
    history.index()
    assert read_progress(history.store) == (100, len(history.untraced))
    for _ in range(len(history.untraced)):
        history.trace()
    assert history.untraced, "blocks that can't be traced aren't waited for"
    assert read_progress(history.store) == (100, 0)


@pytest.mark.usefixtures("small_segments")
def test_blocks_without_their_states_are_not_waited_for():
    history = indexed(is_old_release=True)
    history.forget_states()
    traceable = [each for each in history.untraced if each > history.oldest_state]
    assert read_progress(history.store).untraced == len(traceable) < len(history.untraced)


def test_pruning_deletes_the_callees_with_their_blocks():
    history = indexed()
    history.prune()
    numbers = [rows.epoch_of(key, rows.CALLEES) for key in history.keys(rows.CALLEES)]
    assert sum(each < history.first for each in numbers) <= 1  # the last header before them stays


def test_the_index_takes_less_than_a_fifth_of_the_bytes_of_its_blocks():
    def size(prefix):
        found = history.store.scan(prefix, prefix_stop(prefix))
        return sum(len(key) + len(value) for key, value in found)

    history = indexed(400)
    assert 0 < size(INDEX) < size(rows.ENTRY) / 5

"""The logs of blocks that a shard has executed are found, a page at a time."""

import pytest

from quarkparsec.errors import PrunedHistory
from quarkparsec.shard.blocks.rows import kept_batch
from quarkparsec.shard.index import searching
from quarkparsec.shard.index.searching import find_logs
from quarkparsec.shard.index.steps import finish
from quarkparsec.wire.queries import ReadLogs
from tests.shard.blocks.three_blocks import driven_over_three_blocks
from tests.shard.cluster_of_one import ALICE


@pytest.fixture
def driven():
    return driven_over_three_blocks()


def page(driven, place, last, recipients=()):
    query = ReadLogs(0, *place, last, list(recipients), [])
    return finish(find_logs(driven.store, query, lambda: False))


def test_logs_are_found_in_order_with_their_indexes(driven):
    found = page(driven, (0, 0), 9).logs
    assert [(each.epoch, each.log_index) for each in found] == [(1, 0), (3, 0), (3, 1)]
    for each in found:
        assert driven.machine.blocks.place(each.transaction_hash) == (
            each.epoch,
            each.transaction_index,
        )
    assert page(driven, (2, 0), 2).logs == []


def test_logs_are_found_by_address(driven):
    _, second, _ = page(driven, (1, 0), 3).logs
    assert page(driven, (1, 0), 3, [second.recipient]).logs == [second]
    assert page(driven, (1, 0), 3, [ALICE.recipient]).logs == []


@pytest.mark.parametrize(("page_bytes", "logs_in_pages"), [(1, [1, 1, 1]), (700, [2, 1])])
def test_a_search_continues_after_a_full_page(driven, monkeypatch, page_bytes, logs_in_pages):
    everything = page(driven, (0, 0), 9).logs
    monkeypatch.setattr(searching, "LOG_PAGE_BYTES", page_bytes)
    pages = [page(driven, (0, 0), 9)]
    while pages[-1].next is not None:
        pages.append(page(driven, pages[-1].next, 9))
    assert [len(each.logs) for each in pages] == logs_in_pages
    assert [log for each in pages for log in each.logs] == everything


def test_the_logs_of_pruned_blocks_are_refused(driven):
    driven.store.write(kept_batch(driven.store, 2), sync=False)
    with pytest.raises(PrunedHistory):
        page(driven, (1, 0), 9)
    assert len(page(driven, (2, 0), 9).logs) == 2

"""A long row of fetches gets pages of a contract's storage, with the words that single fetches would get."""

import msgspec
import pytest

from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.paging import PARTITION_SLOTS_MAX, UNPAGED_FETCHES, Pager, lend_page
from quarkparsec.state.place import Place
from quarkparsec.state.readers.shard import ShardReader
from quarkparsec.state.shard_state import ShardState
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import ShardId, home_key
from quarkparsec.wire.borrowing import PAGE_SLOTS_MAX, EntryCopy, Page
from tests.shard.four_shards import SHARD_COUNT
from tests.shard.rounds import GENESIS_HASH, genesis_store
from tests.state.opening import commit

PREFIX = b"\x22" * 19
BEFORE, BOOK, NEXT, AFTER = (
    b"\x11" * 19 + b"\0",
    PREFIX + b"\0",
    PREFIX + b"\4",
    b"\x33" * 19 + b"\0",
)
SLOTS = [number.to_bytes(32) for number in range(150)]


def lender(shard_count=SHARD_COUNT):
    """Return the database and the state of a shard whose accounts have 1 in all SLOTS, and a reader of it
    as shard 0 of `shard_count`."""
    entries = {
        at: GenesisEntry(home_key(at), 1, 0, b"", dict.fromkeys(SLOTS, 1))
        for at in (BEFORE, BOOK, NEXT, AFTER)
    }
    store = genesis_store(Place(ShardId(0), SHARD_COUNT), entries)
    state = ShardState(store, ShardId(0), GENESIS_HASH, history=8, archive=False)
    return store, state, ShardReader(state, Place(ShardId(0), shard_count))


def words_in(copies):
    return [(copy.recipient, slot, word) for copy in copies for slot, word in copy.slots]


@pytest.mark.parametrize(
    ("is_partition", "holders", "lengths"),
    [(False, [BOOK], [32, 64, 54]), (True, [BOOK, NEXT], [32, 64, 100, 100, 4])],
)
def test_pages_begin_late_grow_to_a_limit_and_bring_each_word_of_the_contract_once(
    is_partition, holders, lengths
):
    (_, state, reader), pager, pages = lender(), Pager(100), {}
    for fetch in range(20):
        for page in pager.next_pages(BOOK, [0], is_partition=is_partition).values():
            copies = [*lend_page(reader, state.page_words(page))]
            pager.received(0, page, copies)
            pages[fetch] = words_in(copies)
    assert {fetch: len(page) for fetch, page in pages.items()} == dict(
        enumerate(lengths, UNPAGED_FETCHES)
    )
    words = [word for page in pages.values() for word in page]
    assert words == [(holder, slot, b"\1") for holder in holders for slot in SLOTS]


def test_a_page_has_the_words_that_the_open_block_has_left():
    _, state, reader = lender()
    reader.row(BOOK).storage.update({SLOTS[0]: 0, SLOTS[1]: 7})
    copies = lend_page(reader, state.page_words(Page(BOOK, b"", 3)))
    assert [word for _, _, word in words_in(copies)] == [b"", b"\7", b"\1"]


def test_a_page_of_an_earlier_state_has_the_words_of_that_time():
    store, state, _ = lender()
    working = WorkingState(state, state.place)
    working.journal.begin_transaction(home_key(BOOK))
    working.journal.set_storage(BOOK, SLOTS[1], 7)
    commit(store, state, working, 1)
    pages = [state.view(epoch).page_words(Page(BOOK, b"", 2)) for epoch in (0, 1)]
    assert [[*page.values()] for page in pages] == [[1, 1], [1, 7]]


def test_a_page_lacks_the_rows_that_a_split_has_left_behind():
    _, state, reader = lender(2 * SHARD_COUNT)
    copies = lend_page(reader, state.page_words(Page(PREFIX, b"", PAGE_SLOTS_MAX)))
    assert [copy.recipient for copy in copies] == [BOOK]


@pytest.mark.parametrize(
    ("is_partition", "excess", "lenders"), [(True, 0, [0, 1]), (True, 1, []), (False, 1, [0, 1])]
)
def test_a_full_partition_ends_the_pages_of_all_lenders(is_partition, excess, lenders):
    pager, prefix = Pager(PAGE_SLOTS_MAX), PREFIX if is_partition else BOOK
    for _ in range(UNPAGED_FETCHES):
        pager.next_pages(BOOK, [0, 1], is_partition=is_partition)
    for _ in range(PARTITION_SLOTS_MAX + excess):
        pager.received(0, Page(prefix, b"", 1), [EntryCopy(BOOK, b"", slots=((SLOTS[0], b""),))])
    assert [*pager.next_pages(BOOK, [0, 1], is_partition=is_partition)] == lenders


def test_a_request_for_too_long_a_page_is_malformed():
    longest, beyond = (Page(BOOK, b"", PAGE_SLOTS_MAX + more) for more in (0, 1))
    assert msgspec.msgpack.decode(msgspec.msgpack.encode(longest), type=Page) == longest
    with pytest.raises(msgspec.ValidationError):
        msgspec.msgpack.decode(msgspec.msgpack.encode(beyond), type=Page)

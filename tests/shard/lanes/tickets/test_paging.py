"""A lender adds pages of an account's storage to a long row of fetches."""

from __future__ import annotations

from quarkparsec.shard.lanes.tickets.paging import (
    PAGE_GROWTH,
    PAGE_SLOTS_MAX,
    UNPAGED_FETCHES,
    Pager,
)
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.place import Place
from quarkparsec.state.shard_state import ShardState
from quarkparsec.types import ShardId, home_key
from quarkparsec.wire.borrowing import Need
from tests.shard.four_shards import SHARD_COUNT, contract_at
from tests.shard.rounds import GENESIS_HASH, genesis_store

BEFORE, BOOK, AFTER = (contract_at(0, number) for number in (1, 2, 3))
SLOTS = [number.to_bytes(32, "big") for number in range(30)]


def pager() -> Pager:
    entry = GenesisEntry(home_key(BOOK), 1, 0, b"\0", dict.fromkeys(SLOTS, 1))
    store = genesis_store(
        Place(ShardId(0), SHARD_COUNT), dict.fromkeys((BEFORE, BOOK, AFTER), entry)
    )
    return Pager(ShardState(store, ShardId(0), GENESIS_HASH, history=8, archive=False).slots_after)


def slots_of(account, *slots):
    return tuple(Need(account + slot, home_key(account)) for slot in slots)


def test_pages_begin_late_grow_and_bring_each_slot_of_the_account_once():
    made, asked = pager(), slots_of(BOOK, b"\xff" * 32)
    pages = [made.with_page(asked)[1:] for _ in range(UNPAGED_FETCHES + 7)]
    assert [len(each) for each in pages] == [0] * UNPAGED_FETCHES + [2, 4, 6, 8, 10, 0, 0]
    assert sum(pages, ()) == slots_of(BOOK, *SLOTS)


def test_a_fetch_of_several_slots_gets_no_page():
    made, asked = pager(), slots_of(BOOK, *SLOTS[:2])
    assert {made.with_page(asked) for _ in range(2 * UNPAGED_FETCHES)} == {asked}


def test_no_page_is_longer_than_the_limit():
    made = Pager(lambda _, __, count: SLOTS[:1] * count)
    sizes = [len(made.with_page(slots_of(BOOK, SLOTS[0]))) for _ in range(2 * PAGE_SLOTS_MAX)]
    assert max(sizes) == 1 + PAGE_SLOTS_MAX


def test_the_storage_is_not_scanned_for_a_fetch_that_gets_no_page():
    counts = []
    made = Pager(lambda _, __, count: counts.append(count) or [])
    for _ in range(UNPAGED_FETCHES + 1):
        made.with_page(slots_of(BOOK, SLOTS[0]))
    assert counts == [PAGE_GROWTH]

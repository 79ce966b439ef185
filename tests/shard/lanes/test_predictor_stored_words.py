"""Calls whose slots follow from a stored word run once in any shard."""

import pytest

from tests.shard.four_shards import PEOPLE, contract_at
from tests.shard.lanes.ledgers import COLLECTION, DESK, LIST, LedgerShards, entry


@pytest.mark.parametrize("contract", [COLLECTION, LIST], ids=["ids", "array"])
def test_a_batch_locks_the_slots_to_which_a_counter_of_another_shard_will_lead(contract, runs):
    shards = LedgerShards().teach(contract)
    for place in 2, 2, 3:
        calls = [shards.call(each, contract) for group in PEOPLE[1:] for each in group]
        assert shards.shards_of(*calls, place=place) == [place] * 9
        assert [runs[each.hash] for each in calls] == [1] * 9
    assert shards.slot(contract, 0) == 6 + 27


def test_a_batch_borrows_the_word_that_names_a_party_before_a_call_runs(runs):
    shards, parties = LedgerShards(), [contract_at(each, 77) for each in range(4)]
    booked = [
        shards.call(PEOPLE[0][0], DESK, 100 + at, it, later=at) for at, it in enumerate(parties)
    ]
    shards.shards_of(*booked)
    shards.teach(DESK, 100)
    calls = [shards.call(PEOPLE[each][1], DESK, 100 + each) for each in (1, 2, 3)]
    assert shards.shards_of(*calls) == [1, 2, 3]
    assert [runs[each.hash] for each in calls] == [1, 1, 1]
    paid = [shards.slot(DESK, int.from_bytes(entry(DESK, each)[20:])) for each in parties]
    assert paid == [6, 1, 1, 1]

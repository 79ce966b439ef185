"""A block tells the master which slots its calls share, and where they have their home."""

import pytest

from quarkparsec.shard.lanes import tallies
from quarkparsec.wire.load import OTHER_CONTRACTS
from tests.runners.assembler import assemble
from tests.shard.four_shards import PEOPLE, FourShards, contract_at, sign
from tests.shard.lanes.ledgers import COIN, COLLECTION, CONTRACTS, LedgerShards, entry
from tests.simulation.contracts import words

SHOP, OTHER_SHOP = contract_at(1, 50), contract_at(1, 51)
POOL = contract_at(0, 9)


def counted(shards, shard_id):
    return {(it.contract, it.slot, it.home): it.calls for it in shards.tallies[shard_id]}


def test_a_slot_is_shared_only_if_several_senders_change_it():
    shards, (alice, bob, carol) = LedgerShards(), PEOPLE[0]
    calls = [shards.call(each, COIN, SHOP) for each in (alice, bob)]
    calls += [shards.call(carol, COIN, OTHER_SHOP, later=each) for each in range(3)]
    shards.shards_of(*calls, place=0)
    assert counted(shards, 0) == {(COIN, entry(COIN, SHOP), 0): 2, (COIN, b"", 0): 3}


def test_calls_count_for_their_home_wherever_they_run_and_a_formula_names_the_holder():
    shards = LedgerShards().teach(COIN, OTHER_SHOP)
    assert shards.shards_of(*[shards.call(each, COIN, SHOP) for each in PEOPLE[2]]) == [2] * 3
    assert counted(shards, 2) == {(COIN, entry(COIN, SHOP), 0): 3}
    assert [each.holder for each in shards.tallies[2]] == [SHOP]


def test_contracts_with_few_calls_share_a_tally(monkeypatch):
    monkeypatch.setattr(tallies, "CONTRACTS_MAX", 2)
    shards = LedgerShards()
    calls = [shards.call(each, COLLECTION) for each in PEOPLE[1]]
    shards.shards_of(*calls, shards.call(PEOPLE[2][0], COIN, SHOP), place=0)
    expected = {(COLLECTION, COLLECTION + bytes(32), 0): 3, (OTHER_CONTRACTS, b"", 0): 1}
    assert counted(shards, 0) == expected


def test_a_sample_stands_for_the_later_calls_of_a_large_block(monkeypatch):
    monkeypatch.setattr(tallies, "UNSAMPLED_MAX", 4)
    shards = LedgerShards()
    calls = [shards.call(it, COLLECTION, later=at) for at in range(7) for it in PEOPLE[0]]
    shards.shards_of(*calls, place=0)
    assert counted(shards, 0) == {(COLLECTION, COLLECTION + bytes(32), 0): 21}


@pytest.mark.parametrize(
    ("contract", "terms", "is_sum"),
    [
        (COIN, {}, True),
        (POOL, {}, False),
        (COIN, {"any_key": False}, False),
        (COIN, {"revision": 3}, False),
    ],
    ids=["a shop", "a pool", "same keys only", "rules without sums"],
)
def test_calls_of_lane_1_count_as_sums_only_if_legs_could_divide_them(contract, terms, is_sum):
    shards = FourShards(CONTRACTS | {POOL: assemble("0 SLOAD DUP1 1000 ADD ADD 0 SSTORE")})
    shards.context = lambda: FourShards.context(shards)._replace(**terms)
    fields = {"data": b"call" + words(SHOP), "gas_limit": 200_000}
    shards.run(*[sign(it, nonce, contract, **fields) for nonce in range(4) for it in PEOPLE[0]])
    assert [(each.calls, each.is_sum) for each in shards.tallies[0]] == [(12, is_sum)]

"""A block tells the master which slots its calls share, and where they have their home."""

import pytest

from quarkparsec.shard.lanes import tallies
from quarkparsec.state.walks import WALK_SLOTS_MIN
from quarkparsec.wire.load import OTHER_CONTRACTS
from tests.runners.assembler import assemble
from tests.shard.four_shards import PEOPLE, FourShards, contract_at, sign
from tests.shard.lanes.ledgers import COIN, COLLECTION, CONTRACTS, LedgerShards, entry
from tests.shard.lanes.tickets.scenes import statuses
from tests.shard.programs import calling
from tests.simulation.contracts import labelled, words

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


# --- walks

BOOK, WALKER = contract_at(0, 60), contract_at(1, 61)
LIST = labelled(
    "CALLVALUE @fill JUMPI 1 :next SLOAD DUP1 @next JUMPI STOP "
    ":fill CALLVALUE :more DUP1 1 ADD DUP2 SSTORE 1 SWAP1 SUB DUP1 @more JUMPI"
)
"""With money, makes a list of one link for each wei. Otherwise walks it."""

WAYS = {
    "alone": (BOOK, PEOPLE[0][:1], 1, {}),
    "in a batch": (BOOK, PEOPLE[0], 2, {}),
    "under a ticket": (WALKER, PEOPLE[1][:1], 1, {"turn": 1}),
    "by sums": (BOOK, PEOPLE[2], 2, {"sums_from": 1}),
}


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("links", [WALK_SLOTS_MIN - 1, WALK_SLOTS_MIN])
def test_a_walk_is_noted_from_its_least_length_on_however_it_runs(way, links):
    shards, (to, senders, each, options) = (
        FourShards({BOOK: LIST, WALKER: calling(BOOK)}),
        WAYS[way],
    )
    filling = sign(PEOPLE[3][0], 0, BOOK, value=links, gas_limit=900_000)
    assert statuses(shards, [filling]) == [1]
    assert not any(work.tallies.walked for work in shards.worklists.values())
    calls = [sign(it, nonce, to, gas_limit=150_000) for nonce in range(each) for it in senders]
    assert statuses(shards, calls, **options) == [1] * len(calls)
    walked = {at for work in shards.worklists.values() for at in work.tallies.walked}
    assert walked == ({BOOK} if links == WALK_SLOTS_MIN else set())

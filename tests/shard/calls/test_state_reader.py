"""Every way of reading gives what a run without caches gives, and planted bugs show that this can fail."""

import pytest

from cluster.gateway.read_cache import CallCache, _Versions
from quarkparsec.development import reading
from quarkparsec.primitives.cache import Cache
from quarkparsec.shard.calls import batch
from quarkparsec.shard.calls.row_cache import RowCache
from quarkparsec.shard.calls.state_reader import StateReader
from quarkparsec.state.account import Spread
from quarkparsec.state.tables import ACCOUNT, STORAGE
from quarkparsec.types import home_key
from tests.plants import Symptom, expect
from tests.settings import IS_QUICK
from tests.shard.calls.read_chain import CHILDREN, USERS, play

QUICK_SEEDS = 2


@pytest.mark.parametrize("seed", range(QUICK_SEEDS if IS_QUICK else 16))
def test_every_way_of_reading_agrees_with_an_uncached_run(seed):
    chain = play(seed)
    assert {"a batch", "a small call", "a block's trace"} < chain.compared.keys()
    created = [each for each in map(chain.account_now, CHILDREN) if each and each.has_code]
    assert sorted(each.spread is Spread.STORAGE for each in created) == [False, False, True]
    assert any(chain.account_now(each.recipient).has_code for each in USERS)


def the_home_vouches_for_a_word_of_an_absent_account(patch):
    """A batch fetches the word from the home, and that row serves when the account has appeared elsewhere."""
    fetch_words, word = batch._prefetch_words, StateReader.word

    def also_of_absent_accounts(reader, keys):
        for recipient, slot in ((key[:20], key[20:]) for key in keys):
            if reader.entry(recipient, home_key(recipient)) is None:
                word(reader, recipient, home_key(recipient), slot)
        fetch_words(reader, keys)

    def from_any_shard(reader, recipient, key, slot):
        row = home_key(recipient) % reader.place.shard_count, STORAGE + recipient + slot
        return (
            reader.rows[row]
            if reader._load_cached(row, key)
            else word(reader, recipient, key, slot)
        )

    patch.setattr(batch, "_prefetch_words", also_of_absent_accounts)
    patch.setattr(StateReader, "word", from_any_shard)


def an_old_value_is_put_into_the_cache(patch):
    patch.setattr(RowCache, "put", lambda cache, row, *cached: cache._rows.put(row, cached))


def a_new_value_serves_an_old_block(patch):
    get = RowCache.get
    patch.setattr(
        RowCache, "get", lambda cache, row, *rest: get(cache, row, *rest) or cache._rows.get(row)
    )


def caching_stand_ins(patch, table, value):
    is_put_off = StateReader._try_defer

    def and_cached(reader, row, key):
        if (stands_in := is_put_off(reader, row, key)) and row[1].startswith(table):
            reader.cache.put(row, reader.epoch, value)
        return stands_in

    patch.setattr(StateReader, "_try_defer", and_cached)


def a_stand_in_is_cached_as_an_account(patch):
    caching_stand_ins(patch, ACCOUNT, None)


def a_stand_in_is_cached_as_a_word(patch):
    caching_stand_ins(patch, STORAGE, 0)


def a_shard_that_names_no_changes_has_none(patch):
    drop = RowCache.drop
    patch.setattr(
        RowCache,
        "drop",
        lambda cache, shard, changed, until: drop(cache, shard, changed or (), until),
    )


def a_development_chain_keeps_its_cache(patch):
    kept = RowCache()
    patch.setattr(reading, "RowCache", lambda _: kept)


def a_gateway_keeps_outputs_by_the_number_of_their_block(patch):
    kept = {}
    patch.setattr(CallCache, "_outputs_after", lambda *name: kept.setdefault(name, Cache(99)))


def a_gateway_keeps_balances_over_a_block(patch):
    patch.setattr(_Versions, "__missing__", lambda *_: 0)


WRONG_CALL = Symptom("^a (batch|small call|sandbox's .*|block's trace|gateway's output) differs")
PLANTS = {
    the_home_vouches_for_a_word_of_an_absent_account: WRONG_CALL,
    an_old_value_is_put_into_the_cache: WRONG_CALL,
    a_new_value_serves_an_old_block: WRONG_CALL,
    a_stand_in_is_cached_as_an_account: WRONG_CALL,
    a_stand_in_is_cached_as_a_word: WRONG_CALL,
    a_shard_that_names_no_changes_has_none: WRONG_CALL,
    a_development_chain_keeps_its_cache: Symptom("a development chain differs"),
    a_gateway_keeps_outputs_by_the_number_of_their_block: Symptom("a gateway's output differs"),
    a_gateway_keeps_balances_over_a_block: Symptom("a gateway's balances differ"),
}


@pytest.mark.parametrize("plant", PLANTS, ids=lambda plant: plant.__name__)
def test_the_seeds_of_the_quick_tier_find_a_planted_bug(plant, monkeypatch):
    plant(monkeypatch)
    expect(PLANTS[plant], play, range(QUICK_SEEDS))

"""Every way of reading gives what a run without caches gives, and planted bugs show that this can fail."""

import pytest

from quarkparsec.development import reading
from quarkparsec.runners.evm.native.trials import TrialRunner
from quarkparsec.shard.calls.block_rows import BlockRows
from quarkparsec.shard.calls.state_reader import KeptRows, StateReader
from quarkparsec.state.account import Spread
from quarkparsec.state.tables import ACCOUNT, STORAGE
from tests.plants import Symptom, expect
from tests.settings import IS_QUICK
from tests.shard.calls.read_chain import CHILDREN, USERS, play

QUICK_SEEDS = 2


@pytest.mark.parametrize("seed", range(QUICK_SEEDS if IS_QUICK else 16))
def test_every_way_of_reading_agrees_with_an_uncached_run(seed):
    chain = play(seed)
    assert {"a gateway's ordinary call", "a block's trace"} < chain.compared.keys()
    created = [each for each in map(chain.account_now, CHILDREN) if each and each.has_code]
    assert sorted(each.spread is Spread.STORAGE for each in created) == [False, False, True]
    assert any(chain.account_now(each.recipient).has_code for each in USERS)


def a_sandbox_keeps_rows_over_a_block(patch):
    class OfAnyBlock(dict):
        def get(self, key):
            return super().get(key[0])

        def put(self, key, value):
            self[key[0]] = value

    start = KeptRows.__init__
    patch.setattr(
        KeptRows, "__init__", lambda kept: start(kept) or vars(kept).update(rows=OfAnyBlock())
    )


def a_sandbox_keeps_words_over_a_change_of_their_root(patch):
    def same_root(reader, row, _entry):
        reader._storage_roots[STORAGE + row[1][1:]] = b""

    patch.setattr(StateReader, "_note_root", same_root)


def a_gateway_keeps_rows_over_a_block(patch):
    start = BlockRows.__init__

    def with_earlier_rows(rows, epoch, shard_count, lasting):
        start(rows, epoch, shard_count, lasting)
        rows.rows.update(lasting.guesses)

    patch.setattr(BlockRows, "__init__", with_earlier_rows)


def a_host_keeps_words_over_a_block(patch):
    begin = TrialRunner.begin

    def without_forgetting(runner, state, *rest):
        runner._flusher.version = state
        begin(runner, state, *rest)

    patch.setattr(TrialRunner, "begin", without_forgetting)


def caching_stand_ins(patch, table, value):
    is_put_off = StateReader._try_defer

    def and_cached(reader, row, key):
        if (stands_in := is_put_off(reader, row, key)) and row[1].startswith(table):
            reader.kept.rows.put((row, reader._version(row)), (value,))
        return stands_in

    patch.setattr(StateReader, "_try_defer", and_cached)


def a_stand_in_is_cached_as_an_account(patch):
    caching_stand_ins(patch, ACCOUNT, None)


def a_stand_in_is_cached_as_a_word(patch):
    caching_stand_ins(patch, STORAGE, 0)


def a_stand_in_stays_in_the_state_of_plain_calls(patch):
    is_put_off = StateReader._try_defer

    def and_kept(reader, row, key):
        plain_calls, stands_in = reader.plain_calls, is_put_off(reader, row, key)
        reader.plain_calls = plain_calls
        return stands_in

    patch.setattr(StateReader, "_try_defer", and_kept)


def a_development_chain_keeps_its_rows(patch):
    kept = KeptRows()
    patch.setattr(reading, "KeptRows", lambda: kept)


IN_A_SANDBOX = Symptom("^a (sandbox's .*|block's trace) differs")
IN_A_GATEWAY = Symptom("^a gateway's .* differs")
PLANTS = {
    a_sandbox_keeps_rows_over_a_block: IN_A_SANDBOX,
    a_sandbox_keeps_words_over_a_change_of_their_root: IN_A_SANDBOX,
    a_stand_in_is_cached_as_an_account: IN_A_SANDBOX,
    a_stand_in_is_cached_as_a_word: IN_A_SANDBOX,
    a_stand_in_stays_in_the_state_of_plain_calls: IN_A_SANDBOX,
    a_gateway_keeps_rows_over_a_block: IN_A_GATEWAY,
    a_host_keeps_words_over_a_block: IN_A_GATEWAY,
    a_development_chain_keeps_its_rows: Symptom("a development chain differs"),
}


@pytest.mark.parametrize("plant", PLANTS, ids=lambda plant: plant.__name__)
def test_the_seeds_of_the_quick_tier_find_a_planted_bug(plant, monkeypatch):
    plant(monkeypatch)
    expect(PLANTS[plant], play, range(QUICK_SEEDS))

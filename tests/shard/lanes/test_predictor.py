"""A call gets the pattern of the most similar one that the predictor has seen."""

import pytest

from quarkparsec.crypto.keccak import keccak
from quarkparsec.shard.lanes import patterns
from quarkparsec.shard.lanes.predictor import STREAK_MIN, Predictor
from quarkparsec.state.missing import StaleCopies
from quarkparsec.types import LockType, home_key
from quarkparsec.wire.borrowing import Need
from quarkparsec.wire.lanes import Footprint, Use
from tests.shard.neighbours import PEOPLE, Neighbours, contract_at, sign
from tests.shard.programs import COUNTER
from tests.simulation.contracts import words

ROUTER, TWIN, NEAR, STRANGER = (contract_at(0, each) for each in range(1, 5))
TOKEN, OTHER_TOKEN, THIRD_TOKEN = (contract_at(1, each) for each in range(3))
ALICE, BOB, CAROL = PEOPLE[0]
WRITE = LockType.WRITE


class Shard:
    """The predictor of shard 0."""

    def __init__(self):
        shards = Neighbours(
            dict.fromkeys((ROUTER, TWIN, NEAR), COUNTER) | {STRANGER: COUNTER + b"\0"}
        )
        state = shards.states[0]
        self.reader = shards.context().working_state(state, state.place).shard
        self.predictor = Predictor(StaleCopies())

    def learn(self, call, *keys, hashed=(), **more):
        uses = (*{Use(key[:20], None) for key in keys}, *[Use(key, WRITE) for key in keys])
        self.predictor.learn(call, Footprint(uses, preimages=hashed, **more), self.reader)

    def learn_balance(self, wallet, token, position=1):
        """From a run that has recorded what it hashed."""
        hashed = (words(wallet.recipient, position),)
        self.learn(swap(wallet, token), balance(wallet, token, position), hashed=hashed)

    def keys(self, call):
        return {need.key for need in self.predictor.predict(call, self.reader).needs}


def swap(wallet, token, to=ROUTER):
    return sign(wallet, 0, to, data=b"swap" + words(token))


def balance(wallet, token, position=1):
    return token + keccak(words(wallet.recipient, position))


@pytest.fixture
def shard():
    made = Shard()
    made.learn_balance(ALICE, TOKEN)
    return made


def test_one_call_predicts_those_of_other_senders_tokens_and_contracts_with_its_code(shard):
    for to in (ROUTER, TWIN):
        assert shard.keys(swap(BOB, OTHER_TOKEN, to)) == {balance(BOB, OTHER_TOKEN)}


def test_another_function_length_or_code_gets_no_prediction(shard):
    others = (ROUTER, b"mint" + words(TOKEN)), (ROUTER, b"swap" + words(TOKEN, 1))
    assert [shard.keys(sign(ALICE, 0, to, data=data)) for to, data in others] == [set()] * 2
    assert not shard.keys(swap(ALICE, TOKEN, to=STRANGER))


def test_a_contract_whose_code_is_unknown_here_gets_the_pattern_of_a_function_like_its_own(shard):
    assert balance(BOB, TOKEN) in shard.keys(swap(BOB, TOKEN, to=OTHER_TOKEN))


def test_what_lives_in_this_shard_needs_no_lock(shard):
    assert not shard.keys(swap(BOB, NEAR))


def test_a_token_with_another_layout_does_not_change_the_prediction_for_the_first(shard):
    shard.learn_balance(BOB, OTHER_TOKEN, position=9)
    assert shard.keys(swap(CAROL, TOKEN)) == {balance(CAROL, TOKEN)}
    assert balance(CAROL, OTHER_TOKEN, 9) in shard.keys(swap(CAROL, OTHER_TOKEN))


def test_formulas_outlast_a_call_that_has_recorded_nothing(shard):
    shard.learn(swap(BOB, OTHER_TOKEN), balance(BOB, OTHER_TOKEN), OTHER_TOKEN + words(7))
    expected = {balance(CAROL, THIRD_TOKEN), THIRD_TOKEN + words(7)}
    assert shard.keys(swap(CAROL, THIRD_TOKEN)) == expected


def test_a_slot_that_only_the_senders_state_explains_is_remembered_for_that_sender(shard):
    own = {each: TOKEN + keccak(each.recipient) for each in (ALICE, BOB)}
    for wallet, key in own.items():
        shard.learn(swap(wallet, TOKEN), balance(wallet, TOKEN), key)
    for wallet, key in own.items():
        assert shard.keys(swap(wallet, TOKEN)) == {balance(wallet, TOKEN), key}


def test_both_paths_of_a_function_are_predicted(shard):
    shard.learn_balance(BOB, TOKEN, position=2)
    assert shard.keys(swap(CAROL, TOKEN)) == {balance(CAROL, TOKEN, each) for each in (1, 2)}


def test_a_contract_is_locked_where_a_footprint_has_found_it(shard):
    shard.learn(swap(BOB, TOKEN), balance(BOB, TOKEN), places=((TOKEN, 7),))
    (need,) = shard.predictor.predict(swap(CAROL, TOKEN), shard.reader).needs
    assert need == Need(balance(CAROL, TOKEN), 7, WRITE) != Need(need.key, home_key(TOKEN), WRITE)


def test_a_main_contract_that_no_formula_explains_holds_only_for_the_same_tokens(shard):
    pool = contract_at(3)
    shard.learn(swap(BOB, TOKEN), balance(BOB, TOKEN), pool + words(0), main=pool)
    calls = swap(CAROL, TOKEN), swap(CAROL, OTHER_TOKEN)
    assert [shard.predictor.forecast(each, shard.reader).main for each in calls] == [pool, None]


def test_calls_for_which_recording_does_not_help_do_it_ever_more_rarely():
    shard, recorded = Shard(), []
    for number in range(40):
        call, key = swap(ALICE, TOKEN), TOKEN + keccak(words(number))
        records = shard.predictor.wants_preimages(call, [key], shard.reader)
        recorded += [number] * records
        shard.learn(call, key, hashed=(b"unrelated",) * records)
    assert recorded == [0, 1, 3, 7, 15, 31]


def test_a_large_pattern_pushes_out_as_many_small_ones_as_it_needs_room(shard, monkeypatch):
    monkeypatch.setattr(patterns, "FORMULAS_MAX", 990)
    small, large = (sign(BOB, 0, NEAR, data=name) for name in (b"less", b"more"))
    shard.learn(small, TOKEN + words(1))
    assert shard.keys(swap(BOB, TOKEN))
    shard.learn(large, *[TOKEN + words(each) for each in range(120)])
    assert (len(shard.keys(large)), shard.keys(small)) == (120, set())


def test_a_function_is_at_home_after_many_calls_without_needs_until_one_has_some(shard):
    near, answers = swap(BOB, NEAR), []
    for call in [near] * STREAK_MIN + [swap(BOB, TOKEN)]:
        shard.keys(call)
        answers.append(shard.predictor.is_at_home(near))
    assert answers == [False] * (STREAK_MIN - 1) + [True, False]

"""A call gets the pattern of the most similar one that the predictor has studied."""

import pytest

from quarkparsec.crypto.keccak import keccak
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.predictor import STUDIES_MAX, Predictor
from quarkparsec.state.word_table import WordTable
from quarkparsec.types import LockType, home_key
from quarkparsec.wire.borrowing import Need, is_slot
from tests.runners.assembler import assemble
from tests.shard.four_shards import PEOPLE, FourShards, contract_at, sign
from tests.shard.lanes.tickets.scenes import statuses
from tests.simulation.contracts import words

ROUTER, TWIN, NEAR, LOYAL = (contract_at(0, each) for each in range(1, 5))
TOKEN, OTHER_TOKEN, ODD_TOKEN, MOVED = (contract_at(1, each) for each in range(4))
ALICE, BOB, CAROL = PEOPLE[0]

_ADD = "32 MSTORE ORIGIN 0 MSTORE 64 0 SHA3 DUP1 SLOAD 1 ADD SWAP1 SSTORE"
CONTRACTS = {
    **dict.fromkeys((ROUTER, TWIN), assemble("0 0 0 0 0 4 CALLDATALOAD GAS CALL")),
    **dict.fromkeys((TOKEN, OTHER_TOKEN, MOVED, NEAR), assemble(f"1 {_ADD}")),
    ODD_TOKEN: assemble(f"9 {_ADD}"),
    LOYAL: assemble(f"0 0 0 0 0 0x{TOKEN.hex()} GAS CALL"),
}


class Shard:
    """The predictor of shard 0."""

    def __init__(self):
        self.shards = FourShards(CONTRACTS, keys={MOVED: 7})
        self.caches = self.shards.caches[0]

    def run(self, wallet, token):
        call = swap(wallet, token, nonce=self.shards.nonce(wallet.recipient))
        assert statuses(self.shards, [call]) == [1]

    def draft(self):
        state, context = self.shards.states[0], self.shards.context()
        return BlockDraft(context.working_state(state, state.place), context)

    def table(self):
        return WordTable(self.draft().state.shard, self.caches.stale, {})

    def needs(self, call):
        return self.caches.predictor.needs(call, self.table())

    def slots(self, call):
        return {need.key for need in self.needs(call) if is_slot(need.key)}


def swap(wallet, token, to=ROUTER, nonce=0):
    return sign(wallet, nonce, to, data=b"swap" + words(token), gas_limit=200_000)


def balance(wallet, token, position=1):
    return token + keccak(words(wallet.recipient, position))


@pytest.fixture
def shard():
    made = Shard()
    made.run(ALICE, TOKEN)
    return made


def test_one_call_predicts_those_of_other_senders_tokens_and_contracts_with_its_layout(shard):
    for to in (ROUTER, TWIN, contract_at(2)):
        assert shard.slots(swap(BOB, OTHER_TOKEN, to)) == {balance(BOB, OTHER_TOKEN)}


@pytest.mark.parametrize("data", [b"mint" + words(TOKEN), b"swap" + words(TOKEN, 1)], ids=len)
def test_another_function_or_length_gets_no_prediction(shard, data):
    assert not shard.needs(sign(ALICE, 0, ROUTER, data=data))


def test_what_lives_in_this_shard_needs_no_lock(shard):
    assert not shard.needs(swap(BOB, NEAR))


def test_a_token_with_another_layout_does_not_change_the_prediction_for_the_first(shard):
    shard.run(BOB, ODD_TOKEN)
    assert shard.slots(swap(CAROL, TOKEN)) == {balance(CAROL, TOKEN)}
    assert balance(CAROL, ODD_TOKEN, 9) in shard.slots(swap(CAROL, ODD_TOKEN))


def test_what_one_contract_always_calls_is_not_locked_for_another_with_its_layout():
    shard = Shard()
    assert statuses(shard.shards, [swap(ALICE, NEAR, to=LOYAL)]) == [1]
    assert shard.slots(swap(BOB, NEAR, to=LOYAL)) == {balance(BOB, TOKEN)}
    assert not shard.needs(swap(BOB, NEAR))


def test_a_contract_is_locked_where_a_run_has_found_it(shard):
    shard.run(BOB, MOVED)
    assert home_key(MOVED) != 7
    assert shard.needs(swap(CAROL, MOVED)) == [
        Need(MOVED, 7),
        Need(balance(CAROL, MOVED), 7, LockType.WRITE),
    ]


def test_calls_for_which_a_study_does_not_help_get_one_ever_more_rarely():
    predictor, call = Predictor(), swap(ALICE, TOKEN)
    assert [number for number in range(40) if predictor.is_due(call)] == [0, 1, 3, 7, 15, 31]


def test_a_block_has_few_studies():
    shard, known = Shard(), []
    predictor = shard.caches.predictor
    calls = [sign(ALICE, 0, NEAR, data=bytes(size)) for size in range(STUDIES_MAX + 1)]
    for _ in range(2):
        predictor.begin_block()
        for call in calls:
            predictor.learn_before_run(call, shard.table(), shard.draft())
        known.append(sum(predictor.match(call)[1] for call in calls))
    assert known == [STUDIES_MAX, STUDIES_MAX + 1]

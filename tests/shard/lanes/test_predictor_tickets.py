"""Once a shard has the formulas of a token's function, a call runs once, whoever its sender and payee are."""

from collections import Counter
from itertools import count
from random import Random

import pytest

from cluster.commands.loadtest import token as erc20
from quarkparsec.chain.transaction import Transaction
from quarkparsec.crypto.keccak import keccak
from quarkparsec.runners import dispatch
from quarkparsec.shard.candidate import HEAVY_GAS_MIN
from quarkparsec.shard.lanes import predictor
from quarkparsec.shard.lanes.caches import LaneCaches
from quarkparsec.shard.lanes.predictor import UNPREDICTED_CALLS_MAX
from quarkparsec.state.spreading import part_of
from quarkparsec.types import RECIPIENT_BYTES, Recipient, ShardId, Slot
from tests.runners.assembler import assemble
from tests.shard.four_shards import PEOPLE, SHARDS, FourShards, contract_at, home_of, sign
from tests.shard.lanes.ledgers import COIN, CONTRACTS, LedgerShards, entry
from tests.shard.lanes.tickets.scenes import CROWD, DEPLOYER, call, crowded, spread, statuses
from tests.simulation.backlog.loads import TOKEN
from tests.simulation.contracts import ROUTER, labelled, words

LEARNERS = 4
"""Senders whose calls come first, each in an epoch of its own."""
SENDERS = 24
BALANCES = 1
"""The position of the balances in the token's storage."""


def payee_of(payer: Recipient) -> Recipient:
    return Recipient(keccak(payer)[:RECIPIENT_BYTES])


def funded(home: ShardId) -> tuple[FourShards, Recipient]:
    """A token in Solidity. The senders of one shard have some, and so do their payees: all these parts exist."""
    shards = crowded({})
    token = spread(shards, erc20.CREATION_CODE)
    holders = [each.recipient for each in CROWD[home][-SENDERS:]]
    for nonce, some in enumerate((holders, [*map(payee_of, holders)]), 1):
        assert statuses(
            shards, [sign(DEPLOYER, nonce, token, data=erc20.mint_call(some, 100))]
        ) == [1]
    return shards, token


def payments(shards: FourShards, token: Recipient, home: ShardId) -> list[Transaction]:
    """Each sender pays another payee."""
    return [
        call(shards, each, token, erc20.transfer_call(payee_of(each.recipient), 1))
        for each in CROWD[home][-SENDERS:]
    ]


@pytest.mark.slow
@pytest.mark.parametrize("home", SHARDS)
def test_a_call_with_formulas_runs_once(runs: Counter[bytes], home: ShardId) -> None:
    shards, token = funded(home)
    sent = payments(shards, token, home)
    first, later = sent[:LEARNERS], sent[LEARNERS:]
    for each in first:
        assert statuses(shards, [each]) == [1]
    assert statuses(shards, later) == [1] * len(later)
    assert runs[first[0].hash] > 1
    assert [runs[each.hash] for each in later] == [1] * len(later)


@pytest.mark.slow
@pytest.mark.parametrize("home", SHARDS)
def test_a_restarted_shard_finds_the_formulas_again(runs: Counter[bytes], home: ShardId) -> None:
    """The restarted shard has the token's code already."""
    shards, token = funded(home)
    assert all(statuses(shards, payments(shards, token, home)))
    shards.caches[home] = LaneCaches()
    assert all(statuses(shards, payments(shards, token, home)))
    later = payments(shards, token, home)
    assert all(statuses(shards, later))
    assert [runs[each.hash] for each in later] == [1] * len(later)


def test_the_first_word_of_a_part_takes_one_more_run(runs: Counter[bytes], monkeypatch) -> None:
    """Only the first run shows that the part is missing, and must be locked for writing."""
    home = SHARDS[1]
    shards, token = funded(home)
    assert all(statuses(shards, payments(shards, token, home)))
    strangers = (Recipient(words(number)[-RECIPIENT_BYTES:]) for number in count(2**100))
    parts = ((each, part_of(token, Slot(keccak(words(each, BALANCES))))) for each in strangers)
    stranger = next(
        each
        for each, part in parts
        if home_of(part) != home and shards.account(part, home_of(part)) is None
    )
    counted = []
    monkeypatch.setattr(predictor, "STUDIES_MAX", 0)  # a rare miss also checks the pattern
    for payer in CROWD[home][-2:]:
        payment = call(shards, payer, token, erc20.transfer_call(stranger, 1))
        assert statuses(shards, [payment]) == [1]
        counted.append(runs[payment.hash])
    assert counted == [2, 1]


@pytest.mark.parametrize("gas_limit", [100_000, HEAVY_GAS_MIN], ids=["light", "heavy"])
def test_new_senders_run_once_through_a_router_with_a_token_that_is_not_spread(runs, gas_limit):
    """The router counts its calls, so they stay in its shard, and borrow the balances."""
    router, token = contract_at(0), contract_at(1)
    shards = crowded({router: assemble("9 SLOAD 1 ADD 9 SSTORE") + ROUTER, token: TOKEN})
    sent = [sign(each, 0, router, data=words(token), gas_limit=gas_limit) for each in CROWD[2]]
    for each in sent[:LEARNERS]:
        assert statuses(shards, [each]) == [1]
    assert all(statuses(shards, sent[LEARNERS:]))
    assert {runs[each.hash] for each in sent[LEARNERS:]} == {1}


def test_a_heavy_call_records_what_it_hashes_only_with_the_gas_of_a_light_one(monkeypatch):
    router, token, limits = contract_at(0), contract_at(1), []

    def watching(journal, transaction, block, terms, trial):
        limits.extend([] if trial.hashed is None else [transaction.gas_limit])
        return evm(journal, transaction, block, terms, trial)

    evm = dispatch.load_evm()
    monkeypatch.setattr(dispatch, "load_evm", lambda: watching)
    shards = crowded({router: ROUTER, token: TOKEN})
    assert statuses(shards, [sign(CROWD[2][0], 0, router, data=words(token))]) == [1]
    assert set(limits) == {HEAVY_GAS_MIN}


@pytest.mark.parametrize("ending", ["0 0 REVERT", "STOP"], ids=["fails", "succeeds"])
def test_a_call_that_stops_early_does_not_spoil_the_prediction_for_others(runs, ending):
    """The router stops at once if it is paid, as one does after a swap's deadline."""
    router, tokens = contract_at(0), [contract_at(1, each) for each in range(3)]
    guard = labelled(f"CALLVALUE ISZERO @on JUMPI {ending} :on 9 SLOAD 1 ADD 9 SSTORE")
    shards = crowded({router: guard + ROUTER, **dict.fromkeys(tokens, TOKEN)})
    *firsts, early, last = CROWD[2][: LEARNERS + 2]
    for each in firsts:
        assert statuses(shards, [call(shards, each, router, words(tokens[0]))]) == [1]
    stopped = sign(early, 0, router, value=1, data=words(tokens[1]), gas_limit=100_000)
    assert statuses(shards, [stopped]) == [ending == "STOP"]
    later = call(shards, last, router, words(tokens[2]))
    assert (statuses(shards, [later]), runs[later.hash]) == ([1], 1)


@pytest.mark.parametrize("seed", range(10))
def test_calls_of_three_shards_that_share_a_payee_all_pay_it_and_run_once(seed, runs):
    shards, shop = LedgerShards().teach(COIN, contract_at(1, 9)), contract_at(1, 50)
    calls = [
        shards.call(sender, COIN, shop if at == 1 else contract_at(home, 60 + at))
        for home in (1, 2, 3)
        for at, sender in enumerate(PEOPLE[home])
    ]
    ran = shards.shards_of(*calls, random=Random(seed), lost=0.1, repeated=0.1)
    assert ran == [1, 1, 1, 2, 2, 2, 3, 3, 3]
    assert [runs[each.hash] for each in calls] == [1] * 9
    assert shards.slot(COIN, int.from_bytes(entry(COIN, shop)[20:])) == 3


def test_only_the_first_calls_of_a_new_function_find_out_what_it_needs(runs):
    """The entrance passes each call on to a coin in another shard."""
    entrance, sender = contract_at(2, 8), PEOPLE[2][0]
    code = assemble(f"32 0 4 CALLDATACOPY 0 0 36 0 0 0x{COIN.hex()} GAS CALL")
    shards = FourShards(CONTRACTS | {entrance: code})
    calls = [
        sign(sender, at, entrance, data=words(contract_at(1, at)), gas_limit=200_000)
        for at in range(30)
    ]
    settled = shards.run(*calls)
    assert all(settled.done(each).receipt.status for each in calls)
    assert [runs[each.hash] for each in calls[UNPREDICTED_CALLS_MAX:]] == [1] * 22


def test_a_call_that_another_shards_contract_pays_runs_once(runs):
    router, bank = contract_at(0), contract_at(1)
    paying = labelled("0 0 0 0 5 ORIGIN GAS CALL @paid JUMPI 0 0 REVERT :paid") + TOKEN
    shards = crowded({router: ROUTER, bank: paying})
    sent = [call(shards, each, router, words(bank)) for each in CROWD[2][:LEARNERS]]
    assert [statuses(shards, [each]) for each in sent] == [[1]] * LEARNERS
    assert runs[sent[-1].hash] == 1


def test_a_slot_that_the_first_call_has_only_read_is_soon_locked_for_writing(runs):
    """As an allowance is, unless it is infinite."""
    router, token = contract_at(0), contract_at(1)
    shards = crowded({router: ROUTER, token: assemble("0 SLOAD 0 CALLDATALOAD ADD 0 SSTORE")})
    sent = [
        call(shards, it, router, words(token, at)) for at, it in enumerate(CROWD[2][:LEARNERS])
    ]
    assert [statuses(shards, [each]) for each in sent] == [[1]] * LEARNERS
    assert runs[sent[-1].hash] == 1

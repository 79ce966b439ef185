"""Once a shard has the formulas of a token's function, a call runs once, whoever its sender and payee are."""

from __future__ import annotations

from collections import Counter
from itertools import count

import pytest

from cluster.commands.loadtest import token as erc20
from quarkparsec.chain.transaction import Transaction
from quarkparsec.crypto.keccak import keccak
from quarkparsec.shard.candidate import HEAVY_GAS_MIN
from quarkparsec.shard.lanes.caches import LaneCaches
from quarkparsec.shard.lanes.legs import run_in_leg
from quarkparsec.shard.lanes.tickets import decider
from quarkparsec.state.spreading import part_of
from quarkparsec.types import RECIPIENT_BYTES, Recipient, ShardId, Slot
from tests.runners.assembler import assemble
from tests.shard.lanes.tickets.scenes import CROWD, DEPLOYER, call, crowded, spread, statuses
from tests.shard.neighbours import SHARDS, Neighbours, contract_at, home_of, sign
from tests.simulation.backlog.loads import TOKEN
from tests.simulation.contracts import ROUTER, labelled, words

LEARNERS = 4
"""Senders whose calls come first, each in an epoch of its own."""
SENDERS = 24
BALANCES = 1
"""The position of the balances in the token's storage."""


def payee_of(payer: Recipient) -> Recipient:
    return Recipient(keccak(payer)[:RECIPIENT_BYTES])


def funded(home: ShardId) -> tuple[Neighbours, Recipient]:
    """A token in Solidity. The senders of one shard have some, and so do their payees: all these parts exist."""
    shards = crowded({})
    token = spread(shards, erc20.CREATION_CODE)
    holders = [each.recipient for each in CROWD[home][-SENDERS:]]
    for nonce, some in enumerate((holders, [*map(payee_of, holders)]), 1):
        assert statuses(
            shards, [sign(DEPLOYER, nonce, token, data=erc20.mint_call(some, 100))]
        ) == [1]
    return shards, token


def payments(shards: Neighbours, token: Recipient, home: ShardId) -> list[Transaction]:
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


def test_the_first_word_of_a_part_takes_one_more_run(runs: Counter[bytes]) -> None:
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

    def watching(draft, borrowed, transaction, *rest, hashed, **more):
        limits.extend([] if hashed is None else [transaction.gas_limit])
        return run_in_leg(draft, borrowed, transaction, *rest, hashed=hashed, **more)

    monkeypatch.setattr(decider, "run_in_leg", watching)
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

"""Portable code runs in its caller's shard. Whoever only needs rows of neighbours needs no other shard."""

from __future__ import annotations

from quarkparsec.crypto.keccak import keccak
from quarkparsec.runners.host import Host
from tests.runners.python_machine import program, slot
from tests.runners.python_token import MINT, PAY, TAKE
from tests.shard.market import AT, Market
from tests.shard.neighbours import PEOPLE, home_of, sign

ALICE, BOB, CAROL = PEOPLE[0]
DORA, EVE, _ = PEOPLE[2]


def test_neighbours_pay_each_other_without_the_contracts_shard() -> None:
    market = Market()
    for sender in (ALICE, DORA):
        market.send(sender, MINT, sender, 100)  # brings the code to the sender's shard
    for sender, to in ((ALICE, BOB), (DORA, EVE), (BOB, CAROL)):
        settled = market.send(sender, PAY, to, 30)
        assert not settled.network.delivered
    balances = [market.balance(each) for each in (ALICE, BOB, CAROL, DORA, EVE)]
    assert balances == [70, 0, 30, 70, 30]


def test_rows_of_other_shards_are_borrowed() -> None:
    market = Market()
    market.send(ALICE, MINT, ALICE, 100)
    settled = market.send(DORA, TAKE, ALICE, 40)
    (call,) = settled.calls
    assert settled.legs(type(call), home_of(DORA.recipient)) == [call]
    assert (market.balance(ALICE), market.balance(DORA)) == (60, 40)


def test_rows_are_predicted_and_only_those_of_other_shards_are_locked(runs) -> None:
    """The first call misses, gets to its end, records what it hashes, and runs. Neighbours need no ticket."""
    market = Market()
    for holder in (ALICE, EVE):
        market.send(holder, MINT, holder, 100)
    settled = [market.send(DORA, TAKE, holder, 10) for holder in (ALICE, ALICE, EVE, EVE)]
    entries = [each.block(home_of(DORA.recipient)).entries[0] for each in settled]
    assert [runs[keccak(entry.raw)] for entry in entries] == [4, 1, 1, 1]
    assert [len(each.calls) for each in settled] == [1, 1, 0, 0]


@program
def _count(host: Host) -> None:
    host.store(slot(0), host.load(slot(0)) + 1)


def test_the_contracts_own_storage_stays_where_it_is() -> None:
    market = Market(_count)
    for sender in (ALICE, DORA, ALICE):
        settled = market.run(sign(sender, market.shards.nonce(sender.recipient), AT))
        assert settled.calls
        assert settled.legs(type(settled.calls[0]), home_of(sender.recipient)) == settled.calls
    assert market.shards.slot(AT, 0) == 3


def test_under_the_contract_rule_code_runs_with_the_contracts_key() -> None:
    market = Market(any_key=False)
    settled = market.send(ALICE, MINT, ALICE, 100)
    assert settled.legs(type(settled.calls[0]), home_of(AT)) == settled.calls
    assert market.balance(ALICE) == 100

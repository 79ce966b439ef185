"""Portable code runs in its caller's shard. Whoever only needs rows of neighbours needs no other shard."""

from quarkparsec.crypto.keccak import keccak
from quarkparsec.runners.host import Host
from tests.runners.python_machine import program, slot
from tests.runners.python_token import MINT, PAY, TAKE
from tests.shard.four_shards import PEOPLE, home_of, sign
from tests.shard.token_shards import AT, TokenShards

ALICE, BOB, CAROL = PEOPLE[0]
DORA, EVE, _ = PEOPLE[2]


def test_neighbours_pay_each_other_without_the_contracts_shard() -> None:
    token_shards = TokenShards()
    for sender in (ALICE, DORA):
        token_shards.send(sender, MINT, sender, 100)  # brings the code to the sender's shard
    for sender, to in ((ALICE, BOB), (DORA, EVE), (BOB, CAROL)):
        settled = token_shards.send(sender, PAY, to, 30)
        assert not settled.network.delivered
    balances = [token_shards.balance(each) for each in (ALICE, BOB, CAROL, DORA, EVE)]
    assert balances == [70, 0, 30, 70, 30]


def test_rows_of_other_shards_are_borrowed() -> None:
    token_shards = TokenShards()
    token_shards.send(ALICE, MINT, ALICE, 100)
    settled = token_shards.send(DORA, TAKE, ALICE, 40)
    (call,) = settled.calls
    assert settled.legs(type(call), home_of(DORA.recipient)) == [call]
    assert (token_shards.balance(ALICE), token_shards.balance(DORA)) == (60, 40)


def test_rows_are_predicted_and_only_those_of_other_shards_are_locked(runs) -> None:
    """The first call misses, gets to its end, records what it hashes, and runs. Neighbours need no ticket."""
    token_shards = TokenShards()
    for holder in (ALICE, EVE):
        token_shards.send(holder, MINT, holder, 100)
    settled = [token_shards.send(DORA, TAKE, holder, 10) for holder in (ALICE, ALICE, EVE, EVE)]
    entries = [each.block(home_of(DORA.recipient)).entries[0] for each in settled]
    assert [runs[keccak(entry.raw)] for entry in entries] == [4, 1, 1, 1]
    assert [len(each.calls) for each in settled] == [1, 1, 0, 0]


@program
def _count(host: Host) -> None:
    host.store(slot(0), host.load(slot(0)) + 1)


def test_the_contracts_own_storage_stays_where_it_is() -> None:
    token_shards = TokenShards(_count)
    for sender in (ALICE, DORA, ALICE):
        settled = token_shards.run(sign(sender, token_shards.shards.nonce(sender.recipient), AT))
        assert settled.calls
        assert settled.legs(type(settled.calls[0]), home_of(sender.recipient)) == settled.calls
    assert token_shards.shards.slot(AT, 0) == 3


def test_under_the_contract_rule_code_runs_with_the_contracts_key() -> None:
    token_shards = TokenShards(any_key=False)
    settled = token_shards.send(ALICE, MINT, ALICE, 100)
    assert settled.legs(type(settled.calls[0]), home_of(AT)) == settled.calls
    assert token_shards.balance(ALICE) == 100

"""Transactions take from their batch's loan what they touch, and see what the earlier ones have left there.

On real states, `FourShards` replays each block, and a replay has each call's copies from the start.
"""

import pytest

from quarkparsec.chain.creation import create2_address, create_address
from quarkparsec.chain.transaction import Transaction
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.tickets.loan import LOAN_KEYS_MAX, Loan, Wanted
from quarkparsec.state.account import Account
from quarkparsec.types import Nonce, Recipient, ShardKey, Slot, Wei, home_key
from quarkparsec.wire.borrowing import EntryCopy, Need
from tests.broker.lock_keys import READ, WRITE, read, write
from tests.runners.assembler import assemble, deploying
from tests.runners.python_token import MINT, PAY, balance_of, order
from tests.shard.four_shards import (
    DEPLOYER,
    ETHER,
    PEOPLE,
    SHARD_COUNT,
    SHARDS,
    FourShards,
    contract_at,
    home_of,
    salt_for_home,
    sign,
)
from tests.shard.programs import (
    COUNTER,
    CREATE2_DEPLOYER,
    SELF_DESTRUCTING,
    calling,
    creating,
    paying,
)
from tests.shard.token_shards import AT, TokenShards

ALICE, BOB, _ = PEOPLE[0]
DORA, EVE = PEOPLE[1][0], PEOPLE[2][0]
NEAR, FAR = contract_at(0), contract_at(2)
ONE, TWO = Slot(bytes(31) + b"\1"), Slot(bytes(31) + b"\2")
ROUTER = LaneRouter(SHARDS[0], SHARD_COUNT, frozenset(SHARDS))


def user(who: Recipient, key: int, *slots: tuple[Slot, bytes]) -> EntryCopy:
    account = Account(Nonce(1), Wei(5), EMPTY_TRIE_ROOT, EMPTY_HASH, ShardKey(key))
    return EntryCopy(who, account.encode(), False, slots)


# --- the loan


def test_a_leg_has_only_what_its_call_took_as_the_one_before_left_it() -> None:
    lent = user(FAR, 2, (ONE, b"\1"), (TWO, b"\2"))
    loan = Loan({SHARDS[2]: read(FAR, FAR + ONE) + write(FAR + TWO)}, {SHARDS[2]: (lent,)})
    assert loan.unlocked([user(FAR, 2, (ONE, b"\7"), (TWO, b"\7"))]) == write(FAR + ONE)
    loan.settle(1, 9, [user(FAR, 2, (TWO, b"\7"))])
    loan.begin({})
    assert loan.borrowed() == ()
    assert loan.account(FAR, None) is not None
    assert loan.word(FAR, TWO) == 7
    assert loan.used(()) == read(FAR) + write(FAR + TWO)
    loan.keep()
    loan.begin({})
    assert loan.word(FAR, ONE) == 1  # for a run that is undone
    assert [copy.slots for copy in loan.borrowed()] == [((TWO, b"\7"),)]


def test_a_transaction_has_used_what_it_accessed_of_the_earlier_ones_copies() -> None:
    lent = user(FAR, 2, (ONE, b"\1"), (TWO, b"\2"))
    loan = Loan({SHARDS[2]: read(FAR, FAR + ONE) + write(FAR + TWO)}, {SHARDS[2]: (lent,)})
    loan.account(FAR, None)
    loan.word(FAR, ONE)
    loan.word(FAR, TWO)
    loan.keep()
    loan.begin({})
    assert loan.used([NEAR]) == ()
    assert loan.used([FAR + TWO]) == read(FAR) + write(FAR + TWO)


def test_an_account_that_one_transaction_names_with_a_key_is_hidden_from_the_others() -> None:
    key = ShardKey(3)
    loan = Loan({SHARDS[3]: (Need(FAR, key, WRITE),)}, {SHARDS[3]: (user(FAR, key),)})
    assert loan.account(FAR, None) is None
    assert loan.account(FAR, key) == user(FAR, key)


def test_a_batch_locks_each_account_in_one_place_and_each_key_at_its_strongest() -> None:
    wanted, home = Wanted(ROUTER), {FAR: home_key(FAR)}
    assert wanted.add({FAR + ONE: WRITE, NEAR: WRITE}, home | {NEAR: home_key(NEAR)})
    assert wanted.add({FAR + ONE: READ}, home)
    assert not wanted.add({FAR + TWO: READ}, {FAR: ShardKey(3)})
    wanted.suggest((Need(FAR + TWO, ShardKey(3)),))
    assert wanted.by_shard() == {2: read(FAR) + write(FAR + ONE)}


def test_a_full_batch_takes_no_predictions() -> None:
    wanted, slots = (
        Wanted(ROUTER),
        [FAR + each.to_bytes(32, "big") for each in range(LOAN_KEYS_MAX)],
    )
    wanted.add(dict.fromkeys(slots, READ), {FAR: home_key(FAR)})
    wanted.suggest(read(contract_at(3)))
    assert (wanted.is_full, list(wanted.by_shard())) == (True, [2])


# --- on real states


def in_one_batch(shards: FourShards, needs: tuple[Need, ...], *sent: Transaction) -> None:
    """Run Alice's transactions in shard 0, with a loan that has `needs` from the start."""
    settled = shards.run(*[shards.candidate(each).abandoned(0, needs) for each in sent])
    assert [settled.done(each).receipt.status for each in sent] == [1] * len(sent)
    assert settled.blocks[SHARDS[0]].tickets.retries == 0


def test_a_delegation_is_set_changed_and_cleared_within_a_batch() -> None:
    once, tenfold, eve = contract_at(0, 2), contract_at(0, 3), EVE.recipient
    ten = assemble("0 SLOAD 10 ADD 0 SSTORE")
    shards = FourShards({NEAR: calling(eve), once: COUNTER, tenfold: ten})
    sent = []
    for turn, delegate in enumerate((once, tenfold, Recipient(bytes(20)))):
        sent.append(sign(ALICE, 2 * turn, NEAR, authorizations=(EVE.authorize(delegate, turn),)))
        sent.append(sign(ALICE, 2 * turn + 1, NEAR))
    in_one_batch(shards, write(eve, eve + bytes(32), Recipient(bytes(20))), *sent)
    assert (shards.slot(eve, 0), shards.nonce(eve), shards.code(eve, 2)) == (22, 3, b"")


@pytest.mark.parametrize(
    ("initcode", "home", "count"),
    [(deploying(COUNTER), 0, 2), (b"", 0, 0), (SELF_DESTRUCTING, 2, 0)],
    ids=["with code", "without code", "destroyed"],
)
def test_an_address_is_paid_created_and_paid_again_within_a_batch(
    initcode: bytes, home: int, count: int
) -> None:
    salt = salt_for_home(initcode, 2)
    new, data = create2_address(DEPLOYER, salt, initcode), salt.to_bytes(32, "big") + initcode
    shards = FourShards({NEAR: paying(new, 5)}, deployer=CREATE2_DEPLOYER)
    targets = NEAR, DEPLOYER, NEAR, NEAR
    in_one_batch(
        shards, write(new), *[sign(ALICE, *each, data=data) for each in enumerate(targets)]
    )
    assert (shards.balance(new, home), shards.slot(new, 0, home)) == (10 if home else 15, count)
    assert shards.balance(NEAR) == ETHER - 15


def test_a_row_that_the_loan_has_is_credited_at_once_and_any_other_at_the_end() -> None:
    token_shards = TokenShards()
    token_shards.send(ALICE, MINT, ALICE, 100)
    sent = [
        sign(ALICE, nonce, AT, data=order(PAY, who.recipient, 7))
        for nonce, who in enumerate((DORA, EVE, DORA), 1)
    ]
    row = balance_of(AT, DORA.recipient)
    in_one_batch(token_shards.shards, write(row.account, b"".join(row)), *sent)
    assert [token_shards.balance(each) for each in (ALICE, DORA, EVE)] == [79, 14, 7]


def test_a_code_that_only_an_abandoned_run_has_deployed_is_still_borrowed() -> None:
    factories = (contract_at(0, number) for number in range(2, 99))
    factory = next(each for each in factories if home_of(create_address(each, 1)) == 3)
    codes = {NEAR: calling(FAR), FAR: COUNTER, factory: creating(deploying(COUNTER))}
    settled = FourShards(codes).run(sign(ALICE, 0, factory), sign(BOB, 0, NEAR), present=(0, 1, 2))
    assert [copy.code for call in settled.calls for copy in call.borrowed] == [COUNTER]

"""Lane 2 on real states: contracts use accounts and contracts of other shards, and can't tell where those live."""

from random import Random

import pytest

from quarkparsec.broker.broker import TicketCounts, TicketEnding
from quarkparsec.broker.causes import Rerun, TicketCause
from quarkparsec.crypto.keccak import EMPTY_HASH, keccak
from quarkparsec.shard.candidate import MISSES_MAX, Candidate
from quarkparsec.state.account import DELEGATION_PREFIX
from quarkparsec.types import LockType, Recipient, ShardId, home_key
from quarkparsec.wire import lanes
from quarkparsec.wire.lanes import TryLock
from tests.broker.lock_keys import READ, WRITE
from tests.runners.assembler import assemble
from tests.shard.four_shards import (
    ETHER,
    PEOPLE,
    PRICE,
    FourShards,
    contract_at,
    number_of,
    sign,
)
from tests.shard.lanes.tickets.scenes import relay, said
from tests.shard.programs import (
    COUNTER,
    REFUSER,
    WITNESS,
    calling,
    creating,
    paying,
    storing,
    watching,
    word_of,
)

ALICE, BOB, CAROL = PEOPLE[0]
DORA = PEOPLE[1][0]
EVE = PEOPLE[2][0]
NEAR, FAR, THIRD = contract_at(0), contract_at(2), contract_at(3)
"""Contracts on shards 0, 2 and 3. Alice calls the first, which is on her shard."""
RESPONSE = assemble("0 SLOAD 0 MSTORE 32 0 RETURN")


def reading(at: Recipient) -> bytes:
    """A contract that stores what another one returns in slot 1."""
    call = f"32 0 0 0 {word_of(at)} GAS STATICCALL 2 SSTORE"
    return assemble(f"{call} 0 MLOAD 1 SSTORE STOP")


# --- calls


def test_a_contract_calls_one_on_another_shard_with_value() -> None:
    shards = FourShards({NEAR: calling(FAR, value=3), FAR: WITNESS})
    call = sign(ALICE, 0, NEAR)
    settled = shards.run(call)
    shard_id, receipt = settled.done(call)
    assert (shard_id, receipt.status) == (0, 1)
    assert [log.recipient for log in receipt.logs] == [FAR]
    assert shards.slot(NEAR, 0) == 1
    near, alice = number_of(NEAR), number_of(ALICE.recipient)
    assert [shards.slot(FAR, slot) for slot in range(4)] == [near, alice, 3, ETHER - 3]
    assert (shards.balance(NEAR), shards.balance(FAR)) == (ETHER - 3, ETHER + 3)
    (leg,) = settled.write_sets
    assert settled.legs(type(leg), 2) == [leg]


@pytest.mark.parametrize("code", [COUNTER, WITNESS, REFUSER, RESPONSE, b""])
def test_a_call_to_another_shard_costs_as_much_as_one_within_the_shard(code: bytes) -> None:
    neighbour = contract_at(0, 2)
    receipts = []
    for callee in (neighbour, FAR):
        shards = FourShards({NEAR: calling(callee, value=3), callee: code})
        call = sign(ALICE, 0, NEAR)
        receipts.append(shards.run(call).done(call).receipt)
    assert receipts[0].gas_used == receipts[1].gas_used
    assert receipts[0].status == receipts[1].status == 1


def test_a_contract_on_another_shard_can_call_back() -> None:
    """Before the call, NEAR writes 5. FAR reads that, and writes NEAR's slot 0 by calling it."""
    back = assemble("CALLDATASIZE 0 SSTORE STOP")
    out = assemble(f"5 0 SSTORE 0 0 0 0 0 {word_of(FAR)} GAS CALL 1 SSTORE 0 SLOAD 2 SSTORE STOP")
    entry = assemble(f"CALLDATASIZE {4 + len(out)} JUMPI")
    near = entry + out + assemble("JUMPDEST") + back
    far = assemble(f"0 0 9 0 0 {word_of(NEAR)} GAS CALL 0 SSTORE STOP")
    shards = FourShards({NEAR: near, FAR: far})
    call = sign(ALICE, 0, NEAR)
    assert shards.run(call).done(call).receipt.status == 1
    assert shards.slot(FAR, 0) == 1
    assert [shards.slot(NEAR, slot) for slot in range(3)] == [9, 1, 9]


def test_a_chain_of_calls_can_cross_all_shards() -> None:
    second = contract_at(1)
    shards = FourShards(
        {
            NEAR: calling(second, value=1),
            second: calling(FAR, value=2),
            FAR: calling(THIRD, value=3),
            THIRD: COUNTER,
        }
    )
    call = sign(ALICE, 0, NEAR)
    settled = shards.run(call)
    assert settled.done(call).receipt.status == 1
    assert [shards.slot(at, 0) for at in (NEAR, second, FAR, THIRD)] == [1, 1, 1, 1]
    gains = [shards.balance(at) - ETHER for at in (NEAR, second, FAR, THIRD)]
    assert gains == [-1, -1, -1, 3]
    assert len(settled.write_sets) == 3
    attempts = max(each.attempt for each in said(settled, TryLock))
    assert attempts > 1
    assert settled.blocks[ShardId(0)].tickets == TicketCounts(
        {TicketEnding.EXECUTED: 1},
        attempts - 1,
        {Rerun.MISS: attempts},
        {TicketCause.FEW_CALLS: 1},
    )


def test_a_revert_on_another_shard_undoes_only_that_call() -> None:
    shards = FourShards({NEAR: calling(FAR, value=3), FAR: REFUSER})
    call = sign(ALICE, 0, NEAR)
    settled = shards.run(call)
    assert settled.done(call).receipt.status == 1
    assert (shards.slot(NEAR, 0), shards.slot(FAR, 0)) == (0, 0)
    assert (shards.balance(NEAR), shards.balance(FAR)) == (ETHER, ETHER)
    assert settled.write_sets == []


def test_a_revert_after_a_successful_call_undoes_it_on_the_other_shard() -> None:
    inner = f"0 0 0 0 3 {word_of(FAR)} GAS CALL POP"
    shards = FourShards({NEAR: assemble(f"7 0 SSTORE {inner} 0 0 REVERT"), FAR: COUNTER})
    call = sign(ALICE, 0, NEAR, value=2)
    _, receipt = shards.run(call).done(call)
    assert receipt.status == 0
    assert (shards.slot(NEAR, 0), shards.slot(FAR, 0)) == (0, 0)
    assert (shards.balance(NEAR), shards.balance(FAR)) == (ETHER, ETHER)
    assert shards.balance(ALICE.recipient) == ETHER - receipt.gas_used * PRICE


def test_a_delegatecall_runs_code_of_another_shard_on_the_callers_storage() -> None:
    library = f"0 0 0 0 {word_of(FAR)} GAS DELEGATECALL 5 SSTORE STOP"
    shards = FourShards({NEAR: assemble(library), FAR: COUNTER})
    for nonce in range(2):
        shards.run(sign(ALICE, nonce, NEAR))
    assert (shards.slot(NEAR, 0), shards.slot(NEAR, 5), shards.slot(FAR, 0)) == (2, 1, 0)


def test_code_of_another_shard_is_fetched_only_once() -> None:
    shards = FourShards({NEAR: calling(FAR), FAR: COUNTER})
    fetched = []
    for nonce in range(2):
        settled = shards.run(sign(ALICE, nonce, NEAR))
        codes = {copy.code for locked in said(settled, lanes.Locked) for copy in locked.copies}
        fetched.append(COUNTER in codes)
    assert fetched == [True, False]
    assert shards.slot(FAR, 0) == 2


def test_under_quarkchains_rule_a_call_to_another_shard_reverts() -> None:
    shards = FourShards({NEAR: calling(FAR, value=3), FAR: COUNTER}, any_key=False)
    call = sign(ALICE, 0, NEAR)
    assert shards.run(call).done(call).receipt.status == 1
    assert (shards.slot(NEAR, 0), shards.slot(FAR, 0)) == (0, 0)
    assert (shards.balance(NEAR), shards.balance(FAR)) == (ETHER, ETHER)


# --- accounts


def test_balances_and_codes_of_all_shards_are_visible() -> None:
    looks = [
        f"{word_of(EVE.recipient)} BALANCE",
        f"{word_of(FAR)} BALANCE",
        f"{word_of(FAR)} EXTCODESIZE",
        f"{word_of(FAR)} EXTCODEHASH",
        f"{word_of(EVE.recipient)} EXTCODEHASH",
        f"{word_of(contract_at(3, 9))} EXTCODEHASH",
        f"{len(COUNTER)} 0 {32 - len(COUNTER)} {word_of(FAR)} EXTCODECOPY 0 MLOAD",
    ]
    program = " ".join(f"{look} {slot} SSTORE" for slot, look in enumerate(looks))
    shards = FourShards({NEAR: assemble(f"{program} STOP"), FAR: COUNTER})
    call = sign(ALICE, 0, NEAR)
    assert shards.run(call).done(call).receipt.status == 1
    assert [shards.slot(NEAR, slot) for slot in range(len(looks))] == [
        ETHER,
        ETHER,
        len(COUNTER),
        int.from_bytes(keccak(COUNTER), "big"),
        int.from_bytes(EMPTY_HASH, "big"),
        0,
        int.from_bytes(COUNTER, "big"),
    ]


def test_contracts_pay_users_of_other_shards_in_the_same_epoch() -> None:
    shards = FourShards({NEAR: paying(DORA.recipient, 7), FAR: paying(DORA.recipient, 9)})
    shards.run(sign(ALICE, 0, NEAR), sign(BOB, 0, FAR), sign(EVE, 0, FAR))
    assert shards.balance(DORA.recipient) == ETHER + 7 + 9 + 9
    assert shards.account(DORA.recipient, 0) is shards.account(DORA.recipient, 2) is None


def test_a_selfdestruct_pays_an_account_of_another_shard() -> None:
    shards = FourShards({NEAR: assemble(f"{word_of(EVE.recipient)} SELFDESTRUCT")})
    shards.run(sign(ALICE, 0, NEAR, value=5))
    assert shards.balance(EVE.recipient) == 2 * ETHER + 5
    assert shards.balance(NEAR) == 0


def test_a_user_of_another_shard_can_delegate() -> None:
    shards = FourShards({NEAR: COUNTER})
    set_code = sign(ALICE, 0, NEAR, authorizations=(EVE.authorize(NEAR, 0),))
    assert shards.run(set_code).done(set_code).receipt.status == 1
    assert shards.code(EVE.recipient, 2) == DELEGATION_PREFIX + NEAR
    assert shards.nonce(EVE.recipient) == 1
    call = sign(DORA, 0, EVE.recipient, data=b"\1")
    assert shards.run(call).done(call).shard_id == 2
    assert (shards.slot(EVE.recipient, 0), shards.slot(NEAR, 0)) == (1, 1)


def test_a_payment_to_a_user_whose_delegate_lives_elsewhere_runs_its_code() -> None:
    shards = FourShards({NEAR: COUNTER})
    shards.run(sign(ALICE, 0, BOB.recipient, authorizations=(EVE.authorize(NEAR, 0),)))
    pay = sign(DORA, 0, EVE.recipient, value=5)
    refused = shards.run(Candidate(pay, home_key(EVE.recipient)))
    assert refused.places(pay) == [], "it isn't a transfer"
    assert shards.run(*refused.learned).done(pay).receipt.status == 1
    assert (shards.slot(EVE.recipient, 0), shards.balance(EVE.recipient)) == (1, ETHER + 5)


# --- locks


@pytest.mark.parametrize("seed", range(5))
def test_readers_of_one_contract_do_not_disturb_each_other(seed: int) -> None:
    readers = {key: contract_at(key, 5) for key in (0, 1, 3)}
    shards = FourShards({**dict.fromkeys(readers.values(), reading(FAR)), FAR: RESPONSE})
    calls = [sign(PEOPLE[key][0], 0, at) for key, at in readers.items()]
    settled = shards.run(*calls, random=Random(seed))
    assert [settled.done(call).receipt.status for call in calls] == [1, 1, 1]
    assert said(settled, lanes.Wounded) == []


def test_only_what_is_written_is_locked_for_writing() -> None:
    shards = FourShards({NEAR: calling(FAR), FAR: assemble("0 SLOAD CALLDATASIZE 1 SSTORE STOP")})
    shards.run(sign(EVE, 0, FAR, data=b"12345"))
    settled = shards.run(sign(ALICE, 0, NEAR))
    locks: dict[bytes, LockType] = {}
    for order in said(settled, lanes.TryLock):
        for need in order.needs:
            locks[need.key] = max(need.lock_type, locks.get(need.key, need.lock_type))
    slots = [FAR + number.to_bytes(32, "big") for number in (0, 1)]
    assert [locks[key] for key in (FAR, *slots)] == [READ, READ, WRITE]
    assert shards.slot(FAR, 1) == 0


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(10))
def test_writers_of_one_contract_on_several_shards_lose_no_update(seed: int) -> None:
    callers = [contract_at(key, 5) for key in range(4)]
    shards = FourShards({**dict.fromkeys(callers, calling(FAR, value=1)), FAR: COUNTER})
    calls = [sign(PEOPLE[key][who], 0, callers[key]) for key in range(4) for who in range(3)]
    settled = shards.run(*calls, sign(EVE, 1, FAR), random=Random(seed))
    assert [settled.done(call).receipt.status for call in calls] == [1] * 12
    assert shards.slot(FAR, 0) == 13
    assert shards.balance(FAR) == ETHER + 12


@pytest.mark.parametrize("to", [None, FAR], ids=["a creation", "a factory"])
def test_the_address_of_a_new_contract_is_locked_only_by_its_creator(to: Recipient | None) -> None:
    shards = FourShards({FAR: creating(storing(5))})
    creators: dict[Recipient, set[int]] = {}
    for nonce in range(6):
        settled = shards.run(sign(ALICE, nonce, to, data=storing(5)))
        for order in said(settled, lanes.TryLock):
            for need in order.needs:
                creators.setdefault(need.recipient, set()).add(nonce)
    creators.pop(ALICE.recipient, None)
    assert len(creators) > 1
    assert {len(nonces) for nonces in creators.values()} == {1}


# --- many misses


def test_a_call_that_lacks_one_contract_after_the_other_waits_for_a_turn() -> None:
    """No block without a turn tries it, nor the next transaction of its sender."""
    callees = [contract_at(key % 4, key) for key in range(4, 8 + 2 * MISSES_MAX)]
    shards = FourShards(relay(*callees))
    call, after = sign(ALICE, 0, callees[0]), sign(ALICE, 1, BOB.recipient, value=1)
    settled = shards.run(call, after)
    assert settled.places(call) == settled.places(after) == []
    (waiting,) = settled.learned
    assert waiting.needs_turn
    assert 0 < len({need.recipient for need in waiting.needs}) <= MISSES_MAX + 1
    settled = shards.run(waiting, after, turn=1)
    assert settled.places(call) == settled.places(after) == []
    assert settled.learned == [], "it hasn't run"
    settled = shards.run(waiting, after)
    assert settled.done(call).receipt.status == settled.done(after).receipt.status == 1
    assert shards.slot(callees[-1], 0) == 1


def test_all_accounts_that_a_call_looks_at_are_found_in_one_run() -> None:
    people = [wallet.recipient for wallet in (*PEOPLE[1], *PEOPLE[2], *PEOPLE[3])]
    shards = FourShards({NEAR: watching(*people)})
    call = sign(ALICE, 0, NEAR)
    settled = shards.run(call)
    assert settled.done(call).receipt.status == 1
    assert [shards.slot(NEAR, slot) for slot in range(1, 10)] == [ETHER] * 9


# --- order


def test_a_sender_who_alternates_between_calls_and_payments_gets_all_into_one_block() -> None:
    shards = FourShards({NEAR: COUNTER})
    sent = [
        sign(ALICE, nonce, EVE.recipient, value=1, gas_limit=21_000)
        if nonce % 2
        else sign(ALICE, nonce, NEAR, gas_limit=50_000)
        for nonce in range(100)
    ]
    settled = shards.run(*sent)
    assert [settled.done(each).receipt.status for each in sent] == [1] * 100
    assert (shards.slot(NEAR, 0), shards.balance(EVE.recipient)) == (50, ETHER + 50)

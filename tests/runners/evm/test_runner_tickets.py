"""Transactions with a ticket: they run with copies of what lives in other shards, and say what they changed there."""

from itertools import count
from typing import Any

import pytest

from quarkparsec.chain.creation import create_address
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT, keccak
from quarkparsec.runners.dispatch import execute_ticketed
from quarkparsec.runners.outcome import Failed, NeedKeys, Outcome
from quarkparsec.state.account import DELEGATION_PREFIX, UNSEALED_ROOT, Account
from quarkparsec.types import (
    Hash32,
    LockType,
    Nonce,
    Recipient,
    ShardKey,
    Slot,
    Wei,
    home_key,
    shard_of,
)
from quarkparsec.wire.borrowing import EntryCopy, Need, code_key_of
from tests.garbage import cyclic_garbage_of
from tests.runners.assembler import assemble, deploying, returning
from tests.runners.scene import ETHER, KEY, SENDER, Scene, done, recipient

GUEST = recipient(0x51, home=1)
"""The sender. Its home is the other shard."""
VISITOR = recipient(0x52, home=3)
CONTRACT, OTHER = recipient(0xC0), recipient(0xC1)
FAR = recipient(0xC2, home=1)
"""A contract of the other shard."""
GAS, PRICE = 1_000_000, 8
"""The gas limit, and everyone's gas price: the base fee and a tip of 1."""
INITCODE = deploying(assemble("STOP"))
COUNTER = assemble("0 SLOAD 1 ADD 0 SSTORE STOP")


def word(who: Recipient) -> str:
    return hex(int.from_bytes(who, "big"))


def pay(to: Recipient, amount: int) -> str:
    return f"0 0 0 0 {amount} {word(to)} GAS CALL"


def slot(number: int) -> Slot:
    return Slot(number.to_bytes(32, "big"))


def copy_of(
    who: Recipient,
    balance: int = 0,
    nonce: int = 0,
    code: bytes = b"",
    slots: dict[int, int] | None = None,
    *,
    with_code: bool = True,
) -> EntryCopy:
    """A copy of an account at home."""
    root = EMPTY_TRIE_ROOT if slots is None else UNSEALED_ROOT
    code_hash = keccak(code) if code else EMPTY_HASH
    account = Account(Nonce(nonce), Wei(balance), Hash32(root), code_hash, home_key(who))
    words = tuple((slot(number), bytes([value])) for number, value in (slots or {}).items())
    return EntryCopy(who, account.encode(), False, words, code if with_code else b"")


def nobody(who: Recipient) -> EntryCopy:
    return EntryCopy(who, b"")


SENDER_COPY = copy_of(GUEST, ETHER, nonce=7)


def scene(program: str = "STOP") -> Scene:
    """Shard 0 of 2."""
    made = Scene(shard_count=2)
    made.contract(CONTRACT, assemble(program), balance=1_000)
    return made


def run(
    stage: Scene,
    to: Recipient | None,
    *borrowed: EntryCopy,
    key: ShardKey = KEY,
    gas_left: int = 30_000_000,
    **fields: Any,
) -> Outcome:
    """A transaction from the guest, whose account has been borrowed."""
    transaction = stage.transaction(to, **({"sender": GUEST, "nonce": 7} | fields))
    copies = (SENDER_COPY, *borrowed)
    return execute_ticketed(stage.working, transaction, key, stage.block, gas_left, copies)


def needs_of(outcome: Outcome) -> tuple[Need, ...]:
    assert isinstance(outcome, NeedKeys), outcome
    return outcome.needs


def returned(stage: Scene) -> dict[Recipient, Account | None]:
    """The accounts that the last transaction changed in other shards."""
    return {
        copy.recipient: Account.decode(copy.account) if copy.account else None
        for copy in stage.working.borrowed.returned()
    }


def balance_back(stage: Scene, who: Recipient = GUEST) -> int:
    account = returned(stage)[who]
    return account.balance if account else 0


# --- senders of other shards


def test_a_sender_of_another_shard_is_needed_first() -> None:
    stage = scene()
    transaction = stage.transaction(CONTRACT, sender=GUEST, nonce=7)
    outcome = execute_ticketed(stage.working, transaction, KEY, stage.block, GAS, ())
    assert needs_of(outcome) == (Need(GUEST, home_key(GUEST)),)


def test_a_borrowed_sender_has_its_balance_and_pays() -> None:
    stage = scene("ORIGIN BALANCE 0 SSTORE CALLVALUE 1 SSTORE STOP")
    ended = done(run(stage, CONTRACT, value=5))
    assert [stage.slot(CONTRACT, number) for number in (0, 1)] == [ETHER - GAS * PRICE - 5, 5]
    account = returned(stage)[GUEST]
    assert account is not None
    assert (account.nonce, account.balance) == (8, ETHER - 5 - ended.gas_used * PRICE)
    assert GUEST not in stage.working.changes()


def test_a_failed_transaction_only_costs_its_sender_the_fee() -> None:
    stage = scene("0 0 REVERT")
    ended = done(run(stage, CONTRACT, value=5))
    assert ended.status == 0
    assert balance_back(stage) == ETHER - ended.gas_used * PRICE
    assert stage.entry(CONTRACT).balance == 1_000


def test_nonce_and_funds_of_a_borrowed_sender_are_checked() -> None:
    stage = scene()
    wrong: list[dict[str, Any]] = [{"nonce": 6}, {"nonce": 8}, {"value": ETHER}]
    for fields in wrong:
        refused = run(stage, CONTRACT, **fields)
        assert isinstance(refused, Failed)
        assert refused.is_final
    assert stage.working.changes() == {}


def test_a_refusal_is_final_unless_the_block_is_full() -> None:
    stage = scene()
    short, full = run(stage, CONTRACT, gas_limit=20_000), run(stage, CONTRACT, gas_left=999_999)
    assert isinstance(short, Failed)
    assert isinstance(full, Failed)
    assert (short.is_final, full.is_final) == (True, False)
    assert stage.working.changes() == {}


# --- accounts and contracts of other shards


@pytest.mark.parametrize(
    "look",
    ["BALANCE", "EXTCODESIZE", "EXTCODEHASH", "0 0 0 0 0 DUP6 GAS CALL"],
)
def test_an_account_of_another_shard_is_borrowed_before_it_is_looked_at(look: str) -> None:
    outcome = run(scene(f"{word(VISITOR)} {look} STOP"), CONTRACT)
    assert needs_of(outcome)[0] == Need(VISITOR, home_key(VISITOR))


def test_a_payment_to_an_account_of_another_shard_is_returned() -> None:
    stage = scene(f"{pay(VISITOR, 9)} {pay(OTHER, 5)} {pay(VISITOR, 2)} STOP")
    done(run(stage, CONTRACT, copy_of(VISITOR, 100)))
    assert balance_back(stage, VISITOR) == 111
    assert stage.entry(OTHER).balance == 5


def test_a_selfdestruct_can_pay_an_account_of_another_shard() -> None:
    stage = scene(f"{word(VISITOR)} SELFDESTRUCT")
    done(run(stage, CONTRACT, copy_of(VISITOR, 100)))
    assert balance_back(stage, VISITOR) == 1_100
    assert stage.entry(CONTRACT).balance == 0


@pytest.mark.parametrize("program", [f"{pay(VISITOR, 9)} 0 0 REVERT", "STOP"])
def test_accounts_that_have_not_changed_are_not_returned(program: str) -> None:
    stage = scene(program)
    done(run(stage, CONTRACT, copy_of(VISITOR, 100)))
    assert set(returned(stage)) == {GUEST}


def test_a_user_of_another_shard_can_be_created_by_a_payment() -> None:
    stage = scene(f"{pay(VISITOR, 9)} STOP")
    done(run(stage, CONTRACT, nobody(VISITOR)))
    account = returned(stage)[VISITOR]
    assert account is not None
    assert (account.balance, account.shard_key) == (9, home_key(VISITOR))


def test_a_contract_of_another_shard_runs_here_and_its_storage_is_returned() -> None:
    stage = scene(f"{pay(FAR, 3)} {returning(1)}")
    ended = done(run(stage, CONTRACT, copy_of(FAR, 1, 1, COUNTER, {0: 6})))
    assert ended.output[-1] == 1
    (back,) = [copy for copy in stage.working.borrowed.returned() if copy.recipient == FAR]
    assert back.slots == ((slot(0), b"\7"),)
    assert (back.code, balance_back(stage, FAR)) == (b"", 4)


def test_code_and_slots_of_a_contract_are_borrowed_when_they_are_used() -> None:
    stage = scene(f"{pay(FAR, 0)} STOP")
    bare = copy_of(FAR, 1, 1, COUNTER, {}, with_code=False)
    needed = needs_of(run(stage, CONTRACT, bare))
    assert [need.key for need in needed] == [FAR, code_key_of(FAR)], "both from the same shard"
    coded = copy_of(FAR, 1, 1, COUNTER, {})
    written = Need(FAR + slot(0), home_key(FAR), LockType.WRITE)
    assert needs_of(run(stage, CONTRACT, coded)) == (written,)


def test_slots_are_borrowed_even_if_the_contract_had_none_because_somebody_may_write_them() -> (
    None
):
    outcome = run(scene(f"{pay(FAR, 0)} STOP"), CONTRACT, copy_of(FAR, 1, 1, COUNTER))
    assert needs_of(outcome) == (Need(FAR + slot(0), home_key(FAR), LockType.WRITE),)


def test_code_that_a_reference_names_runs_without_a_loan() -> None:
    stage = scene(f"0 0 0 0 {word(FAR)} GAS DELEGATECALL STOP")
    stage.contract(FAR, COUNTER, shard_key=home_key(FAR))
    done(run(stage, CONTRACT))
    assert stage.slot(CONTRACT, 0) == 1
    assert set(returned(stage)) == {GUEST}


def test_a_delegation_of_another_shards_user_is_followed() -> None:
    stage = scene(f"{pay(VISITOR, 0)} STOP")
    stage.contract(OTHER, COUNTER)
    done(run(stage, CONTRACT, copy_of(VISITOR, 5, 1, DELEGATION_PREFIX + OTHER, {0: 0})))
    assert [
        copy.slots for copy in stage.working.borrowed.returned() if copy.recipient == VISITOR
    ] == [((slot(0), b"\1"),)]


def test_one_run_finds_everything_that_is_missing_but_depends_on_nothing_missing() -> None:
    """The contract pays two users, reads a balance and calls FAR, whose slots only the next run can find."""
    third = recipient(0x53, home=1)
    program = f"{pay(VISITOR, 9)} {pay(third, 9)} {word(GUEST)} BALANCE {pay(FAR, 0)} STOP"
    needs = {need.key: need.lock_type for need in needs_of(run(scene(program), CONTRACT))}
    assert needs.keys() == {*(VISITOR, third, FAR), *map(code_key_of, (VISITOR, third, FAR))}
    assert [needs[each] for each in (VISITOR, third, FAR)] == [
        LockType.WRITE,
        LockType.WRITE,
        LockType.READ,
    ]


def test_a_run_that_needs_more_leaves_no_reference_cycle() -> None:
    stage = scene(f"{pay(VISITOR, 9)} STOP")
    assert cyclic_garbage_of(lambda: needs_of(run(stage, CONTRACT))) == 0


def test_a_run_that_needs_more_is_rolled_back_and_says_how_much_gas_it_used() -> None:
    stage = scene(f"1 0 SSTORE {pay(OTHER, 9)} {pay(VISITOR, 9)} STOP")
    outcome = run(stage, CONTRACT)
    assert isinstance(outcome, NeedKeys)
    assert 21_000 + 20_000 + 25_000 < outcome.gas_used < 150_000
    assert stage.working.changes() == {}


# --- creations away from home


def nonce_away(creator: Recipient) -> int:
    """The first nonce from 7 on at which the new contract's home is shard 1."""
    return next(
        nonce for nonce in count(7) if shard_of(home_key(create_address(creator, nonce)), 2) == 1
    )


AWAY = create_address(GUEST, nonce_away(GUEST))


def creation(stage: Scene, *borrowed: EntryCopy, data: bytes = INITCODE) -> Outcome:
    nonce = nonce_away(GUEST)
    sender = copy_of(GUEST, ETHER, nonce=nonce)
    return run(stage, None, sender, *borrowed, nonce=nonce, data=data)


def test_a_creation_away_from_home_needs_the_account_at_its_home() -> None:
    stage = scene()
    assert needs_of(creation(stage)) == (Need(AWAY, home_key(AWAY), LockType.WRITE),)
    assert stage.working.changes() == {}


def test_a_new_contract_has_the_money_from_its_home_and_leaves_a_reference_there() -> None:
    stage = scene()
    data = assemble("SELFBALANCE 0 SSTORE 1 0 RETURN")
    ended = done(creation(stage, copy_of(AWAY, 77), data=data))
    assert ended.contract == AWAY
    reference = returned(stage)[AWAY]
    assert reference is not None
    assert (reference.nonce, reference.balance, reference.shard_key) == (1, 0, KEY)
    assert reference.code_hash == keccak(b"\0")
    change = stage.working.changes()[AWAY]
    assert change.account is not None
    assert (change.account.balance, change.account.shard_key) == (77, KEY)
    assert change.storage == {slot(0): 77}


def test_a_failed_creation_leaves_the_money_at_its_home() -> None:
    stage = scene()
    ended = done(creation(stage, copy_of(AWAY, 77), data=assemble("INVALID")))
    assert (ended.status, set(returned(stage))) == (0, {GUEST})
    assert AWAY not in stage.working.changes()


@pytest.mark.parametrize(
    "there",
    [
        copy_of(AWAY, nonce=1),
        copy_of(AWAY, code=b"\0"),
        copy_of(AWAY, slots={}),
        EntryCopy(AWAY, copy_of(AWAY, nonce=1, code=b"\0").account, is_reference=True),
    ],
    ids=["nonce", "code", "storage", "reference"],
)
def test_an_address_that_is_taken_at_its_home_is_a_collision(there: EntryCopy) -> None:
    stage = scene()
    ended = done(creation(stage, there))
    assert ended.error == "contract address collision"
    assert ended.gas_used == GAS
    assert set(returned(stage)) == {GUEST}


@pytest.mark.parametrize(("beneficiary", "burned"), [("ADDRESS", 77), ("CALLER", 0)])
def test_a_contract_that_destroys_itself_takes_the_money_and_leaves_nothing(
    beneficiary: str, burned: int
) -> None:
    stage = scene()
    ended = done(creation(stage, copy_of(AWAY, 77), data=assemble(f"{beneficiary} SELFDESTRUCT")))
    assert returned(stage)[AWAY] is None
    assert stage.journal.burned == burned
    assert balance_back(stage) == ETHER - ended.gas_used * PRICE + 77 - burned
    assert AWAY not in stage.working.changes()


def test_a_failed_frames_creations_are_rolled_back() -> None:
    inner = create_address(OTHER, nonce_away(OTHER))
    stage = scene(f"{pay(OTHER, 0)} STOP")
    stage.state.put(OTHER, code=assemble("0 0 0 CREATE 0 0 REVERT"), nonce=nonce_away(OTHER))
    done(run(stage, CONTRACT, copy_of(inner, 5)))
    assert set(returned(stage)) == {GUEST}
    assert inner not in stage.working.changes()


# --- rollbacks


@pytest.mark.parametrize("sender_is_borrowed", [True, False])
def test_a_ticket_can_be_rolled_back_completely(sender_is_borrowed: bool) -> None:
    stage = scene(f"7 0 SSTORE 1 1 TSTORE {pay(VISITOR, 9)} {pay(FAR, 1)} 0 0 0 CREATE STOP")
    new = create_address(CONTRACT, 1)
    stage.state.put(SENDER, ETHER, nonce=7)
    borrowed = [copy_of(VISITOR, 1), copy_of(FAR, 1, 1, COUNTER, {0: 6}), nobody(new)]
    sender = GUEST if sender_is_borrowed else SENDER
    ended = done(run(stage, CONTRACT, *borrowed, sender=sender))
    assert len(stage.working.borrowed.returned()) >= 2
    stage.journal.rollback(0)
    assert stage.working.changes() == {}
    assert done(run(stage, CONTRACT, *borrowed, sender=sender)) == ended
    assert stage.working.changes() != {}

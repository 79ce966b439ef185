"""What a transaction sees of other shards' accounts, what it borrows and returns, and where new contracts live.

There are four shards. Transactions run in shard 1. VISITOR's home is shard 2.
"""

from collections.abc import Iterable

import pytest

from quarkparsec.crypto.keccak import EMPTY_HASH, keccak
from quarkparsec.errors import Corrupt
from quarkparsec.state.account import RESERVED_BYTE, Account
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.journal import Journal
from quarkparsec.state.missing import KeysNeeded
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Address, LockType, Recipient, ShardKey, Slot, Wei, home_key
from quarkparsec.wire.borrowing import EntryCopy, Need, RowCredit, code_key_of
from tests.state.shards import Shards
from tests.state.words import (
    CODES,
    FRAME_KEY,
    OTHER_KEY,
    SHARD_COUNT,
    SHARD_ID,
    at_home,
    away,
    slot,
)

ALICE, CONTRACT = at_home(1), at_home(2)
VISITOR, LIBRARY, EMPTY_CONTRACT, NOBODY = away(1), away(2), away(3), away(4)
MOVED = away(5)
"""A contract of shard 3 with its home in shard 2."""
PORTABLE = away(6)
CODE, OTHER_CODE, DELEGATION = CODES
PORTABLE_CODE = bytes((RESERVED_BYTE,)) + b"Lua"
HERE, THERE = int(SHARD_ID), 2
FAR_KEY = ShardKey(0x3003)

ACCOUNTS = {
    ALICE: GenesisEntry(home_key(ALICE), 5, 100, b"", {}),
    CONTRACT: GenesisEntry(home_key(CONTRACT), 1, 10, CODE, {slot(1): 11}),
    VISITOR: GenesisEntry(home_key(VISITOR), 3, 50, b"", {}),
    LIBRARY: GenesisEntry(home_key(LIBRARY), 1, 20, CODE, {slot(1): 21, slot(2): 22}),
    EMPTY_CONTRACT: GenesisEntry(home_key(EMPTY_CONTRACT), 1, 0, CODE, {}),
    PORTABLE: GenesisEntry(home_key(PORTABLE), 1, 30, PORTABLE_CODE, {}),
}


@pytest.fixture
def shards() -> Shards:
    """The contract that has moved was created by a transaction of shard 3."""
    made = Shards(SHARD_COUNT, ACCOUNTS)
    made.run(FAR_KEY, lambda journal: create(journal, MOVED, OTHER_CODE))
    made.end_epoch()
    return made


@pytest.fixture
def working(shards: Shards) -> WorkingState:
    begin(shards.working[HERE])
    return shards.working[HERE]


@pytest.fixture
def journal(working: WorkingState) -> Journal:
    return working.journal


def begin(working: WorkingState, *, borrowed=(), named=()) -> None:
    working.journal.begin_transaction(FRAME_KEY, named)
    working.borrowed.begin_loan(borrowed)


def create(journal: Journal, who: Recipient, code: bytes = CODE) -> None:
    assert journal.is_free(who)
    journal.create_contract(who)
    journal.set_nonce(who, 1)
    if code:
        journal.set_code(who, code)


def lent(
    shards: Shards,
    who: Recipient,
    *slots: Slot,
    key: ShardKey | None = None,
    with_code: bool = False,
) -> EntryCopy:
    """What the shard of an account lends."""
    address = Address(who, home_key(who) if key is None else key)
    lender = shards.working[shards.of(address.shard_key)].shard
    return lender.lend(address, slots, with_code=with_code)


def account_of(copy: EntryCopy) -> Account:
    return Account.decode(copy.account)


def needs(missing: pytest.ExceptionInfo[KeysNeeded]) -> Iterable[Need]:
    return missing.value.needs


# --- what a transaction lacks


def test_an_account_of_another_shard_is_needed_from_its_home(journal: Journal) -> None:
    for look in (journal.entry, journal.is_dead, journal.is_free, journal.code):
        with pytest.raises(KeysNeeded) as missing:
            look(VISITOR)
        assert needs(missing) == (Need(VISITOR, home_key(VISITOR)),)


def test_a_slot_is_needed_together_with_its_account(journal: Journal) -> None:
    with pytest.raises(KeysNeeded) as missing:
        journal.storage(LIBRARY, slot(1))
    home = home_key(LIBRARY)
    assert needs(missing) == (Need(LIBRARY, home), Need(LIBRARY + slot(1), home))


def test_a_reference_tells_the_home_everything_about_a_contract_but_its_state(
    shards: Shards,
) -> None:
    at_its_home = shards.working[THERE].journal
    at_its_home.begin_transaction(FRAME_KEY)
    assert at_its_home.code(MOVED) == OTHER_CODE
    assert at_its_home.code_hash(MOVED) == keccak(OTHER_CODE)
    assert at_its_home.key_of_code(MOVED) == FAR_KEY
    assert at_its_home.has_code(MOVED)
    assert not at_its_home.is_dead(MOVED)
    assert not at_its_home.is_free(MOVED)
    with pytest.raises(KeysNeeded) as missing:
        at_its_home.entry(MOVED)
    assert needs(missing) == (Need(MOVED, FAR_KEY),)


def test_a_borrowed_reference_says_where_the_rest_is(
    shards: Shards, journal: Journal, working: WorkingState
) -> None:
    reference = lent(shards, MOVED)
    assert reference.is_reference
    begin(working, borrowed=[reference])
    assert journal.code_hash(MOVED) == keccak(OTHER_CODE)
    with pytest.raises(KeysNeeded) as missing:
        journal.storage(MOVED, slot(1))
    assert needs(missing) == (Need(MOVED, FAR_KEY), Need(MOVED + slot(1), FAR_KEY))


@pytest.mark.parametrize("with_code", [False, True])
def test_a_run_that_goes_on_needs_everything_from_where_the_contract_lives(
    shards: Shards, journal: Journal, working: WorkingState, with_code: bool
) -> None:
    """The agent locks all keys of an account in one place, so a single wrong need would send it back to the home."""
    begin(working, borrowed=[lent(shards, MOVED, with_code=with_code)])
    working.borrowed.missing.begin(is_reconnaissance=True)
    assert [journal.storage(MOVED, slot(number)) for number in (1, 2)] == [0, 0]
    assert journal.code(MOVED) == (OTHER_CODE if with_code else b"")
    keys = [MOVED, MOVED + slot(1), MOVED + slot(2), *([] if with_code else [code_key_of(MOVED)])]
    assert working.borrowed.missing.needs({}) == tuple(Need(key, FAR_KEY) for key in keys)


def test_code_is_needed_from_where_its_contract_lives_and_with_it(
    shards: Shards, journal: Journal, working: WorkingState
) -> None:
    """There is one copy of each account. If two shards sent one, the wrong one could win."""
    begin(working, borrowed=[lent(shards, MOVED)])
    with pytest.raises(KeysNeeded) as missing:
        journal.code(MOVED)
    assert needs(missing) == (Need(MOVED, FAR_KEY), Need(code_key_of(MOVED), FAR_KEY))


# --- lending


def test_a_missing_code_is_named_with_its_contract_and_shard(
    working: WorkingState, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(type(working.shard.source), "code", lambda *_: None)
    with pytest.raises(Corrupt, match=f"contract 0x{CONTRACT.hex()} is missing in shard {HERE}$"):
        working.journal.code(CONTRACT)


def test_a_copy_has_the_account_and_what_was_asked_for(shards: Shards) -> None:
    copy = lent(shards, LIBRARY, slot(1), slot(3))
    committed = shards.account(LIBRARY)
    assert committed
    assert copy == EntryCopy(
        LIBRARY, committed.encode(), False, ((slot(1), b"\x15"), (slot(3), b""))
    )
    assert lent(shards, LIBRARY, with_code=True).code == CODE


def test_an_account_that_does_not_exist_is_lent_as_such(shards: Shards) -> None:
    assert lent(shards, NOBODY) == EntryCopy(NOBODY, b"")


def test_a_delegation_is_lent_with_its_code(shards: Shards) -> None:
    """A delegation's code is short, and the borrower can't know that there is one."""
    at_its_home = shards.working[THERE].journal
    at_its_home.begin_transaction(home_key(VISITOR))
    at_its_home.set_code(VISITOR, DELEGATION)
    assert lent(shards, VISITOR).code == DELEGATION


def test_a_shard_that_does_not_know_an_account_refers_to_its_home(shards: Shards) -> None:
    assert lent(shards, VISITOR, key=FAR_KEY) == EntryCopy(VISITOR, b"", is_reference=True)


def test_a_copy_shows_the_epoch_as_it_is_now(shards: Shards) -> None:
    shards.run(home_key(VISITOR), lambda journal: journal.add_balance(VISITOR, 5))
    assert account_of(lent(shards, VISITOR)).balance == 55


def test_what_was_borrowed_before_is_not_lent_on(shards: Shards) -> None:
    """The last transaction's borrowed accounts are still there, but they don't live here."""
    shards.run(home_key(MOVED), lambda journal: journal.add_balance(MOVED, 5))
    assert lent(shards, MOVED).is_reference
    shards.run(FRAME_KEY, lambda journal: journal.add_balance(VISITOR, 5))
    assert lent(shards, VISITOR, key=FRAME_KEY) == EntryCopy(VISITOR, b"", is_reference=True)


def test_a_contract_is_lent_as_soon_as_it_is_created(shards: Shards) -> None:
    shards.run(FRAME_KEY, lambda journal: create(journal, NOBODY))
    copy = lent(shards, NOBODY, key=FRAME_KEY)
    assert (copy.is_reference, account_of(copy).shard_key) == (False, FRAME_KEY)


# --- a transaction with copies


def test_a_borrowed_account_is_like_any_other(
    shards: Shards, journal: Journal, working: WorkingState
) -> None:
    begin(working, borrowed=[lent(shards, LIBRARY, slot(1), with_code=True)])
    assert journal.entry(LIBRARY).balance == 20
    assert journal.code(LIBRARY) == CODE
    checkpoint = journal.begin()
    journal.add_balance(LIBRARY, 1)
    journal.set_storage(LIBRARY, slot(1), 9)
    journal.rollback(checkpoint)
    assert journal.entry(LIBRARY).balance == 20
    assert journal.storage(LIBRARY, slot(1)) == 21


@pytest.mark.parametrize("contract", [LIBRARY, EMPTY_CONTRACT])
def test_each_slot_must_be_borrowed_even_if_there_is_no_storage(
    shards: Shards, journal: Journal, working: WorkingState, contract: Recipient
) -> None:
    """Without a lock, another transaction could write to the slot at the same time."""
    begin(working, borrowed=[lent(shards, contract, slot(1))])
    journal.storage(contract, slot(1))
    with pytest.raises(KeysNeeded) as missing:
        journal.storage(contract, slot(2))
    assert needs(missing) == (Need(contract + slot(2), home_key(contract)),)


def test_only_what_has_changed_is_returned(
    shards: Shards, journal: Journal, working: WorkingState
) -> None:
    copies = [lent(shards, LIBRARY, slot(1), slot(2)), lent(shards, VISITOR)]
    begin(working, borrowed=copies)
    assert working.borrowed.returned() == ()
    journal.set_storage(LIBRARY, slot(2), 0)
    assert working.borrowed.returned() == (
        EntryCopy(LIBRARY, copies[0].account, False, ((slot(2), b""),)),
    )
    journal.add_balance(VISITOR, 7)
    balances = [account_of(copy).balance for copy in working.borrowed.returned()]
    assert balances == [57, 20]
    journal.rollback(0)
    assert working.borrowed.returned() == ()


def test_the_next_transaction_must_borrow_again(
    shards: Shards, journal: Journal, working: WorkingState
) -> None:
    begin(working, borrowed=[lent(shards, VISITOR)])
    journal.add_balance(VISITOR, 7)
    journal.begin_transaction(FRAME_KEY)
    with pytest.raises(KeysNeeded):
        journal.entry(VISITOR)
    assert working.changes() == {}


def test_borrowed_code_stays_if_the_transaction_is_in_the_block(
    shards: Shards, working: WorkingState
) -> None:
    borrowed = [lent(shards, MOVED, key=FAR_KEY, with_code=True)]
    begin(working, borrowed=borrowed)
    begin(working, borrowed=borrowed)
    assert working.borrowed_codes == set()
    working.end_leg(borrowed)
    shards.end_epoch()
    assert shards.states[HERE].code(keccak(OTHER_CODE)) == OTHER_CODE


def test_a_contract_with_portable_code_can_be_called_again_without_a_loan(
    shards: Shards, journal: Journal, working: WorkingState
) -> None:
    borrowed = [lent(shards, PORTABLE, with_code=True)]
    begin(working, borrowed=borrowed)
    working.end_leg(borrowed)
    shards.end_epoch()
    again = shards.working[HERE].journal
    again.begin_transaction(FRAME_KEY)
    assert again.code(PORTABLE) == PORTABLE_CODE
    with pytest.raises(KeysNeeded):
        again.entry(PORTABLE)
    reference = shards.states[HERE].account(PORTABLE)
    assert reference is not None
    assert (reference.balance, reference.shard_key) == (0, home_key(PORTABLE))


def test_a_resident_is_not_replaced_by_a_copy(journal: Journal, working: WorkingState) -> None:
    begin(working, borrowed=[EntryCopy(ALICE, b"", is_reference=True)])
    assert journal.entry(ALICE).balance == 100


def test_what_a_transaction_accesses_is_known_even_after_a_rollback(journal: Journal) -> None:
    checkpoint = journal.begin()
    journal.make_warm(ALICE)
    journal.set_storage(CONTRACT, slot(1), 5)
    journal.rollback(checkpoint)
    assert journal.touches([CONTRACT]) == {
        CONTRACT: LockType.READ,
        ALICE: LockType.READ,
        CONTRACT + slot(1): LockType.WRITE,
    }
    journal.begin_transaction(FRAME_KEY)
    assert journal.touches([]) == {}


# --- taking back


def test_the_lender_adopts_what_has_changed(shards: Shards) -> None:
    def change(journal: Journal) -> None:
        journal.add_balance(LIBRARY, -5)
        journal.set_storage(LIBRARY, slot(1), 0)
        journal.set_storage(LIBRARY, slot(7), 70)
        journal.add_balance(VISITOR, 5)
        journal.set_code(VISITOR, DELEGATION)

    shards.run(FRAME_KEY, change)
    shards.end_epoch()
    library, visitor = shards.account(LIBRARY), shards.account(VISITOR)
    assert library
    assert visitor
    assert (library.balance, visitor.balance) == (15, 55)
    assert [shards.storage(LIBRARY, slot(each)) for each in (1, 2, 7)] == [0, 22, 70]
    assert shards.states[THERE].code(visitor.code_hash) == DELEGATION


def test_an_account_that_is_returned_empty_is_deleted(shards: Shards) -> None:
    shards.run(home_key(NOBODY), lambda journal: journal.add_balance(NOBODY, 5))
    shards.run(FRAME_KEY, lambda journal: journal.add_balance(NOBODY, -5))
    assert lent(shards, NOBODY).account == b""
    shards.end_epoch()
    assert shards.account(NOBODY) is None


# --- creation at an address whose home is elsewhere


def test_a_new_contract_takes_the_money_that_waits_at_its_home(shards: Shards) -> None:
    shards.run(home_key(NOBODY), lambda journal: journal.add_balance(NOBODY, 30))
    shards.run(FRAME_KEY, lambda journal: create(journal, NOBODY))
    shards.end_epoch()
    contract, reference = (shards.states[each].account(NOBODY) for each in (HERE, THERE))
    assert contract
    assert (contract.balance, contract.shard_key) == (30, FRAME_KEY)
    assert reference == contract._replace(balance=Wei(0))


def test_a_new_contract_takes_the_money_that_waits_under_a_key_of_its_shard(
    shards: Shards,
) -> None:
    shards.working[HERE].credit(Address(NOBODY, OTHER_KEY), 9)
    shards.run(FRAME_KEY, lambda journal: create(journal, NOBODY))
    supply = shards.supply
    shards.end_epoch()
    contract = shards.account(NOBODY)
    assert contract
    assert (contract.balance, shards.supply) == (9, supply + 9)


def test_a_contract_that_destroys_itself_at_once_burns_all_that_money(shards: Shards) -> None:
    def create_and_destroy(journal: Journal) -> None:
        create(journal, NOBODY)
        journal.destroy(NOBODY)

    shards.run(home_key(NOBODY), lambda journal: journal.add_balance(NOBODY, 30))
    shards.working[HERE].credit(Address(NOBODY, OTHER_KEY), 9)
    supply = shards.supply
    shards.run(FRAME_KEY, create_and_destroy)
    assert shards.working[HERE].journal.burned == 39
    shards.end_epoch()
    assert shards.supply == supply
    assert [state.account(NOBODY) for state in shards.states] == [None] * SHARD_COUNT


def test_a_creation_that_fails_leaves_the_money_where_it_was(shards: Shards) -> None:
    def fail(journal: Journal) -> None:
        checkpoint = journal.begin()
        create(journal, NOBODY)
        journal.rollback(checkpoint)

    shards.run(home_key(NOBODY), lambda journal: journal.add_balance(NOBODY, 30))
    shards.working[HERE].credit(Address(NOBODY, OTHER_KEY), 9)
    shards.run(FRAME_KEY, fail)
    shards.end_epoch()
    balances = [each and each.balance for each in (s.account(NOBODY) for s in shards.states)]
    assert balances == [None, 9, 30, None]


def test_a_contract_without_code_is_found_through_its_home(shards: Shards) -> None:
    shards.run(FRAME_KEY, lambda journal: create(journal, NOBODY, b""))
    for key in (FRAME_KEY, FAR_KEY, home_key(NOBODY)):
        shards.end_epoch()
        shards.run(key, lambda journal: journal.add_balance(NOBODY, 1))
        assert not shards.run(key, lambda journal: journal.is_free(NOBODY))
    shards.end_epoch()
    contract = shards.states[HERE].account(NOBODY)
    assert contract
    assert (contract.balance, contract.code_hash, contract.shard_key) == (3, EMPTY_HASH, FRAME_KEY)


# --- accounts that are named with a shard key


def test_an_account_away_from_home_is_only_seen_by_those_who_name_it(
    journal: Journal, working: WorkingState
) -> None:
    address = Address(VISITOR, OTHER_KEY)
    working.credit(address, 9)
    journal.begin_transaction(FRAME_KEY, [address])
    assert (journal.entry(VISITOR).balance, journal.entry(VISITOR).shard_key) == (9, OTHER_KEY)
    journal.begin_transaction(FRAME_KEY)
    with pytest.raises(KeysNeeded):
        journal.entry(VISITOR)


def test_a_named_account_can_be_lent(shards: Shards) -> None:
    shards.working[HERE].credit(Address(VISITOR, OTHER_KEY), 9)
    copy = lent(shards, VISITOR, key=OTHER_KEY)
    assert (copy.is_reference, account_of(copy).balance) == (False, 9)


def test_a_named_account_can_stand_in_for_a_resident(
    shards: Shards, journal: Journal, working: WorkingState
) -> None:
    """Alice has another account in shard 3, and pays with that one."""
    address = Address(ALICE, FAR_KEY)
    shards.working[3].credit(address, 9)
    copy = lent(shards, ALICE, key=FAR_KEY)
    begin(working, borrowed=[copy], named=[address])
    journal.add_balance(ALICE, -4)
    (returned,) = working.borrowed.returned()
    assert account_of(returned) == account_of(copy)._replace(balance=Wei(5))
    journal.begin_transaction(FRAME_KEY)
    assert journal.entry(ALICE).balance == 100


def test_a_named_account_says_nothing_about_its_address(journal: Journal) -> None:
    """Only its home knows whether a contract can be created there."""
    journal.begin_transaction(FRAME_KEY, [Address(NOBODY, OTHER_KEY)])
    assert not journal.entry(NOBODY).exists
    assert not journal.is_free(NOBODY)


def test_a_named_key_does_not_hide_a_contract(shards: Shards) -> None:
    at_its_home = shards.working[THERE].journal
    at_its_home.begin_transaction(FRAME_KEY, [Address(MOVED, ShardKey(6))])
    assert at_its_home.code(MOVED) == OTHER_CODE


def test_a_name_is_forgotten_with_its_transaction(journal: Journal) -> None:
    """Even if that transaction never got the account. Otherwise, the next payment would create it with a foreign key,
    and replays of the block would not."""
    newcomer = at_home(7)
    journal.begin_transaction(FRAME_KEY, (Address(newcomer, FAR_KEY),))
    journal.begin_transaction(FRAME_KEY)
    journal.add_balance(newcomer, 1)
    assert journal.entry(newcomer).shard_key == home_key(newcomer)


# --- where payments arrive


def test_a_shard_knows_under_which_key_a_payment_arrives(working: WorkingState) -> None:
    working.credit(Address(VISITOR, OTHER_KEY), 9)
    keys = {
        Address(ALICE, OTHER_KEY): home_key(ALICE),
        Address(CONTRACT, OTHER_KEY): home_key(CONTRACT),
        Address(VISITOR, FRAME_KEY): OTHER_KEY,
        Address(NOBODY, FRAME_KEY): FRAME_KEY,
    }
    assert {address: working.shard.key_of(address) for address in keys} == keys


def test_a_home_knows_where_a_contract_lives(shards: Shards) -> None:
    at_its_home, here = shards.working[THERE].shard, shards.working[HERE].shard
    assert at_its_home.key_of(Address(MOVED, home_key(MOVED))) == FAR_KEY
    assert shards.working[THERE].runs_code(MOVED)
    known = at_its_home.contract(MOVED), here.contract(CONTRACT)
    assert [each and each.shard_key for each in known] == [FAR_KEY, home_key(CONTRACT)]
    assert here.contract(MOVED) is here.contract(ALICE) is None


@pytest.mark.parametrize("holder", [ALICE, CONTRACT, at_home(9)], ids=["user", "contract", "new"])
def test_row_credits_add_up_modulo_the_word(working: WorkingState, holder) -> None:
    before = working.shard.word(working.shard.row(holder), slot(1))
    for amount in (7, 2**256 - 2, 1):
        working.credit_row(RowCredit.of(holder + slot(1), amount))
    (change,) = working.changes().values()
    assert (change.storage, change.loaded) == ({slot(1): before + 6}, {slot(1): before})
    assert change.account is not None

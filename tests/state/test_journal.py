"""The journal: what a rollback undoes, what remains, and which key a new entry gets."""

from typing import Any

import pytest

from quarkparsec.chain.transaction import warm_keys
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT, keccak
from quarkparsec.errors import InvariantBroken
from quarkparsec.state.account import Account
from quarkparsec.state.entry import EntryChange
from quarkparsec.state.journal import Journal
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Hash32, Nonce, Recipient, ShardKey, Slot, Wei, home_key
from quarkparsec.wire.borrowing import EntryCopy
from tests.state.words import (
    CODES,
    FRAME_KEY,
    OTHER_KEY,
    PLACE,
    SHARD_COUNT,
    SHARD_ID,
    at_home,
    away,
    slot,
)

ALICE, BOB, CONTRACT = at_home(1), at_home(2), at_home(3)
CODE = CODES[0]
SOME_ROOT = Hash32(b"\x07" * 32)


class Source:
    """Alice has money. The contract has code and a word in slot 1."""

    def __init__(self) -> None:
        self.accounts = {
            ALICE: Account(Nonce(5), Wei(100), EMPTY_TRIE_ROOT, EMPTY_HASH, home_key(ALICE)),
            CONTRACT: Account(Nonce(1), Wei(7), SOME_ROOT, keccak(CODE), OTHER_KEY),
        }
        self.slots = {(CONTRACT, slot(1)): 11}
        self.asked: list[object] = []

    def account(self, recipient: Recipient) -> Account | None:
        self.asked.append(recipient)
        return self.accounts.get(recipient)

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        self.asked.append((recipient, slot))
        return self.slots.get((recipient, slot), 0)

    def code(self, code_hash: Hash32) -> bytes:
        return {keccak(CODE): CODE}[code_hash]


@pytest.fixture
def source() -> Source:
    return Source()


@pytest.fixture
def working(source: Source) -> WorkingState:
    working = WorkingState(source, PLACE)
    working.journal.begin_transaction(FRAME_KEY)
    return working


@pytest.fixture
def journal(working: WorkingState) -> Journal:
    return working.journal


def picture(working: WorkingState) -> dict[str, Any]:
    """Everything that a frame could see of this file's accounts, and the epoch's changes."""
    journal, recipients = working.journal, (ALICE, BOB, CONTRACT)
    entries = [journal.entry(recipient) for recipient in recipients]
    return {
        "exists": [entry.exists for entry in entries],
        "accounts": [entry.to_account() for entry in entries if entry.exists],
        "created": [entry.created for entry in entries],
        "words": [journal.storage(recipient, slot(n)) for recipient in recipients for n in (1, 2)],
        "originals": [
            journal.original_storage(recipient, slot(n))
            for recipient in recipients
            for n in (1, 2)
        ],
        "row credits": dict(journal.row_credits),
        "transient": [journal.transient_storage(recipient, slot(1)) for recipient in recipients],
        "warm": set(journal.warm),
        "touched": set(journal.touched),
        "burned": journal.burned,
        "changes": working.changes(),
    }


CHANGES = {
    "set_nonce": lambda journal: journal.set_nonce(ALICE, 6),
    "set_balance": lambda journal: journal.set_balance(ALICE, 50),
    "set_balance of a new account": lambda journal: journal.set_balance(BOB, 1),
    "add_balance": lambda journal: journal.add_balance(ALICE, -10),
    "touch": lambda journal: journal.add_balance(BOB, 0),
    "set_code": lambda journal: journal.set_code(ALICE, CODES[2]),
    "remove code": lambda journal: journal.set_code(CONTRACT, b""),
    "create_contract": lambda journal: journal.create_contract(BOB),
    "create_contract at an account": lambda journal: journal.create_contract(ALICE),
    "set_storage": lambda journal: journal.set_storage(CONTRACT, slot(1), 12),
    "set_storage to 0": lambda journal: journal.set_storage(CONTRACT, slot(1), 0),
    "set_storage anew": lambda journal: journal.set_storage(BOB, slot(2), 12),
    "credit_word": lambda journal: journal.credit_word(ALICE, slot(2), 12),
    "credit_word_later": lambda journal: journal.credit_word_later(away(1), slot(2), 12),
    "set_transient_storage": lambda journal: journal.set_transient_storage(ALICE, slot(1), 3),
    "make_warm": lambda journal: journal.make_warm(ALICE),
}


def create_and_destroy(journal: Journal) -> None:
    journal.create_contract(BOB)
    journal.set_nonce(BOB, 1)
    journal.set_code(BOB, CODE)
    journal.set_balance(BOB, 9)
    journal.set_storage(BOB, slot(1), 5)
    journal.destroy(BOB)


def leave_nothing(journal: Journal) -> None:
    journal.set_nonce(ALICE, 0)
    journal.set_balance(ALICE, 0)
    journal.end_transaction()


CHANGES["destroy"] = create_and_destroy
CHANGES["end_transaction"] = leave_nothing


def delete_the_contract(working: WorkingState) -> None:
    """A transaction in another shard has borrowed and deleted it."""
    working.take_back(EntryCopy(CONTRACT, b""))


# --- undo


@pytest.mark.parametrize("name", CHANGES)
def test_a_rollback_undoes_every_kind_of_change(
    journal: Journal, working: WorkingState, name: str
) -> None:
    before = picture(working)
    checkpoint = journal.begin()
    CHANGES[name](journal)
    assert picture(working) != before
    journal.rollback(checkpoint)
    assert picture(working) == before


PAIRS = [
    (first, second)
    for first in CHANGES
    for second in CHANGES
    # These can't be rolled back: the end of a transaction, and a creation where there is code.
    if first != "end_transaction"
    and (first, second) != ("set_code", "create_contract at an account")
]


@pytest.mark.parametrize(("first", "second"), PAIRS)
def test_a_rollback_only_undoes_the_inner_frame(
    journal: Journal, working: WorkingState, first: str, second: str
) -> None:
    start = picture(working)
    CHANGES[first](journal)
    middle, checkpoint = picture(working), journal.begin()
    CHANGES[second](journal)
    journal.rollback(checkpoint)
    assert picture(working) == middle
    journal.rollback(0)
    assert picture(working) == start


def test_values_read_in_a_frame_stay_correct_after_its_rollback(
    journal: Journal, working: WorkingState
) -> None:
    checkpoint = journal.begin()
    assert journal.storage(CONTRACT, slot(1)) == 11
    journal.rollback(checkpoint)
    assert journal.storage(CONTRACT, slot(1)) == 11
    assert working.changes() == {}


# --- transactions


def test_warmth_and_transient_storage_end_with_the_transaction(journal: Journal) -> None:
    journal.make_warm(ALICE)
    journal.set_transient_storage(ALICE, slot(1), 3)
    journal.begin_transaction(FRAME_KEY)
    assert not journal.is_warm(ALICE)
    assert journal.transient_storage(ALICE, slot(1)) == 0


def test_each_key_whose_warmth_is_asked_for_is_recorded_in_order(journal: Journal) -> None:
    journal.make_warm(ALICE)
    asked = journal.record_accesses()
    assert not journal.is_warm(CONTRACT)
    assert journal.make_warm(BOB)
    assert journal.is_warm(ALICE)
    assert list(asked) == [CONTRACT, BOB, ALICE]


def test_the_original_word_is_the_one_at_the_start_of_the_transaction(journal: Journal) -> None:
    journal.set_storage(CONTRACT, slot(1), 12)
    journal.set_storage(CONTRACT, slot(1), 13)
    assert journal.original_storage(CONTRACT, slot(1)) == 11
    journal.begin_transaction(FRAME_KEY)
    assert journal.original_storage(CONTRACT, slot(1)) == 13
    journal.set_storage(CONTRACT, slot(1), 14)
    assert journal.original_storage(CONTRACT, slot(1)) == 13


def test_a_write_that_was_rolled_back_does_not_affect_the_next_original(journal: Journal) -> None:
    checkpoint = journal.begin()
    journal.set_storage(CONTRACT, slot(1), 12)
    journal.rollback(checkpoint)
    journal.set_storage(CONTRACT, slot(1), 13)
    assert journal.original_storage(CONTRACT, slot(1)) == 11
    journal.begin_transaction(FRAME_KEY)
    assert journal.original_storage(CONTRACT, slot(1)) == 13


def test_a_contract_is_only_new_in_its_own_transaction(journal: Journal) -> None:
    journal.create_contract(BOB)
    journal.set_nonce(BOB, 1)
    assert journal.entry(BOB).created
    journal.begin_transaction(FRAME_KEY)
    assert not journal.entry(BOB).created
    with pytest.raises(InvariantBroken):
        journal.destroy(BOB)


def test_an_account_left_empty_is_deleted_after_its_transaction(
    journal: Journal, working: WorkingState
) -> None:
    journal.set_balance(ALICE, 0)
    journal.end_transaction()
    assert journal.entry(ALICE).exists  # it has a nonce
    journal.add_balance(BOB, 0)
    assert journal.entry(BOB).exists
    journal.end_transaction()
    assert not journal.entry(BOB).exists
    assert list(working.changes()) == [ALICE]


def test_an_empty_account_stays_if_its_touch_was_rolled_back(source: Source) -> None:
    """A touch that was rolled back doesn't count (EIP-161), so it deletes nothing."""
    source.accounts[BOB] = Account(Nonce(0), Wei(0), EMPTY_TRIE_ROOT, EMPTY_HASH, home_key(BOB))
    journal = WorkingState(source, PLACE).journal
    journal.begin_transaction(FRAME_KEY)
    checkpoint = journal.begin()
    journal.add_balance(BOB, 0)
    journal.rollback(checkpoint)
    journal.end_transaction()
    assert journal.entry(BOB).exists
    journal.add_balance(BOB, 0)
    journal.end_transaction()
    assert not journal.entry(BOB).exists


def test_a_balance_cannot_become_negative(journal: Journal) -> None:
    with pytest.raises(InvariantBroken):
        journal.add_balance(ALICE, -101)


# --- deletion


def test_a_destroyed_contract_burns_its_balance_and_leaves_nothing(
    journal: Journal, working: WorkingState
) -> None:
    create_and_destroy(journal)
    journal.end_transaction()
    assert journal.burned == 9
    assert not journal.entry(BOB).exists
    assert journal.storage(BOB, slot(1)) == 0
    assert working.changes() == {}


def test_a_recreated_entry_starts_with_empty_storage(
    journal: Journal, working: WorkingState
) -> None:
    delete_the_contract(working)
    journal.begin_transaction(FRAME_KEY)
    assert journal.storage(CONTRACT, slot(1)) == 0
    journal.set_balance(CONTRACT, 1)
    assert journal.storage(CONTRACT, slot(1)) == 0
    journal.set_storage(CONTRACT, slot(2), 22)
    change = working.changes()[CONTRACT]
    assert change.drops_storage
    assert change.account is not None
    assert change.account.storage_root == EMPTY_TRIE_ROOT
    assert change.storage == {slot(2): 22}


def test_a_word_written_again_after_deletion_counts_as_a_change(
    journal: Journal, working: WorkingState
) -> None:
    journal.storage(CONTRACT, slot(1))
    delete_the_contract(working)
    journal.begin_transaction(FRAME_KEY)
    journal.set_nonce(CONTRACT, 1)
    journal.set_storage(CONTRACT, slot(1), 11)
    assert working.changes()[CONTRACT].storage == {slot(1): 11}


def test_a_changed_entry_keeps_its_storage(journal: Journal, working: WorkingState) -> None:
    journal.set_balance(CONTRACT, 8)
    assert not working.changes()[CONTRACT].drops_storage


def test_a_credit_counts_as_older_than_the_transaction(journal: Journal) -> None:
    """If a credit were newer, undoing a cheap one would earn the refund for an expensive store (EIP-2200)."""
    for word in (5, 0):
        journal.set_storage(ALICE, slot(2), word)
        journal.credit_word(ALICE, slot(2), 7)
        assert journal.original_storage(ALICE, slot(2)) == word + 7


# --- keys of new entries


def test_a_new_account_at_home_gets_its_home_key(journal: Journal) -> None:
    journal.set_balance(BOB, 1)
    assert journal.entry(BOB).shard_key == home_key(BOB) != FRAME_KEY


def test_an_earlier_payment_cannot_fix_a_contracts_key(journal: Journal) -> None:
    journal.set_balance(BOB, 1)
    journal.end_transaction()
    journal.begin_transaction(OTHER_KEY)
    journal.create_contract(BOB)
    assert journal.entry(BOB).shard_key == OTHER_KEY
    assert journal.entry(BOB).balance == 1


def test_a_rolled_back_creation_restores_the_accounts_key(journal: Journal) -> None:
    checkpoint = journal.begin()
    journal.create_contract(ALICE)
    assert journal.entry(ALICE).shard_key == FRAME_KEY
    journal.rollback(checkpoint)
    assert journal.entry(ALICE).shard_key == home_key(ALICE)


def test_an_entry_with_code_never_gets_another_key(journal: Journal) -> None:
    with pytest.raises(InvariantBroken):
        journal.create_contract(CONTRACT)


def test_a_recreated_entry_gets_a_new_key(journal: Journal, working: WorkingState) -> None:
    delete_the_contract(working)
    journal.begin_transaction(FRAME_KEY)
    journal.set_balance(CONTRACT, 1)
    assert journal.entry(CONTRACT).shard_key == home_key(CONTRACT) != OTHER_KEY


# --- reads and changes


def test_each_account_and_slot_is_read_once(journal: Journal, source: Source) -> None:
    for _ in range(2):
        journal.storage(CONTRACT, slot(1))
        journal.storage(ALICE, slot(1))
    assert source.asked == [CONTRACT, (CONTRACT, slot(1)), ALICE]  # Alice has no storage


def test_code_comes_from_the_epoch_or_from_the_state(journal: Journal) -> None:
    journal.set_code(ALICE, CODES[1])
    assert journal.code(ALICE) == CODES[1]
    assert journal.code(CONTRACT) == CODE
    assert journal.code(BOB) == b""


def test_changes_only_contain_what_changed(
    journal: Journal, working: WorkingState, source: Source
) -> None:
    journal.set_nonce(ALICE, 6)
    journal.set_nonce(ALICE, 5)
    journal.set_balance(BOB, 3)
    journal.storage(CONTRACT, slot(2))
    journal.set_storage(CONTRACT, slot(1), 12)
    journal.set_storage(CONTRACT, slot(3), 1)
    journal.set_storage(CONTRACT, slot(3), 0)
    bob = Account(Nonce(0), Wei(3), EMPTY_TRIE_ROOT, EMPTY_HASH, home_key(BOB))
    contract = source.accounts[CONTRACT]
    assert working.changes() == {
        BOB: EntryChange(None, bob, {}, {}),
        CONTRACT: EntryChange(contract, contract, {slot(1): 12}, {slot(1): 11}),
    }


def test_changes_are_ordered_by_recipient(journal: Journal, working: WorkingState) -> None:
    for number in (9, 4, 7):
        journal.set_balance(at_home(number), 1)
    assert list(working.changes()) == [at_home(4), at_home(7), at_home(9)]


def test_an_access_list_entry_warms_the_recipient_and_its_slots() -> None:
    assert warm_keys(ALICE, [slot(1), slot(2)]) == [ALICE, ALICE + slot(1), ALICE + slot(2)]


def test_the_recipients_of_the_journals_tests_have_the_intended_homes() -> None:
    assert all(home_key(at_home(number)) % SHARD_COUNT == SHARD_ID for number in range(9))
    assert home_key(away(1)) % SHARD_COUNT != SHARD_ID
    assert ShardKey(FRAME_KEY % SHARD_COUNT) == OTHER_KEY % SHARD_COUNT == SHARD_ID


def test_slots_that_collide_as_numbers_do_not_collide_in_the_journal() -> None:
    working = WorkingState(Source(), PLACE)
    journal = working.journal
    journal.begin_transaction(OTHER_KEY)
    for number in range(100):
        colliding = slot(number * (2**61 - 1))  # Python's hash of each is 0
        journal.set_storage(CONTRACT, colliding, 1)
        journal.set_transient_storage(CONTRACT, colliding, 1)
    for table in (journal.transient, journal.originals, working.changes()[CONTRACT].storage):
        assert len(set(map(hash, table))) == 100


def test_a_transaction_asks_for_a_code_only_once(monkeypatch: pytest.MonkeyPatch) -> None:
    source, asked = Source(), []
    monkeypatch.setattr(source, "code", lambda code_hash: asked.append(code_hash) or CODE)
    journal = WorkingState(source, PLACE).journal
    for transactions in (1, 2):
        journal.begin_transaction(FRAME_KEY)
        assert journal.code(CONTRACT) == journal.code(CONTRACT) == CODE
        assert len(asked) == transactions

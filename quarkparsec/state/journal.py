"""The open epoch of one shard: working copies of its accounts, and an undo log.

A journal lies on top of a `StateSource`, the state at the end of the last epoch. The first read of a value loads it
into the working copy. A write changes the working copy and records the old value in the undo log. So a checkpoint is
the length of the log, and a rollback undoes everything after it, deletions included. Nothing here is durable: when
the epoch is sealed, `changes` says what to write; when it is aborted, the journal is dropped.

A transaction runs between `begin_transaction` and `end_transaction`. It sees each account where that lives, whatever
the shard (`visible_accounts`).

*The shard key of a new entry.* A contract gets the key of the transaction's frames. A user gets the home key, so
nobody can choose the key of an unused account by sending one wei to it. There is one exception: an account that is
named with all 24 bytes, and has its home elsewhere, gets the key that was named.

Warm addresses and slots (EIP-2929), transient storage (EIP-1153) and the original values for refunds (EIP-2200) last
for one transaction.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from itertools import repeat
from typing import Any, Final, NamedTuple

from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT, keccak
from quarkparsec.errors import InvariantBroken, invariant
from quarkparsec.state.account import Account, Spread, is_portable
from quarkparsec.state.borrowed_accounts import account_of, has_final_code
from quarkparsec.state.entry import Entry, EntryChange
from quarkparsec.state.history_contract import HISTORY_ADDRESS, HISTORY_NONCE
from quarkparsec.state.place import Place
from quarkparsec.state.spreading import by_part
from quarkparsec.state.visible_accounts import StateSource, VisibleAccounts
from quarkparsec.types import (
    RECIPIENT_BYTES,
    WORD_MAX,
    Address,
    Hash32,
    LockType,
    Recipient,
    ShardKey,
    Slot,
    home_key,
)
from quarkparsec.wire.borrowing import EntryCopy, RowCredit

_PAYMENT_FIELDS: Final = frozenset(("nonce", "balance", "exists", "shard_key"))
"""What a payment changes about an entry."""


class Fault(NamedTuple):
    """An unexpected error of this node in a run of a transaction."""

    transaction_hash: Hash32
    error: Exception


class Journal(VisibleAccounts):
    """Working copies, undo log, and the state of the running transaction."""

    def __init__(self, source: StateSource, place: Place) -> None:
        super().__init__(source, place)
        self.undo: list[tuple[Any, Any, Any]] = []
        """The undo log: (container, key or field, old value); `rollback` knows the three kinds of containers."""
        self.dirty: set[Recipient] = set()
        """Accounts that this epoch may have changed."""
        self.borrowed_codes: set[Hash32] = set()
        """Codes that were borrowed, and are stored with the epoch."""
        self.burned = 0
        """Wei destroyed in this epoch, without base fees: contracts that self-destruct to themselves (EIP-6780)."""
        self.faults: list[Fault] = []
        """The runs of this epoch that were undone because of an error, for the log."""
        self.version = object()
        """A token that is replaced whenever a word or a code may have changed. Until then, an interpreter may cache
        those."""
        self.frame_key: ShardKey = ShardKey(0)
        self.warm: set[bytes] = set()
        """What is warm (EIP-2929): recipients, and recipients ‖ slots."""
        self.transient: dict[bytes, int] = {}
        """Transient storage (EIP-1153): recipient ‖ slot → word."""
        self.originals: dict[bytes, int] = {}
        """recipient ‖ slot → the word before the transaction, for slots that it wrote (EIP-2200)."""
        self.row_credits: dict[bytes, int] = {}
        """recipient ‖ slot → what the transaction adds to words in other shards without reading them."""
        self.touched: set[Recipient] = set()
        """Accounts of which this transaction changed more than the storage, and didn't roll back (EIP-161)."""
        self.accessed: set[bytes] = set()
        """Everything that this transaction made warm, even if it was rolled back: locks must cover that, too."""
        self.hashed: dict[int, bytes] | None = None
        """The pairs of words that a run hashes, by their hashes, if they are recorded (runners/prediction.py)."""
        self.newborn: list[Entry] = []
        """Entries where this transaction created contracts, even if it was rolled back."""
        self.keeps_borrowed = False
        """Whether the borrowed accounts stay for the next transaction, because it belongs to the same call."""
        self._has_deleted = False
        """Whether this transaction has deleted an account."""
        self._spread_in_call: set[Recipient] = set()
        """The spread contracts whose storage the present call has used."""
        self._new_codes: list[Hash32] = []
        """What this transaction has added to `codes`. A replay never sees those of an abandoned run."""

    # --- one transaction

    def begin_transaction(
        self,
        frame_key: ShardKey,
        named: Iterable[Address] = (),
        borrowed: Iterable[EntryCopy] | None = None,
    ) -> None:
        """Start a transaction.

        `named`: accounts that it names with explicit keys. `borrowed`: what it has locked in other shards, if it runs
        under a ticket.
        """
        if self._borrowed.is_used and not self.keeps_borrowed:
            self._release_borrowed()
        self.missing.begin(is_scouting=False)
        self._has_deleted = False
        while self.newborn:
            self.newborn.pop().created = False
        self._new_codes.clear()
        self._read_codes.clear()
        self.undo.clear()
        self.warm.clear()
        self.transient.clear()
        self.originals.clear()
        self.row_credits.clear()
        self.touched.clear()
        self.accessed.clear()
        self.spread_slots.clear()
        self.frame_key = frame_key
        for address in named:
            self.version = object()
            self._admit_named(address)
        for copy in borrowed or ():
            self.borrow(copy)

    def end_transaction(self) -> None:
        """Delete the accounts that the transaction left empty (EIP-161)."""
        for recipient in self.touched:
            entry = self.entries[recipient]
            if not entry.nonce and entry.exists and entry.is_blank:
                self._delete(entry)

    def begin(self) -> int:
        """A checkpoint to which `rollback` can return."""
        return len(self.undo)

    def rollback(self, checkpoint: int) -> None:
        """Undo every change since `checkpoint`."""
        undo = self.undo
        while not checkpoint and self._new_codes:
            del self.codes[self._new_codes.pop()]
        while len(undo) > checkpoint:
            what, where, old = undo.pop()
            if isinstance(what, dict):
                _restore(what, where, old)
                self.version = object()
            elif isinstance(what, set):
                what.discard(where)
            else:
                setattr(what, where, old)
                if where not in _PAYMENT_FIELDS:
                    self.version = object()

    # --- accounts

    def entry(self, recipient: Recipient) -> Entry:
        """The working copy of an account, loaded on first use. Raises KeysNeeded."""
        found = self.entries.get(recipient)
        return self._find(recipient) if found is None else found

    def nonce(self, recipient: Recipient) -> int:
        """The nonce of an account. Raises KeysNeeded."""
        nonce = self.entry(recipient).nonce
        return nonce or HISTORY_NONCE if recipient == HISTORY_ADDRESS and self.history else nonce

    def is_dead(self, recipient: Recipient) -> bool:
        """Whether an account doesn't exist or is empty (EIP-161). Raises KeysNeeded."""
        if recipient == HISTORY_ADDRESS and self.history:
            return False
        entry = self._known(recipient)
        return not entry.exists or entry.is_empty

    def is_free(self, recipient: Recipient) -> bool:
        """Whether a contract can be created at an address. Raises KeysNeeded.

        An account that the transaction names with a key away from its home says nothing about that.
        """
        if recipient == HISTORY_ADDRESS and self.history:
            return False
        entry = self._known(recipient)
        return not (entry.is_taken or recipient in self._borrowed.named)

    def set_nonce(self, recipient: Recipient, nonce: int) -> None:
        entry = self._written(recipient)
        self.undo.append((entry, "nonce", entry.nonce))
        entry.nonce = nonce

    def set_balance(self, recipient: Recipient, balance: int) -> None:
        if balance < 0:  # asked here, because the address is only formatted for the error
            raise InvariantBroken(f"no balance is negative (recipient={recipient.hex()!r})")
        entry = self._written(recipient)
        self.undo.append((entry, "balance", entry.balance))
        entry.balance = balance

    def add_balance(self, recipient: Recipient, amount: int) -> None:
        """Credit an account, or debit it if `amount` is negative. Creates the entry."""
        self.set_balance(recipient, self.entry(recipient).balance + amount)

    def charge(self, sender: Recipient, cost: int) -> None:
        """Use a sender's next nonce, and take what it pays in advance."""
        entry = self._written(sender)
        invariant(entry.balance >= cost, "a sender can pay the cost")
        self.undo += (entry, "nonce", entry.nonce), (entry, "balance", entry.balance)
        entry.nonce += 1
        entry.balance -= cost

    def ensure(self, address: Address) -> None:
        """Create an empty account at an address, unless its recipient has one."""
        entry = self.entry(address.recipient)
        if not entry.exists:
            self._set(entry, "exists", True)
            self._set(entry, "shard_key", address.shard_key)

    def touch(self, recipient: Recipient) -> None:
        """Count a payment of nothing as a change, so that an empty account is deleted (EIP-161)."""
        if recipient == HISTORY_ADDRESS and self.history:
            return
        entry = self._known(recipient)
        if entry.exists and entry.is_blank:
            self.add_balance(recipient, 0)

    def pay(self, sender: Recipient, cost: int, recipient: Recipient, value: int) -> None:
        """Execute a whole transaction that only transfers money.

        The sender pays `cost`, and the recipient gets `value`; the difference is fees. None of this can fail, so
        nothing goes into the undo log.
        """
        payer, payee = self.entry(sender), self.entry(recipient)
        invariant(payer.balance >= cost, "a payer can pay the cost")
        if not payer.exists:  # possible where gas is free
            payer.exists = True
            payer.shard_key = self.key_of_new(sender)
        payer.nonce += 1
        payer.balance -= cost
        payee.balance += value
        if value:
            if not payee.exists or self._is_vacant(payee):
                payee.exists = True
                payee.shard_key = self.key_of_new(recipient)
        elif payee.is_blank:
            payee.exists = False  # touched (EIP-161)
        self.dirty.add(sender)
        self.dirty.add(recipient)

    def credit(self, address: Address, amount: int) -> None:
        """Credit money that arrives for an address."""
        self.begin_transaction(address.shard_key, (address,))
        self.add_balance(address.recipient, amount)
        self.end_transaction()

    def credit_row(self, credit: RowCredit) -> None:
        """Add what arrives for a row."""
        self.begin_transaction(home_key(credit.recipient))
        self.credit_word(credit.recipient, credit.slot, credit.amount)
        self.end_transaction()

    def spread_creations(self, user: Recipient, *, is_on: bool) -> None:
        """Choose whether the contracts are spread that a user's later transactions create."""
        entry = self._written(user)
        if entry.spread is not Spread.STORAGE:  # a development chain lets contracts send
            self._set(entry, "spread", Spread.CREATIONS if is_on else Spread.NOTHING)

    def burn(self, amount: int) -> None:
        """Record wei that a contract destroyed by naming itself as beneficiary."""
        if amount:
            self._set(self, "burned", self.burned + amount)

    # --- code

    def set_code(self, recipient: Recipient, code: bytes) -> None:
        entry = self._written(recipient)
        self.undo.append((entry, "code_hash", entry.code_hash))
        entry.code_hash, self.version = keccak(code), object()
        if code and entry.code_hash not in self.codes:
            self.codes[entry.code_hash] = code
            self._new_codes.append(entry.code_hash)

    def assume_code(self, recipient: Recipient, code: bytes) -> None:
        """Take this code for the one that the account had when the epoch began."""
        self.set_code(recipient, code)
        if recipient == HISTORY_ADDRESS and self.history:
            self.history.code, self.history.code_hash = code, keccak(code)
            self.set_nonce(recipient, self.nonce(recipient))  # the new code may create contracts

    def create_contract(self, recipient: Recipient, *, is_spread: bool = False) -> None:
        """Turn an account without code into a new contract of this shard, with the frames' key.

        If the address has its home elsewhere, its account was borrowed from there, and stays from now on. Money that
        was sent to the same recipient under a key of this shard joins it.
        """
        entry = self._written(recipient)
        invariant(not entry.has_code, "a contract keeps its key", recipient=recipient.hex())
        if recipient in self._borrowed.borrowed and not entry.is_new_contract:
            found = self._row(recipient)
            self._set(entry, "before", found.before)
            self._set(entry, "balance", entry.balance + found.balance)
            self._set(found, "balance", 0)  # in case the contract doesn't survive the transaction
            self._set(found, "exists", not found.is_empty)
        self._set(entry, "shard_key", self.frame_key)
        if is_spread:
            self._set(entry, "spread", Spread.STORAGE)
        self._set(entry, "created", True)
        self._set(entry, "is_new_contract", True)
        self.newborn.append(entry)

    def destroy(self, recipient: Recipient) -> None:
        """Delete a contract that was created in this transaction (EIP-6780); its balance burns."""
        entry = self.entry(recipient)
        invariant(entry.created, "only a contract created in the same transaction is deleted")
        self.burn(entry.balance)
        for key, contract in [*self.spread_slots.items()]:
            if contract == recipient and key in self.originals:
                self.set_storage(recipient, Slot(key[RECIPIENT_BYTES:]), 0)
        self._empty(entry)
        self._delete(entry)

    # --- storage

    def original_storage(self, recipient: Recipient, slot: Slot) -> int:
        """The word in a slot when the transaction began (EIP-2200)."""
        may_be_spread = self.spread_slots and recipient != HISTORY_ADDRESS
        holder = self._holder(recipient, slot).recipient if may_be_spread else recipient
        original = self.originals.get(holder + slot)
        return self.storage(recipient, slot) if original is None else original

    def set_storage(self, recipient: Recipient, slot: Slot, value: int) -> None:
        self.version = object()
        if recipient == HISTORY_ADDRESS and self.history:
            self.originals.setdefault(recipient + slot, self.history.word(slot))
            written = self.history.written
            self.undo.append((written, slot, written.get(slot)))
            written[slot] = value
            return
        entry = self.entries.get(recipient)
        if entry is None or entry.spread:
            entry = self._holder(recipient, slot)
        holder, old = entry.recipient, entry.storage.get(slot)
        if old is None:
            old = self._first_word(entry, slot)
        self.originals.setdefault(holder + slot, old)
        # A part that is missing here most likely exists. A lock to create it would stop all who use other slots of
        # it.
        if not entry.exists and (holder == recipient or holder not in self._borrowed.stand_ins):
            self._written(holder)
        self.dirty.add(holder)
        self.undo.append((entry.storage, slot, old))
        entry.storage[slot] = value

    def assume_storage(
        self, recipient: Recipient, words: Mapping[Slot, int], *, is_all: bool
    ) -> None:
        """Take these words for those that the account had when the epoch began. If they are all, it had no others."""
        self.version = object()
        if recipient == HISTORY_ADDRESS and self.history:
            self.history.assume(words, is_all=is_all)
            return
        entry = self.entry(recipient)
        if entry.spread is Spread.STORAGE and not is_all:
            for part, some in by_part(recipient, words).items():
                self.assume_storage(part, some, is_all=False)
            return
        if is_all:
            entry.storage_root = EMPTY_TRIE_ROOT
            if entry.spread is Spread.STORAGE:
                entry.spread = Spread.NOTHING
            entry.storage, entry.loaded = {}, {}
        entry.storage.update(words)
        entry.loaded.update(words)

    def credit_word(self, recipient: Recipient, slot: Slot, amount: int) -> None:
        """Add to a word, modulo 2^256: now if it is at hand, and otherwise when the block ends."""
        key, entry = recipient + slot, self.entries.get(recipient)
        is_loaded = entry is not None and slot in entry.storage
        is_loaded = is_loaded or (
            self.lender is not None and self.lender.has_word(recipient, slot)
        )
        if not (is_loaded or self.owns(home_key(recipient))):
            before = self.row_credits.get(key)
            self.undo.append((self.row_credits, key, before))
            self.row_credits[key] = ((before or 0) + amount) & WORD_MAX
            return
        # Whoever pays for a credit pays the same whatever the word was. So there must be no refund for undoing it: it
        # counts as older than the transaction.
        original = self.originals.get(key)
        self.set_storage(recipient, slot, (self.storage(recipient, slot) + amount) & WORD_MAX)
        self.undo.append((self.originals, key, original))
        self.originals[key] = self.storage(recipient, slot)

    def transient_storage(self, recipient: Recipient, slot: Slot) -> int:
        return self.transient.get(recipient + slot, 0)

    def set_transient_storage(self, recipient: Recipient, slot: Slot, value: int) -> None:
        key = recipient + slot
        self.undo.append((self.transient, key, self.transient.get(key)))
        self.transient[key] = value

    # --- warmth (EIP-2929)

    def is_warm(self, key: bytes) -> bool:
        """Whether a recipient, or recipient ‖ slot, was accessed in this transaction."""
        return key in self.warm

    def make_warm(self, key: bytes) -> bool:
        """Make a key warm. Returns whether it was cold."""
        if key in self.warm:
            return False
        self.warm.add(key)
        self.accessed.add(key)
        self.undo.append((self.warm, key, None))
        return True

    def note_access(self, key: bytes) -> None:
        """Leave behind what `make_warm` would in a frame that fails at once."""
        if key not in self.warm:
            self.accessed.add(key)

    def make_all_warm(self, keys: list[bytes]) -> None:
        """Make keys warm that are all cold."""
        self.warm.update(keys)
        self.accessed.update(keys)
        self.undo += zip(repeat(self.warm), keys, repeat(None))

    def touches(self, warm_before: Iterable[bytes]) -> dict[bytes, LockType]:
        """Everything that the transaction has read or written, even in frames that failed.

        `warm_before`: what was warm before its first frame, so that the journal can't know whether it was used.
        """
        found = dict.fromkeys((*warm_before, *self.accessed), LockType.READ)
        for key in self.spread_slots:
            found[key] = found[key[:RECIPIENT_BYTES]] = LockType.READ
        written = *self.originals, *self.touched, *self.row_credits
        return found | dict.fromkeys(written, LockType.WRITE)

    def spread_touches(self) -> dict[bytes, LockType]:
        """The slots of spread contracts that the transaction has read or written, as contract ‖ slot."""
        return {
            contract + key[RECIPIENT_BYTES:]: LockType.WRITE
            if key in self.originals
            else LockType.READ
            for key, contract in self.spread_slots.items()
        }

    # --- between shards

    def sent_row_credits(self) -> tuple[RowCredit, ...]:
        """What the transaction adds to words in other shards."""
        credits_ = self.row_credits
        return tuple([RowCredit.of(*each) for each in credits_.items()]) if credits_ else ()

    @property
    def must_end_call(self) -> bool:
        """Whether the last transaction has created or deleted an account. Its home must see that before any other."""
        return self._has_deleted or bool(self.newborn)

    def keep_borrowed(self) -> None:
        """The last transaction is in the block. What it has borrowed stays until `keep_codes` ends its call."""
        self.keeps_borrowed = True
        if self.spread_slots:
            self._spread_in_call.update(self.spread_slots.values())

    def keep_codes(self, borrowed: Sequence[EntryCopy], *, refers_to_all: bool = False) -> None:
        """End a call that has borrowed these copies. Their codes stay in this shard.

        If a code can run anywhere, its contract gets a reference, too. So the next call needn't borrow it. A spread
        contract gets one if its storage was used, because then every replay has its code. With `refers_to_all`, so
        does each contract whose copy has brought its code.
        """
        codes = {keccak(copy.code): copy.code for copy in borrowed if copy.code}
        self.codes.update(codes)
        self.borrowed_codes.update(codes)
        self._borrowed.codes.clear()  # some may be those of a run that was undone, which no replay has
        for copy in borrowed:
            contract = self._borrowed.contract(recipient := copy.recipient)
            if (
                contract
                and (
                    (refers_to_all and has_final_code(copy))
                    or self._is_referable(recipient, contract)
                )
                and not (row := self._row(recipient)).exists
            ):
                self.codes[contract.code_hash] = self._known_code(contract.code_hash)
                row.exists, row.nonce = True, 1
                row.code_hash, row.shard_key = contract.code_hash, contract.shard_key
                row.spread = contract.spread
                self.dirty.add(recipient)
        self.keeps_borrowed = False
        self._spread_in_call.clear()

    def has_portable_code(self, recipient: Recipient) -> bool:
        """Whether this shard knows a contract to be portable, or will when the present call has ended."""
        if (contract := self.contract(recipient)) is not None:
            return self.is_portable(contract)
        borrowed = self._borrowed.contract(recipient)
        return borrowed is not None and self._is_referable(recipient, borrowed)

    def _is_referable(self, recipient: Recipient, contract: Account) -> bool:
        is_spread = bool(contract.spread) and recipient in self._spread_in_call
        return is_spread or is_portable(self._known_code(contract.code_hash))

    def take_back(self, copy: EntryCopy) -> None:
        """Adopt what a call in another shard has changed about an account that it borrowed here."""
        self.begin_transaction(self.frame_key)
        recipient, self.version = copy.recipient, object()
        row = self._row(recipient)
        for slot, word in copy.slots:
            self._word(row, slot)
            row.storage[slot] = int.from_bytes(word, "big")
        if copy.code:
            self.codes[keccak(copy.code)] = copy.code
        if (account := account_of(copy)) is not None:
            row.exists = True
            row.nonce, row.balance = account.nonce, account.balance
            row.code_hash, row.shard_key = account.code_hash, account.shard_key
            row.spread = account.spread
        else:
            self._empty(row)
            self._delete(row)
        self.entries.pop(recipient, None)
        self._others.pop(recipient, None)
        self._place(row)
        self.dirty.add(recipient)

    # --- the epoch

    def changes(self) -> dict[Recipient, EntryChange]:
        """All entries of this shard that this epoch changed, ordered by recipient."""
        self._release_borrowed()
        rows = (
            self.entries.get(recipient) or self._others.get(recipient)
            for recipient in sorted(self.dirty)
        )
        found = {row.recipient: EntryChange.of(row) for row in rows if row is not None}
        return {
            recipient: change
            for recipient, change in found.items()
            if change.storage or change.account != change.before
        }

    # --- entries

    def _release_borrowed(self) -> None:
        """Forget the borrowed accounts, except for new contracts: they live here now."""
        self.version = object()
        for recipient in self._borrowed.dismiss():
            self._others.pop(recipient, None)

    def _written(self, recipient: Recipient) -> Entry:
        entry = self.entries.get(recipient) or self._find(recipient)
        if recipient not in self.touched:
            self.dirty.add(recipient)
            self.touched.add(recipient)
            self.undo.append((self.touched, recipient, None))
        if not entry.exists:
            self._set(entry, "exists", True)
            self._set(entry, "shard_key", self.key_of_new(recipient))
        elif recipient in self._borrowed.named and self._is_vacant(entry):
            self._set(entry, "shard_key", self.key_of_new(recipient))
        return entry

    def _delete(self, entry: Entry) -> None:
        """Delete an entry without nonce, balance and code, together with its storage."""
        self._has_deleted, self.version = True, object()
        self._set(entry, "exists", False)
        self._set(entry, "storage_root", EMPTY_TRIE_ROOT)
        self._set(entry, "storage", {})
        self._set(entry, "loaded", {})
        self._set(entry, "is_new_contract", False)
        self._set(entry, "spread", Spread.NOTHING)

    def _empty(self, entry: Entry) -> None:
        self._set(entry, "nonce", 0)
        self._set(entry, "balance", 0)
        self._set(entry, "code_hash", EMPTY_HASH)

    def _set(self, what: Entry | Journal, field: str, value: object) -> None:
        self.undo.append((what, field, getattr(what, field)))
        setattr(what, field, value)


def _restore(table: dict[Any, Any], key: Any, old: Any) -> None:
    if old is None:
        table.pop(key, None)
    else:
        table[key] = old

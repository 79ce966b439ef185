"""Working copies of accounts, what is warm, and an undo log: what the EVM runs on.

The journal's readers (`readers`) load a value when it is first read. It doesn't know from where. A write changes the
working copy and records the old value in the undo log. So a checkpoint is the length of the log, and a rollback
undoes everything after it, deletions included. A transaction runs from `begin_transaction` to `end_transaction`.

*The shard key of a new entry.* A contract gets the key of the transaction's frames, unless it is created at home. A
user gets the home key, so nobody can choose the key of an unused account by sending one wei to it. There is one
exception: an account that is named with all 24 bytes, and has its home elsewhere, gets the key that was named.

Warm addresses and slots (EIP-2929), transient storage (EIP-1153) and the original values for refunds (EIP-2200) last
for one transaction.
"""

from collections.abc import Callable, Iterable, Mapping
from itertools import repeat
from typing import Any, Final, NamedTuple

from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT, keccak
from quarkparsec.errors import InvariantBroken, invariant
from quarkparsec.state.account import Account, Spread
from quarkparsec.state.entry import Entry
from quarkparsec.state.readers.protocols import AccountReader, ContractReader
from quarkparsec.state.spreading import by_part, part_of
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

_PAYMENT_FIELDS: Final = frozenset(("nonce", "balance", "exists", "shard_key"))
"""What a payment changes about an entry."""

# The kinds of entries in the undo log. They are plain tuples, because a transaction makes dozens.
_OldField = tuple[object, str, object]
"""An entry or the journal, the name of a field, and its old value."""
_OldWord = tuple[dict[Any, int], bytes, int | None]
"""A table of words, a key, and its word; None if it had none."""
_NewItem = tuple[set[Any], bytes, None]
"""A set, and the item that was added to it."""


class Fault(NamedTuple):
    """An internal error of this node that interrupted a run of a transaction. It isn't a result of the
    transaction."""

    transaction_hash: Hash32
    error: Exception


class Journal:
    """The state that the EVM runs on: working copies of accounts, an undo log, and the running transaction's own
    state. Only its methods change its fields."""

    def __init__(self, accounts: AccountReader, contracts: ContractReader) -> None:
        self.accounts: Final = accounts
        self.contracts: Final = contracts
        self.entries: Final = accounts.entries
        """The working copies that the running transaction sees."""
        self.undo: Final[list[_OldField | _OldWord | _NewItem]] = []
        self.dirty: Final[set[Recipient]] = set()
        """Accounts that this epoch may have changed."""
        self.burned = 0
        """Wei destroyed in this epoch, without base fees: contracts that self-destruct to themselves (EIP-6780)."""
        self.minted = 0
        """Wei created in this epoch by a refill of the minter's reserve."""
        self.faults: Final[list[Fault]] = []
        """The runs of this epoch that were undone because of an error, for the log."""
        self.version = object()
        """A token that is replaced whenever a word or a code may have changed. Until then, an interpreter may cache
        those. All such writes go through `_set` or `_set_word`."""
        self.instruction: Callable[[], int] = int
        """Returns a number for the instruction that is reading a word; 0 unless the interpreter sets this."""
        self.signature_checks: dict[bytes, bytes] | None = None
        """If calls usually run twice on this journal: the outputs of signature checks, by contract ‖ input."""
        self.notes_all_spread_slots = True
        """Whether every transaction's use of a spread contract's slot must be recorded, as locks require. If not, an
        interpreter may cache those slots, too."""
        self.frame_key: ShardKey = ShardKey(0)
        self.warm: Final[set[bytes]] = set()
        """What is warm (EIP-2929): recipients, and recipients ‖ slots."""
        self.transient: Final[dict[bytes, int]] = {}
        """Transient storage (EIP-1153): recipient ‖ slot → word."""
        self.originals: Final[dict[bytes, int]] = {}
        """recipient ‖ slot → the word before the transaction, for slots that it wrote (EIP-2200)."""
        self.row_credits: Final[dict[bytes, int]] = {}
        """recipient ‖ slot → what the transaction adds to words when the block ends."""
        self.touched: Final[set[Recipient]] = set()
        """Accounts of which this transaction changed more than the storage, and didn't roll back (EIP-161)."""
        self.accessed: Final[set[bytes]] = set()
        """Everything that this transaction made warm, even if it was rolled back: locks must cover that, too."""
        self.newborn: Final[list[Entry]] = []
        """Entries where this transaction created contracts, even if it was rolled back."""
        self.has_assigned_frame_key = False
        """Whether one of those contracts got `frame_key` as its shard key."""
        self._has_deleted = False
        self._new_codes: Final[list[Hash32]] = []
        """The codes that this transaction has added. A replay never sees those of an abandoned run."""
        self._warmth_queries: dict[bytes, None] | None = None
        """The keys whose warmth was queried, in order; None unless `record_accesses` was called."""

    def allow_caching_spread_slots(self) -> None:
        """Let interpreters cache the slots of spread contracts. From now on, a slot is recorded in `spread_slots` on
        its next use, but not necessarily again for later transactions."""
        self.notes_all_spread_slots, self.version = False, object()

    # --- one transaction

    def begin_transaction(self, frame_key: ShardKey, named: Iterable[Address] = ()) -> None:
        """Start a transaction, and clear all state of the previous one, including the undo log. `frame_key` is the
        shard key that new contracts get, and `named` are the accounts that the transaction names with explicit
        keys."""
        if self.accounts.begin(named):
            self.version = object()
        self.contracts.begin()
        while self.newborn:
            self.newborn.pop().created = False
        self._new_codes.clear()
        self.undo.clear()
        self.warm.clear()
        self.transient.clear()
        self.originals.clear()
        self.row_credits.clear()
        self.touched.clear()
        self.accessed.clear()
        self.frame_key, self._warmth_queries = frame_key, None
        self.has_assigned_frame_key = self._has_deleted = False

    def end_transaction(self) -> None:
        """Delete the accounts that the transaction left empty (EIP-161)."""
        for recipient in self.touched:
            entry = self.entries[recipient]
            if not entry.nonce and entry.exists and entry.is_blank:
                self._delete(entry)

    def begin(self) -> int:
        """Return a checkpoint to which `rollback` can return."""
        return len(self.undo)

    def rollback(self, checkpoint: int) -> None:
        """Undo every change since `checkpoint`."""
        undo: list[Any] = self.undo
        while not checkpoint and self._new_codes:
            del self.accounts.codes[self._new_codes.pop()]
        while len(undo) > checkpoint:
            what, where, old = undo.pop()
            if isinstance(what, set):
                what.discard(where)
                continue
            if isinstance(what, dict):
                _restore(what, where, old)
            else:
                setattr(what, where, old)
            if where not in _PAYMENT_FIELDS:
                self.version = object()

    def forget_run(self) -> None:
        """After a rollback, clear what a rollback keeps: the accessed keys, and the list of created contracts."""
        self.accessed.clear()
        self.newborn.clear()
        self.has_assigned_frame_key = False

    @property
    def has_created_or_deleted(self) -> bool:
        """Whether the last transaction has created or deleted an account, even in a frame that failed."""
        return self._has_deleted or bool(self.newborn)

    # --- accounts

    def entry(self, recipient: Recipient) -> Entry:
        """Return the working copy of an account, loaded on first use. Raises KeysNeeded."""
        found = self.entries.get(recipient)
        return self.accounts.find(recipient) if found is None else found

    def nonce(self, recipient: Recipient) -> int:
        """Return the nonce of `recipient`, even of the history contract, which is never stored. Raises KeysNeeded."""
        return self.entry(recipient).nonce or self.contracts.contract(recipient).nonce

    def is_dead(self, recipient: Recipient) -> bool:
        """Return whether an account doesn't exist or is empty (EIP-161). Raises KeysNeeded."""
        entry = self.contracts.contract(recipient)
        return not entry.exists or entry.is_empty

    def is_free(self, recipient: Recipient) -> bool:
        """Return whether a contract can be created at `recipient`. Raises KeysNeeded.

        The answer is False if the transaction names `recipient` under another key than its home key, because that
        account doesn't show whether the address is taken.
        """
        return not (
            self.contracts.contract(recipient).is_taken or recipient in self.accounts.named
        )

    def key_of_new(self, recipient: Recipient) -> ShardKey:
        """Return the shard key that `recipient` gets if this transaction creates it as a user account: the key that
        the transaction names for it, or else its home key."""
        return self.accounts.named.get(recipient, home_key(recipient))

    def set_nonce(self, recipient: Recipient, nonce: int) -> None:
        entry = self._written(recipient)
        self.undo.append((entry, "nonce", entry.nonce))
        entry.nonce = nonce

    def set_balance(self, recipient: Recipient, balance: int) -> None:
        if balance < 0:  # checked here, because the address is only formatted for the error
            raise InvariantBroken(f"no balance is negative (recipient={recipient.hex()!r})")
        entry = self._written(recipient)
        self.undo.append((entry, "balance", entry.balance))
        entry.balance = balance

    def add_balance(self, recipient: Recipient, amount: int) -> None:
        """Credit an account, or debit it if `amount` is negative. Creates the entry."""
        self.set_balance(recipient, self.entry(recipient).balance + amount)

    def charge(self, sender: Recipient, cost: int) -> None:
        """Increment `sender`'s nonce, and deduct `cost` in advance."""
        entry = self._written(sender)
        invariant(entry.balance >= cost, "a sender can pay the cost")
        self.undo.extend(((entry, "nonce", entry.nonce), (entry, "balance", entry.balance)))
        entry.nonce += 1
        entry.balance -= cost

    def ensure(self, address: Address) -> None:
        """Create an empty account with the recipient and shard key of `address`, unless that recipient exists
        already."""
        entry = self.entry(address.recipient)
        if not entry.exists:
            self._set(entry, "exists", True)
            self._set(entry, "shard_key", address.shard_key)

    def touch(self, recipient: Recipient) -> None:
        """Mark `recipient` as touched if it exists and is empty, as a payment of zero does, so that it is deleted
        when the transaction ends (EIP-161)."""
        entry = self.contracts.contract(recipient)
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
            if not payee.exists or self.accounts.is_vacant(payee):
                payee.exists = True
                payee.shard_key = self.key_of_new(recipient)
        elif payee.is_blank:
            payee.exists = False  # touched (EIP-161)
        self.dirty.add(sender)
        self.dirty.add(recipient)

    def overwrite(self, entry: Entry, account: Account | None, words: Mapping[Slot, int]) -> None:
        """Set the fields of `entry` to those of `account`, and its loaded slots to `words`. If `account` is None,
        delete the entry.

        This happens outside of any transaction, so no rollback undoes it.
        """
        checkpoint = self.begin()
        self.dirty.add(entry.recipient)
        entry.storage.update(words)
        if account is None:
            self._empty(entry)
            self._delete(entry)
        else:
            entry.exists, entry.shard_key = True, account.shard_key
            entry.nonce, entry.balance = account.nonce, account.balance
            entry.code_hash, entry.spread = account.code_hash, account.spread
        self.version = object()
        del self.undo[checkpoint:]

    def adopt_account(self, entry: Entry, nonce: int, balance: int) -> None:
        """Set the `nonce` and `balance` of `entry`, an account of this shard, and create it if necessary. No rollback
        undoes that."""
        if not entry.exists:
            entry.exists, entry.shard_key = True, home_key(entry.recipient)
        entry.nonce, entry.balance = nonce, balance
        self.dirty.add(entry.recipient)

    def adopt_words(self, entry: Entry, words: Mapping[Slot, int]) -> None:
        """Set already loaded slots of `entry`, an account of this shard, to `words`. No rollback undoes that."""
        entry.storage.update(words)
        self.dirty.add(entry.recipient)
        self.version = object()

    def clear_words(self, entry: Entry, committed: Mapping[Slot, int]) -> None:
        """Set the slots in `committed` to 0 in `entry`, an account of this shard. `committed` has their words at the
        start of the epoch. No rollback undoes that."""
        entry.loaded.update(committed)
        self.adopt_words(entry, dict.fromkeys(committed, 0))

    def spread_creations(self, user: Recipient, *, is_on: bool) -> None:
        """Set whether the contracts that `user` creates in later transactions are spread."""
        entry = self._written(user)
        if entry.spread is not Spread.STORAGE:  # a development chain lets contracts send
            self._set(entry, "spread", Spread.CREATIONS if is_on else Spread.NOTHING)

    def burn(self, amount: int) -> None:
        """Record wei that a contract destroyed by naming itself as beneficiary."""
        if amount:
            self._set(self, "burned", self.burned + amount)

    def mint(self, recipient: Recipient, amount: int) -> None:
        """Credit an account with wei that add to the supply."""
        self.add_balance(recipient, amount)
        self._set(self, "minted", self.minted + amount)

    # --- code

    def code(self, recipient: Recipient) -> bytes:
        """Return the code of an account; b"" if it has none. Raises KeysNeeded."""
        contracts = self.contracts
        return contracts.code(contracts.contract(recipient))

    def code_hash(self, recipient: Recipient) -> Hash32:
        """Return the hash of the code of `recipient`. Raises KeysNeeded."""
        return self.contracts.contract(recipient).code_hash

    def has_code(self, recipient: Recipient) -> bool:
        """Return whether an account has code."""
        return self.contracts.contract(recipient).code_hash != EMPTY_HASH

    def key_of_code(self, recipient: Recipient) -> ShardKey:
        """Return the shard key of an account with code."""
        return self.contracts.contract(recipient).shard_key

    def set_code(self, recipient: Recipient, code: bytes) -> None:
        code_hash, codes = keccak(code), self.accounts.codes
        self._set(self._written(recipient), "code_hash", code_hash)
        if code and code_hash not in codes:
            codes[code_hash] = code
            self._new_codes.append(code_hash)

    def assume_code(self, recipient: Recipient, code: bytes) -> None:
        """Override the code of `recipient` for a simulated call, as if it had had `code` when the epoch began. This
        also works for the history contract, which is never stored."""
        self.set_code(recipient, code)
        self._set(self.contracts.contract(recipient), "code_hash", keccak(code))
        self.set_nonce(recipient, self.nonce(recipient))  # the new code may create contracts

    def create_contract(
        self, recipient: Recipient, *, is_spread: bool = False, at_home: bool = False
    ) -> None:
        """Turn `recipient`, which has no code, into a new contract. It gets the transaction's shard key
        (`frame_key`), or with `at_home` its home key. `is_spread` spreads its storage over all shards.

        A contract at home stays in the same shard as the account was. If that account is borrowed, it is returned
        with its code and storage.
        """
        entry = self._written(recipient)
        invariant(not entry.has_code, "a contract keeps its key", recipient=recipient.hex())
        if at_home:
            self._set(entry, "shard_key", home_key(recipient))
        else:
            self._assign_frame_key(entry)
        if is_spread:
            self._set(entry, "spread", Spread.STORAGE)
        self._set(entry, "created", True)
        self.newborn.append(entry)

    def _assign_frame_key(self, entry: Entry) -> None:
        """Give the new contract `entry` the transaction's shard key, so that it lives in this shard.

        If `entry` is a borrowed copy that hides this shard's own entry for the same address, the contract replaces
        that entry, and takes over its balance.
        """
        if (hidden := self.accounts.hidden_by(entry)) is not None:
            self._set(entry, "before", hidden.before)
            self._set(entry, "balance", entry.balance + hidden.balance)
            self._set(hidden, "balance", 0)  # in case the contract doesn't survive the transaction
            self._set(hidden, "exists", not hidden.is_empty)
        self._set(entry, "shard_key", self.frame_key)
        self._set(entry, "is_new_contract", True)
        self.has_assigned_frame_key = True

    def destroy(self, recipient: Recipient) -> None:
        """Delete a contract that was created in this transaction (EIP-6780); its balance burns."""
        entry = self.entry(recipient)
        invariant(entry.created, "only a contract created in the same transaction is deleted")
        self.burn(entry.balance)
        for key, contract in [*self.contracts.spread_slots.items()]:
            if contract == recipient and key in self.originals:
                self.set_storage(recipient, Slot(key[RECIPIENT_BYTES:]), 0)
        self._empty(entry)
        self._delete(entry)

    # --- storage

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        """Return the current word in a slot. Raises KeysNeeded."""
        holder = self.contracts.holder(recipient, slot)
        word = holder.storage.get(slot)
        return self.contracts.load_word(holder, slot) if word is None else word

    def spread_word(self, contract: Recipient, slot: Slot) -> int:
        """Return the word in `slot` of the spread `contract`, directly from its storage partition, even if the
        contract doesn't exist yet. Raises KeysNeeded."""
        part = part_of(contract, slot)
        self.contracts.spread_slots[part + slot] = contract
        return self.storage(part, slot)

    def original_storage(self, recipient: Recipient, slot: Slot) -> int:
        """Return the word in a slot when the transaction began (EIP-2200)."""
        contracts = self.contracts
        holder = (
            contracts.holder(recipient, slot).recipient if contracts.spread_slots else recipient
        )
        original = self.originals.get(holder + slot)
        return self.storage(recipient, slot) if original is None else original

    def set_storage(self, recipient: Recipient, slot: Slot, value: int) -> None:
        entry = self.contracts.holder(recipient, slot)
        holder, old = entry.recipient, entry.storage.get(slot)
        if old is None:
            old = self.contracts.load_word(entry, slot)
        self.originals.setdefault(holder + slot, old)
        # A storage partition that is only a placeholder here most likely exists in its own shard. Creating it would
        # need a write lock on the account, which would block all who use its other slots.
        if not entry.exists and (holder == recipient or not self.accounts.is_placeholder(holder)):
            self._written(holder)
        self.dirty.add(holder)
        self._set_word(entry, slot, old, value)

    def assume_storage(
        self, recipient: Recipient, words: Mapping[Slot, int], *, is_all: bool
    ) -> None:
        """Override the storage of `recipient` for a simulated call, as if it had had `words` when the epoch began.
        With `is_all`, all other slots are empty."""
        entry = self.contracts.contract(recipient)
        if entry.spread is Spread.STORAGE and not is_all:
            for part, some in by_part(recipient, words).items():
                self.assume_storage(part, some, is_all=False)
            return
        if is_all:
            self._drop_storage(entry)
            if entry.spread is Spread.STORAGE:
                self._set(entry, "spread", Spread.NOTHING)
        for slot, word in words.items():
            self._set_word(entry, slot, entry.storage.get(slot), word)
        entry.loaded.update(words)

    def credit_word_later(self, recipient: Recipient, slot: Slot, amount: int) -> None:
        """Record that `amount` is to be added to `slot` of `recipient` when the block ends, modulo 2^256. The slot
        isn't read now."""
        key = recipient + slot
        before = self.row_credits.get(key)
        self.undo.append((self.row_credits, key, before))
        self.row_credits[key] = ((before or 0) + amount) & WORD_MAX

    def settle_credit(self, recipient: Recipient, slot: Slot) -> None:
        """Apply now the credit to `slot` that the running transaction has deferred to the end of the block. Raises
        KeysNeeded.
        """
        key = recipient + slot
        if key in self.row_credits:
            self.credit_word(recipient, slot, self.row_credits[key])
            self.undo.append((self.row_credits, key, self.row_credits.pop(key)))

    def credit_word(self, recipient: Recipient, slot: Slot, amount: int) -> None:
        """Add `amount` to `slot` of `recipient` now, modulo 2^256. Raises KeysNeeded."""
        key = recipient + slot
        # A credit costs the same whatever the word was, so undoing it must earn no refund. Therefore the new word
        # counts as the original one (EIP-2200).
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

    def begin_warm(self, keys: Iterable[bytes]) -> None:
        """Make keys warm before the first frame. They don't count as accessed."""
        self.warm.update(keys)

    def is_warm(self, key: bytes) -> bool:
        """Return whether a recipient, or recipient ‖ slot, was accessed in this transaction."""
        if self._warmth_queries is not None:
            self._warmth_queries[key] = None
        return key in self.warm

    def make_warm(self, key: bytes) -> bool:
        """Make a key warm. Returns whether it was cold."""
        if self._warmth_queries is not None:
            self._warmth_queries[key] = None
        if key in self.warm:
            return False
        self.warm.add(key)
        self.accessed.add(key)
        self.undo.append((self.warm, key, None))
        return True

    def note_access(self, key: bytes) -> None:
        """Record `key` as accessed without warming it, as `make_warm` in a frame that fails would."""
        if not self.is_warm(key):
            self.accessed.add(key)

    def record_accesses(self) -> dict[bytes, None]:
        """Return a dict that collects, in order, each key whose warmth is queried until the next transaction
        begins.
        """
        self._warmth_queries = {}
        return self._warmth_queries

    def make_all_warm(self, keys: list[bytes]) -> None:
        """Warm `keys`, all of which must be cold."""
        self.warm.update(keys)
        self.accessed.update(keys)
        self.undo.extend(zip(repeat(self.warm), keys, repeat(None)))

    def touches(self, warm_before: Iterable[bytes]) -> dict[bytes, LockType]:
        """Return the lock that the transaction needs for each account and slot that it has read or written, even in
        frames that failed.

        `warm_before`: the keys that were warm from the start. They count as read, because the journal can't tell
        whether they were used.
        """
        found = dict.fromkeys((*warm_before, *self.accessed), LockType.READ)
        for key in self.contracts.spread_slots:
            found[key] = found[key[:RECIPIENT_BYTES]] = LockType.READ
        written = *self.originals, *self.touched, *self.row_credits
        return found | dict.fromkeys(written, LockType.WRITE)

    # --- writes

    def _written(self, recipient: Recipient) -> Entry:
        """Return `recipient`'s entry for writing: mark it dirty and touched, and create the account if it is
        missing.
        """
        entry = self.entries.get(recipient) or self.accounts.find(recipient)
        if recipient not in self.touched:
            self.dirty.add(recipient)
            self.touched.add(recipient)
            self.undo.append((self.touched, recipient, None))
        if not entry.exists:
            self._set(entry, "exists", True)
            self._set(entry, "shard_key", self.key_of_new(recipient))
        elif recipient in self.accounts.named and self.accounts.is_vacant(entry):
            self._set(entry, "shard_key", self.key_of_new(recipient))
        return entry

    def _delete(self, entry: Entry) -> None:
        """Delete an entry without nonce, balance and code, together with its storage."""
        self._has_deleted = True
        self._set(entry, "exists", False)
        self._drop_storage(entry)
        self._set(entry, "is_new_contract", False)
        self._set(entry, "spread", Spread.NOTHING)

    def _drop_storage(self, entry: Entry) -> None:
        self._set(entry, "storage_root", EMPTY_TRIE_ROOT)
        self._set(entry, "storage", {})
        self._set(entry, "loaded", {})

    def _empty(self, entry: Entry) -> None:
        self._set(entry, "nonce", 0)
        self._set(entry, "balance", 0)
        self._set(entry, "code_hash", EMPTY_HASH)

    def _set(self, what: Entry | Journal, field: str, value: object) -> None:
        self.undo.append((what, field, getattr(what, field)))
        setattr(what, field, value)
        if field not in _PAYMENT_FIELDS:
            self.version = object()

    def _set_word(self, entry: Entry, slot: Slot, old: int | None, word: int) -> None:
        self.undo.append((entry.storage, slot, old))
        entry.storage[slot], self.version = word, object()


def _restore(words: dict[bytes, int], key: bytes, old: int | None) -> None:
    if old is None:
        words.pop(key, None)
    else:
        words[key] = old

"""Lets a transaction see each account where that lives, whatever the shard.

An account that is no resident is *borrowed*, for one transaction or for all of an execution leg (`chain.legs`). It
covers this shard's own entry of the same recipient, and is one of these:

- a copy that another shard has lent; `returned` says what has changed about it;
- an entry of this shard that only a transaction with an explicit shard key can see, because its home is elsewhere;
- a placeholder, if the copy is missing.

The code of a contract needs no loan if there is a *forwarding pointer* to it, here (`visibility`) or in a copy.
"""

from collections.abc import Callable, Iterable
from typing import Final, Protocol

from quarkparsec.crypto.keccak import EMPTY_HASH, keccak
from quarkparsec.errors import Corrupt
from quarkparsec.state.account import Account
from quarkparsec.state.copies import facts_of, has_changed, returned_copy
from quarkparsec.state.entry import Entry
from quarkparsec.state.missing import Missing, StaleCopies
from quarkparsec.state.readers.shard import ShardReader
from quarkparsec.state.resolving import next_key
from quarkparsec.types import (
    RECIPIENT_BYTES,
    Address,
    Hash32,
    Recipient,
    ShardKey,
    Slot,
    home_key,
    shard_of,
)
from quarkparsec.wire.borrowing import EntryCopy, Need, code_key_of


class Lender(Protocol):
    """A source of copies of other shards' entries that are locked for the running transaction."""

    def account(
        self, recipient: Recipient, shard_key: ShardKey | None, slot: Slot | None = None
    ) -> EntryCopy | None:
        """Return a copy of `recipient`'s account without slots; None if there is none, or it was already lent.

        `shard_key` is where a forwarding pointer says that the account lives.

        `slot` is the slot that will be read next, if that is known.
        """

    def has_word(self, recipient: Recipient, slot: Slot) -> bool:
        """Return whether `word` can supply this slot."""

    def word(self, recipient: Recipient, slot: Slot) -> int | None:
        """Return the word in `slot` of an account that was already lent, or None if it isn't available."""

    def code(self, recipient: Recipient) -> bytes:
        """Return the code of an account that was already lent, or b""."""


class BorrowedReader:
    """An `AccountReader` for the accounts that live in this shard, and those that its transactions have borrowed from
    others."""

    def __init__(self, shard: ShardReader, placeholders: Placeholders) -> None:
        self.entries: Final = shard.entries
        self.codes: Final = shard.codes
        self.missing: Final = placeholders.missing
        self.named: Final[dict[Recipient, ShardKey]] = {}
        self.is_in_leg = False
        """Whether the borrowed accounts stay for the next transaction, because it belongs to the same leg."""
        self._shard: Final = shard
        self._placeholders: Final = placeholders
        self._lender: Lender | None = None
        self._covered: Final[set[Recipient]] = set()
        """The addresses of all borrowed accounts. Each has an entry in `entries`, in place of this shard's own
        entry."""
        self._copies: Final[dict[Recipient, EntryCopy]] = {}
        """The copies that other shards have lent, unchanged. The changes to return are computed against them."""
        self._placeholder_accounts: Final[set[Recipient]] = set()
        """The borrowed accounts that are placeholders."""
        self._references: Final[dict[Recipient, Entry]] = {}
        """The answers of other shards about accounts that don't live there: forwarding pointers, or empty entries."""
        self._lent_codes: Final[dict[Hash32, bytes]] = {}
        self._read_codes: Final[dict[Hash32, bytes]] = {}
        """The codes that the running transaction has read from the source. It may use more codes than the source
        caches, and can access each again for only 100 gas."""
        self._has_released = False

    # --- loans

    def begin(self, named: Iterable[Address]) -> bool:
        if not self.is_in_leg and (
            self._covered or self._references or self._lent_codes or self.named
        ):
            self.release()
        self.missing.begin(is_reconnaissance=False)
        self._read_codes.clear()
        is_changed, self._has_released = self._has_released, False
        for address in named:
            is_changed = True
            self._name(address)
        return is_changed

    def begin_loan(self, copies: Iterable[EntryCopy], lender: Lender | None = None) -> None:
        """Make `copies` visible to the running transaction. Until `end_loan`, `lender` supplies more on demand.

        A replay has all copies from the start.
        """
        for copy in copies:
            self._borrow(copy)
        self._lender = lender  # last, so that a copy that raises leaves no lender behind

    def end_loan(self) -> None:
        """Detach the lender after a run. The borrowed accounts stay visible."""
        self._lender = None

    def keep_for_leg(self) -> None:
        """Keep the borrowed accounts for the next transactions of the same execution leg, until `end_leg`. Call this
        once the last transaction is included in the block."""
        self.is_in_leg = True

    def end_leg(self) -> None:
        """End the execution leg, so that the next transaction begins without borrowed accounts. Until it begins,
        `returned` still works."""
        self.is_in_leg = False
        self._lent_codes.clear()  # some may be those of a run that was undone, which no replay has

    def release(self) -> None:
        """Drop all borrowed accounts. A contract that was created at a borrowed address, under this shard's key,
        stays, because it lives here now."""
        self._has_released = True
        for recipient in self._covered:
            self._shard.uncover(recipient)
        self._covered.clear()
        self._copies.clear()
        self._placeholder_accounts.clear()
        self._references.clear()
        self._lent_codes.clear()
        self.named.clear()

    def clear_named_key(self, recipient: Recipient) -> None:
        """Treat `recipient` as if the transaction hadn't named it with a shard key. No run may have used it yet."""
        del self.named[recipient]
        if recipient not in self._copies:
            self._covered.discard(recipient)
            del self.entries[recipient]

    def restore_named_key(self, address: Address) -> None:
        """Make this shard's own entry visible under `address`, and drop any borrowed copy of its recipient. No run
        may have used that copy.
        """
        self._copies.pop(address.recipient, None)
        self._references.pop(address.recipient, None)
        self._cover(self._shard.row(address.recipient))
        self.named[address.recipient] = address.shard_key

    def returned(self) -> tuple[EntryCopy, ...]:
        """Return the changes to borrowed accounts, as copies to send back to their lenders."""
        copies = [
            returned_copy(self._copies[recipient], self.entries[recipient], self._shard.code)
            for recipient in sorted(self._copies)
        ]
        return tuple([copy for copy in copies if copy is not None])

    def has_changed(self, key: bytes) -> bool:
        """Return whether `key`, a borrowed account or a recipient ‖ slot, differs from what was lent."""
        recipient, slot = Recipient(key[:RECIPIENT_BYTES]), Slot(key[RECIPIENT_BYTES:])
        copy = self._copies.get(recipient)
        return copy is not None and has_changed(copy, self.entries[recipient], slot)

    def lent_contract(self, recipient: Recipient) -> Account | None:
        """Return a contract's account as it was lent, in full or as a forwarding pointer; None for other accounts."""
        copy, reference = self._copies.get(recipient), self._references.get(recipient)
        account = facts_of(copy).account if copy else reference.before if reference else None
        return account if account and account.has_code else None

    def local_code(self, code_hash: Hash32) -> bytes:
        """Return a code that this shard has, or that has come with a copy; else b""."""
        code = self.codes.get(code_hash) or self._lent_codes.get(code_hash)
        return code or self._shard.source.code(code_hash) or b""

    # --- accounts

    def find(self, recipient: Recipient, slot: Slot | None = None) -> Entry:
        """Return the working copy of `recipient`: this shard's own if the account lives here, or else a copy from the
        lender, or else a placeholder.

        A placeholder is recorded as missing, together with `slot` if one is given. Raises KeysNeeded if the run may
        not continue with one.
        """
        row = self._shard.row(recipient)
        if recipient in self.entries:
            return row
        known = self._references.get(recipient, row)
        reference = known.to_account() if self._is_reference(known) else None
        if self._borrow_from_lender(recipient, reference.shard_key if reference else None, slot):
            return self.entries.get(recipient) or self.find(recipient, slot)
        is_user = reference is None and known is not row
        placeholder = self._placeholders.account(recipient, reference, slot, is_user=is_user)
        self._cover(placeholder)
        self._placeholder_accounts.add(recipient)
        return placeholder

    def reference(self, recipient: Recipient) -> Entry | None:
        """Return the forwarding pointer to the contract `recipient`, which says in which shard it lives. Return None
        if there is none, or the account itself is loaded."""
        known = self._references.get(recipient) or self._shard.row(recipient)
        return known if recipient not in self.entries and self._is_reference(known) else None

    def has_word(self, recipient: Recipient, slot: Slot) -> bool:
        entry = self.entries.get(recipient)
        return (
            (entry is not None and slot in entry.storage)
            or (self._lender is not None and self._lender.has_word(recipient, slot))
            or self._shard.owns(home_key(recipient))
        )

    def have_same_home_shard(self, one: Recipient, other: Recipient) -> bool:
        count = self._shard.shard_count
        return shard_of(home_key(one), count) == shard_of(home_key(other), count)

    def is_placeholder(self, recipient: Recipient) -> bool:
        return recipient in self._placeholder_accounts

    def is_vacant(self, entry: Entry) -> bool:
        return self._shard.is_vacant(entry)

    def hidden_by(self, entry: Entry) -> Entry | None:
        is_copy = entry.recipient in self._copies and not entry.is_new_contract
        return self._shard.row(entry.recipient) if is_copy else None

    # --- codes and words

    def contract(self, recipient: Recipient) -> Entry:
        """Return an entry that has the code hash of `recipient`: the account itself, or a forwarding pointer if it
        lives elsewhere, which saves borrowing it. Raises KeysNeeded."""
        found = self.entries.get(recipient) or self.reference(recipient)
        if found is not None:
            return found
        is_taken = recipient not in self.entries and self._borrow_from_lender(recipient, None)
        return self.contract(recipient) if is_taken else self.find(recipient)

    def code(self, contract: Entry) -> bytes:
        """Return the code of the entry `contract`, which the method of that name has returned. Raises KeysNeeded."""
        code_hash = contract.code_hash
        if code_hash == EMPTY_HASH:
            # A contract created at a placeholder may have this shard's key by now, which isn't where its address must
            # be locked.
            is_guessed = contract.recipient in self._placeholder_accounts and not contract.created
            return self._placeholders.no_code(contract) if is_guessed else b""
        code = (
            self._read_codes.get(code_hash)
            or self.codes.get(code_hash)
            or self._lent_codes.get(code_hash)
        )
        if code is None and (code := self._shard.source.code(code_hash)) is not None:
            self._read_codes[code_hash] = code
        return self._foreign_code(contract) if code is None else code

    def load_word(self, holder: Entry, slot: Slot) -> int:
        """Load the word in `slot` of `holder`.

        Raises KeysNeeded if `holder` is borrowed without this slot, because other transactions may write to it.
        """
        recipient = holder.recipient
        is_copy = recipient in self._copies
        # A new contract has no storage yet, and the lock on its account covers all its slots.
        is_new = holder.created or holder.is_new_contract
        if is_new or not (is_copy or recipient in self._placeholder_accounts):
            return self._shard.word(holder, slot)
        word = self._lender.word(recipient, slot) if is_copy and self._lender is not None else None
        if word is None:
            word = self._placeholders.word(holder, slot)
        holder.storage[slot] = holder.loaded[slot] = word
        return word

    def _foreign_code(self, contract: Entry) -> bytes:
        """Borrow the code of `contract`, which this shard doesn't have, or else return a placeholder for it. Raises
        KeysNeeded, or Corrupt if the contract lives here."""
        recipient = contract.recipient
        is_guessed = recipient in self._placeholder_accounts
        if recipient in self.entries and not (is_guessed or recipient in self._copies):
            raise Corrupt(
                f"the code {contract.code_hash.hex()} of the contract 0x{recipient.hex()} "
                f"is missing in shard {self._shard.shard_id}"
            )
        if self._lender is not None and not is_guessed:
            self._borrow_from_lender(recipient, contract.shard_key)
            self._add_lent_code(self._lender.code(recipient))
            if (code := self._lent_codes.get(contract.code_hash)) is not None:
                return code
        return self._placeholders.code(contract)

    # --- borrowing

    def _name(self, address: Address) -> None:
        """Register that the transaction names an account by `address`, with another key than its home key. If this
        shard owns that key, make its entry visible. Otherwise, the account will be borrowed."""
        recipient, shard_key = address
        if shard_key == home_key(recipient):
            return
        if self._shard.owns(shard_key):
            row = self._shard.row(recipient)
            if recipient in self.entries or self._shard.is_reference(row):
                return
            self._cover(row)
        self.named[recipient] = shard_key

    def _borrow_from_lender(
        self, recipient: Recipient, shard_key: ShardKey | None, slot: Slot | None = None
    ) -> bool:
        """Borrow an account, or its forwarding pointer, from the lender. Returns whether the lender had a new
        copy.
        """
        copy = None if self._lender is None else self._lender.account(recipient, shard_key, slot)
        if copy is not None:
            self._borrow(copy)
        return copy is not None

    def _borrow(self, copy: EntryCopy) -> None:
        """Make the lent `copy` visible to transactions, or keep it as a forwarding pointer if it is only that. Ignore
        it if the account lives here."""
        self._add_lent_code(copy.code)
        recipient, row = copy.recipient, self._shard.row(copy.recipient)
        if recipient in self.entries and recipient not in self.named:
            return  # The account lives here, so the copy is ignored.
        entry = facts_of(copy).entry()
        if not copy.is_reference:
            self._cover(entry)
            self._copies[recipient] = copy
        elif entry.exists and self._shard.owns(entry.shard_key):
            self._cover(row)  # a contract without code, which only its home knows to be one
        else:
            self._references[recipient] = entry

    def _cover(self, entry: Entry) -> None:
        """Make `entry` visible to transactions in place of this shard's own entry of the same recipient."""
        self._covered.add(entry.recipient)
        self.entries[entry.recipient] = entry

    def _add_lent_code(self, code: bytes) -> None:
        if code:
            self._lent_codes[keccak(code)] = code

    def _is_reference(self, known: Entry) -> bool:
        is_lent = known.exists and known.recipient in self._references
        return is_lent or self._shard.is_reference(known)


class Placeholders:
    """Guesses for entries of other shards that a run lacks: stale copies if there are any, else empty values.

    Each guess is recorded in `missing`, so the run will be discarded. Each method may raise KeysNeeded instead.
    """

    def __init__(self, owns: Callable[[ShardKey], bool], stale: StaleCopies | None) -> None:
        self.missing: Final = Missing()
        self._owns: Final = owns
        self._stale: Final = stale

    def account(
        self, recipient: Recipient, reference: Account | None, slot: Slot | None, *, is_user: bool
    ) -> Entry:
        """Return a placeholder for the account `recipient`, and record it as missing, with `slot` if that is read
        next.

        `reference` is its forwarding pointer, if one is known. `is_user`: another shard has reported that it knows no
        such contract, so no stale copy is used.
        """
        account = reference
        if self._stale is not None and not is_user:
            stale = self._stale.contract(recipient)
            is_same = stale and (reference is None or reference.shard_key == stale.shard_key)
            if stale and is_same and not self._owns(stale.shard_key):
                account = stale
        shard_key = next_key(recipient, account)
        keys = (recipient,) if slot is None else (recipient, recipient + slot)
        self.missing.note(*[Need(key, shard_key) for key in keys])
        return Entry(recipient, account, shard_key)

    def word(self, holder: Entry, slot: Slot) -> int:
        """Record `slot` of `holder` as missing, and return a guess for its word."""
        self.missing.note(Need(holder.recipient + slot, holder.shard_key))
        return 0 if self._stale is None else self._stale.word(holder.recipient, slot)

    def code(self, contract: Entry) -> bytes:
        """Record the code of `contract` as missing, and return a stale copy of it, or b""."""
        # Both are requested from the contract's own shard, because a transaction gets only one copy of an account.
        keys = contract.recipient, code_key_of(contract.recipient)
        self.missing.note(*[Need(key, contract.shard_key) for key in keys])
        return b"" if self._stale is None else self._stale.code(contract.recipient)

    def no_code(self, placeholder: Entry) -> bytes:
        """Return b"" for a placeholder without code, and record the code as missing: the real account may have
        code.
        """
        self.missing.note(Need(code_key_of(placeholder.recipient), placeholder.shard_key))
        return b""

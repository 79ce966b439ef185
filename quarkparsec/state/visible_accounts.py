"""The accounts that the running transaction sees, and what its shard knows about all others.

This is the half of the journal that only reads. A transaction sees each account where that lives, whatever the shard:

- *Residents* live here: contracts with a key of this shard, and users whose home is here.
- *Borrowed accounts* are there for one transaction or call. Most are copies of entries that it has borrowed from
  other shards; `returned` says what it changed about them. The others are accounts of this shard that only a
  transaction with an explicit shard key can see, because their home is elsewhere.
- Anything else raises KeysNeeded, which says what to borrow, and where. Only the code of a contract needs no loan if
  this shard has a *reference* to it (`visibility`).
- The slots of a spread contract are those of other accounts, its parts (`spreading`). A reference suffices to find
  them.
- The history contract is in every shard (`history_contract`). Only its balance is in an account, at its home.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, Protocol

from quarkparsec.codec.rlp import scalar_bytes
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.errors import Corrupt
from quarkparsec.state.account import UNSEALED_ROOT, Account, Spread, delegate_of, is_portable
from quarkparsec.state.borrowed_accounts import BorrowedAccounts
from quarkparsec.state.entry import Entry
from quarkparsec.state.history_contract import HISTORY_ADDRESS, HistoryContract
from quarkparsec.state.missing import Missing, StaleCopies
from quarkparsec.state.place import Place
from quarkparsec.state.spreading import part_of
from quarkparsec.state.visibility import Residence
from quarkparsec.types import RECIPIENT_BYTES, Address, Hash32, Recipient, ShardKey, Slot, home_key
from quarkparsec.wire.borrowing import EntryCopy, Need, code_key_of


class StateSource(Protocol):
    """The state below a journal. It doesn't change while the journal is used."""

    def account(self, recipient: Recipient) -> Account | None:
        """The account, or None."""

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        """The word in a slot; 0 if there is none."""

    def code(self, code_hash: Hash32) -> bytes | None:
        """The code with this hash, or None if this shard has never had it."""


class Lender(Protocol):
    """Has entries of other shards that are locked for the running transaction, if it wants them."""

    def account(
        self, recipient: Recipient, shard_key: ShardKey | None, slot: Slot | None = None
    ) -> EntryCopy | None:
        """A copy without slots, once. `shard_key`: where a reference says that the account lives.

        `slot`: the word that will be asked for next, if that is known.
        """

    def has_word(self, recipient: Recipient, slot: Slot) -> bool:
        """Whether `word` will give one."""

    def word(self, recipient: Recipient, slot: Slot) -> int | None:
        """A word of an account that it has given."""

    def code(self, recipient: Recipient) -> bytes:
        """The code of an account that it has given, or b""."""


class VisibleAccounts:
    """The accounts of one shard during an epoch."""

    def __init__(self, source: StateSource, place: Place) -> None:
        self.source: Final = source
        self.owns: Final = place.owns
        self.entries: Final[dict[Recipient, Entry]] = {}
        """The accounts that the running transaction sees: residents and borrowed accounts."""
        self.codes: dict[Hash32, bytes] = {}
        """Codes that this epoch deployed or borrowed."""
        self.missing: Final = Missing()
        """What the running transaction has needed of other shards."""
        self.lender: Lender | None = None
        """What gives copies to the transaction that `run_in_call` runs. A replay has all copies from the start."""
        self._stale: StaleCopies | None = None
        """What stands in for missing entries; without it, they are empty."""
        self.history: HistoryContract | None = None
        """The history contract (EIP-2935); None in a block that doesn't have it."""
        self.spread_slots: Final[dict[bytes, Recipient]] = {}
        """part ‖ slot → contract, for the slots of spread contracts that the running transaction has used."""
        self._read_codes: Final[dict[Hash32, bytes]] = {}
        """What the running transaction has got from the source. It can use more codes than the source caches, each
        again for 100 gas."""
        self._residence: Final = Residence(place)
        self._others: Final[dict[Recipient, Entry]] = {}
        """This shard's entries of accounts that aren't residents."""
        self._borrowed: Final = BorrowedAccounts(self.entries)

    def use_stale_copies(self, stale: StaleCopies) -> None:
        """Let these copies stand in for missing entries, for the rest of the epoch."""
        self._stale = stale

    # --- what a transaction sees

    def code(self, recipient: Recipient) -> bytes:
        """The code of an account; b"" if it has none. Raises KeysNeeded."""
        if recipient == HISTORY_ADDRESS and self.history:
            return self.history.code
        entry = self._known(recipient)
        code_hash = entry.code_hash
        if code_hash == EMPTY_HASH:
            # A new contract has the frames' key by now, which isn't where its address must be locked.
            if recipient in self._borrowed.stand_ins and not entry.is_new_contract:
                self.missing.note(Need(code_key_of(recipient), entry.shard_key))
            return b""
        code = (
            self._read_codes.get(code_hash)
            or self.codes.get(code_hash)
            or self._borrowed.codes.get(code_hash)
        )
        if code is None and (code := self.source.code(code_hash)) is not None:
            self._read_codes[code_hash] = code
        if code is None:
            if recipient in self.entries and not self._borrowed.is_foreign(recipient):
                raise Corrupt(f"the code {code_hash.hex()} is missing")
            return self._foreign_code(entry)
        return code

    def _foreign_code(self, entry: Entry) -> bytes:
        """A code that this shard has never had. Raises KeysNeeded."""
        recipient = entry.recipient
        if self.lender is not None and recipient not in self._borrowed.stand_ins:
            self._take(recipient, entry.shard_key)
            self._borrowed.bring_code(self.lender.code(recipient))
            if (code := self._borrowed.codes.get(entry.code_hash)) is not None:
                return code
        # Both from where the contract lives: a transaction gets one copy of an account, from one shard.
        keys = recipient, code_key_of(recipient)
        self.missing.note(*[Need(key, entry.shard_key) for key in keys])
        return b"" if self._stale is None else self._stale.code(recipient)

    def code_hash(self, recipient: Recipient) -> Hash32:
        """The hash of `code`."""
        if recipient == HISTORY_ADDRESS and self.history:
            return self.history.code_hash
        return self._known(recipient).code_hash

    def has_code(self, recipient: Recipient) -> bool:
        """Whether an account has code."""
        if recipient == HISTORY_ADDRESS and self.history:
            return bool(self.history.code)
        return self._known(recipient).has_code

    def key_of_code(self, recipient: Recipient) -> ShardKey:
        """The shard key of an account with code."""
        return self._known(recipient).shard_key

    def runs_with_caller(self, recipient: Recipient) -> bool:
        """Whether the code of an account that the transaction has called is portable."""
        return self._known(recipient).spread is Spread.STORAGE or is_portable(self.code(recipient))

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        """The current word in a slot. Raises KeysNeeded."""
        if recipient == HISTORY_ADDRESS and self.history:
            return self.history.word(slot)
        entry = self.entries.get(recipient)
        if entry is None or entry.spread:
            entry = self._holder(recipient, slot)
        value = entry.storage.get(slot)
        return self._first_word(entry, slot) if value is None else value

    def used_parts(self) -> set[bytes]:
        """The accounts in which the running transaction has used slots of spread contracts."""
        return {key[:RECIPIENT_BYTES] for key in self.spread_slots}

    def _holder(self, recipient: Recipient, slot: Slot) -> Entry:
        """The entry that has a slot of an account: its own, or a part. Raises KeysNeeded."""
        entry = self.entries.get(recipient)
        if entry is None:
            entry = self._borrowed.references.get(recipient) or self._row(recipient)
            if not (entry.spread is Spread.STORAGE and self._is_reference(entry)):
                entry = self._find(recipient, slot)
        if entry.spread is not Spread.STORAGE:
            return entry
        part = part_of(recipient, slot)
        self.spread_slots[part + slot] = recipient
        return self.entries.get(part) or self._find(part, slot)

    def _first_word(self, entry: Entry, slot: Slot) -> int:
        """Load a slot. Raises KeysNeeded if the entry is borrowed, and this slot isn't: others may write to it."""
        recipient = entry.recipient
        if entry.is_new_contract or not self._borrowed.is_foreign(recipient):
            return self._word(entry, slot)
        word = None
        if self.lender is not None and recipient in self._borrowed.borrowed:
            word = self.lender.word(recipient, slot)
        if word is None:
            self.missing.note(Need(recipient + slot, entry.shard_key))
            word = 0 if self._stale is None else self._stale.word(recipient, slot)
        entry.storage[slot] = entry.loaded[slot] = word
        return word

    def _find(self, recipient: Recipient, slot: Slot | None = None) -> Entry:
        """Load a resident, or borrow an account. Raises KeysNeeded for it and for the slot that is wanted of it."""
        row = self._row(recipient)
        if recipient in self.entries:
            return row
        reference = self._borrowed.references.get(recipient, row)
        account = reference.to_account() if self._is_reference(reference) else None
        if self._take(recipient, account.shard_key if account else None, slot):
            return self.entries.get(recipient) or self._find(recipient, slot)
        if self._stale is not None and (account or reference is row):
            stale = self._stale.contract(recipient)
            is_same = stale and (account is None or account.shard_key == stale.shard_key)
            account = stale if is_same and stale and not self.owns(stale.shard_key) else account
        shard_key = account.shard_key if account else home_key(recipient)
        needs = [Need(recipient, shard_key)]
        if slot is not None:
            needs.append(Need(recipient + slot, shard_key))
        self.missing.note(*needs)
        stand_in = Entry(recipient, account, shard_key)
        self._borrowed.stand_in(stand_in)
        return stand_in

    def _take(
        self, recipient: Recipient, shard_key: ShardKey | None, slot: Slot | None = None
    ) -> bool:
        """Borrow an account, or a reference to it, if the lender has one that the transaction hasn't seen yet."""
        copy = None if self.lender is None else self.lender.account(recipient, shard_key, slot)
        if copy is not None:
            self.borrow(copy)
        return copy is not None

    def _known(self, recipient: Recipient) -> Entry:
        """The account, or if it lives elsewhere, a reference to it: that suffices for its code. Raises KeysNeeded."""
        entry = self.entries.get(recipient)
        if entry is not None:
            return entry
        row = self._borrowed.references.get(recipient) or self._row(recipient)
        if self._is_reference(row):
            return row
        is_taken = recipient not in self.entries and self._take(recipient, None)
        return self._known(recipient) if is_taken else self._find(recipient)

    def referred(self, recipient: Recipient) -> Address | None:
        """Where a contract lives, if the transaction sees no more of it than a reference."""
        row = self._borrowed.references.get(recipient) or self._row(recipient)
        is_referred = recipient not in self.entries and self._is_reference(row)
        return Address(recipient, row.shard_key) if is_referred else None

    def _is_reference(self, row: Entry) -> bool:
        is_borrowed = row.exists and row.recipient in self._borrowed.references
        return is_borrowed or self._residence.is_reference(row)

    # --- what this shard has

    def key_of(self, address: Address) -> ShardKey:
        """The key under which the recipient of a payment to `address` is found in this shard."""
        row = self._row(address.recipient)
        if self._borrowed.is_resident(address.recipient) or self._residence.is_reference(row):
            return row.shard_key
        is_vacant = not row.exists or self._is_vacant(row)
        return address.shard_key if is_vacant else row.shard_key

    def key_of_new(self, recipient: Recipient) -> ShardKey:
        """The key that a new user gets in this transaction."""
        return self._borrowed.named.get(recipient, home_key(recipient))

    def contract(self, recipient: Recipient) -> Entry | None:
        """A contract that lives here, or a reference to it. None if this shard doesn't know of one."""
        row = self._row(recipient)
        is_here = row.has_code and self._borrowed.is_resident(recipient)
        return row if is_here or self._residence.is_reference(row) else None

    def is_portable(self, contract: Entry) -> bool:
        """Whether a contract's code runs in the shard of its caller."""
        return contract.spread is Spread.STORAGE or is_portable(self._code_of(contract))

    def runs_code(self, recipient: Recipient) -> bool:
        """Whether a payment to this shard's entry of a recipient runs code."""
        if recipient == HISTORY_ADDRESS and self.history:
            return True
        return self._row(recipient).has_code

    def _row(self, recipient: Recipient) -> Entry:
        """This shard's own entry of a recipient, whether that lives here or not."""
        row = self._borrowed.resident(recipient) or self._others.get(recipient)
        if row is None:
            account = self.source.account(recipient)
            row = Entry(recipient, account, account.shard_key if account else home_key(recipient))
            self._place(row)
        return row

    def _place(self, row: Entry) -> None:
        """Sort a loaded entry: only residents are seen by every transaction."""
        is_resident = self._residence.is_resident(row, self.is_delegated)
        rows = self.entries if is_resident else self._others
        rows[row.recipient] = row

    def is_delegated(self, row: Entry) -> bool:
        """Whether the code of this shard's own entry is a delegation (EIP-7702)."""
        return delegate_of(self._code_of(row)) is not None

    def _is_vacant(self, row: Entry) -> bool:
        """Whether this is a foreign user account, of which only the nonce is left."""
        return not (self.owns(row.shard_key) or row.has_code)

    def _word(self, row: Entry, slot: Slot) -> int:
        """A slot of this shard's own entry."""
        value = row.storage.get(slot)
        if value is None:
            is_empty = row.storage_root == EMPTY_TRIE_ROOT
            value = 0 if is_empty else self.source.storage(row.recipient, slot)
            row.storage[slot] = row.loaded[slot] = value
        return value

    def _code_of(self, row: Entry) -> bytes:
        """The code of this shard's own entry."""
        if not row.has_code:
            return b""
        return self.codes.get(row.code_hash) or self.source.code(row.code_hash) or b""

    def _known_code(self, code_hash: Hash32) -> bytes:
        code = self.codes.get(code_hash) or self._borrowed.codes.get(code_hash)
        return code or self.source.code(code_hash) or b""

    # --- between shards

    def code_without_reference(self, recipient: Recipient) -> bytes:
        """The code of a borrowed contract, if this shard has it, but no reference to the contract. Else empty."""
        contract = self._borrowed.contract(recipient)
        if contract is None or self._row(recipient).exists:
            return b""
        code = self._known_code(contract.code_hash)
        return code if delegate_of(code) is None else b""

    def has_changed(self, key: bytes) -> bool:
        """Whether a borrowed account, or a recipient ‖ slot of one, is different from what was lent."""
        return self._borrowed.has_changed(key)

    def returned(self) -> tuple[EntryCopy, ...]:
        """What has changed about the entries of other shards since they were borrowed."""
        return self._borrowed.returned(self._code_of)

    def lend(self, address: Address, slots: Iterable[Slot], *, with_code: bool) -> EntryCopy:
        """A copy of what this shard has of an account, for a transaction in another shard that has locked it."""
        recipient, shard_key = address
        row = self._row(recipient)
        is_named = row.exists and row.shard_key == shard_key and self.owns(shard_key)
        if self._borrowed.is_resident(recipient) or is_named:
            account = _as_lent(row).encode() if row.exists else b""
            words = tuple([(slot, scalar_bytes(self._word(row, slot))) for slot in slots])
            return EntryCopy(recipient, account, False, words, self._lent_code(row, with_code))
        if self._residence.is_reference(row):
            code = self._lent_code(row, with_code)
            return EntryCopy(recipient, row.to_account().encode(), True, (), code)
        return EntryCopy(recipient, b"", is_reference=True)

    def _lent_code(self, row: Entry, wanted: bool) -> bytes:
        """Code is only sent if it is wanted. A delegation is short, and the borrower can't know it yet."""
        code = self._code_of(row)
        return code if wanted or delegate_of(code) is not None else b""

    def _admit_named(self, address: Address) -> None:
        """Let the transaction see an account away from its home. If its key isn't of this shard, it is borrowed."""
        recipient, shard_key = address
        if shard_key == home_key(recipient):
            return
        if not self.owns(shard_key):
            self._borrowed.named[recipient] = shard_key
            return
        row = self._row(recipient)
        if recipient not in self.entries and not self._residence.is_reference(row):
            self._borrowed.named[recipient] = shard_key
            self._borrowed.admit(row)

    def borrow(self, copy: EntryCopy) -> None:
        """Let the running transaction see what another shard has lent."""
        self._borrowed.bring_code(copy.code)
        recipient, row = copy.recipient, self._row(copy.recipient)
        if recipient in self.entries and recipient not in self._borrowed.named:
            return  # it lives here, whatever the agent was told
        if not copy.is_reference:
            self._borrowed.borrow(copy)
        elif copy.account and self.owns(Account.decode(copy.account).shard_key):
            self._borrowed.admit(
                row
            )  # a contract without code, which only its home knows to be one
        else:
            self._borrowed.refer(copy)


def _as_lent(row: Entry) -> Account:
    """An account with a storage root that says whether it has any storage now."""
    account = row.to_account()
    if account.storage_root == EMPTY_TRIE_ROOT and any(row.storage.values()):
        return account._replace(storage_root=UNSEALED_ROOT)
    return account

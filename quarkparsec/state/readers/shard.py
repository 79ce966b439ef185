"""One shard's own entries during an epoch, and the copies of them that it lends to other shards.

Transactions see only the *residents*: contracts with a key of this shard, and users whose home is here. The other
entries are forwarding pointers, or what is left of users (`visibility`).
"""

from collections.abc import Iterable
from typing import Final, Protocol

from quarkparsec.codec.rlp import scalar_bytes
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.state.account import UNSEALED_ROOT, Account, Spread, delegate_of, is_portable
from quarkparsec.state.entry import Entry, EntryChange
from quarkparsec.state.place import Place
from quarkparsec.types import Address, Hash32, Recipient, ShardKey, Slot, home_key
from quarkparsec.wire.borrowing import EntryCopy


class StateSource(Protocol):
    """The committed state of a shard. It doesn't change while a reader uses it."""

    def account(self, recipient: Recipient) -> Account | None:
        """Return the account, or None."""

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        """Return the word in a slot; 0 if there is none."""

    def code(self, code_hash: Hash32) -> bytes | None:
        """Return the code with this hash, or None if this shard has never had it."""


class ShardReader:
    """Loads the entries of one shard, and knows which of them live there."""

    def __init__(self, source: StateSource, place: Place) -> None:
        self.source: Final = source
        self.owns: Final = place.owns
        self.shard_id: Final = place.shard_id
        self.shard_count: Final = place.shard_count
        self.entries: Final[dict[Recipient, Entry]] = {}
        """The entries that transactions see: the loaded accounts that live here, and borrowed ones until
        `uncover`."""
        self.codes: Final[dict[Hash32, bytes]] = {}
        """Codes that this epoch deployed or borrowed."""
        self._rows: Final[dict[Recipient, Entry]] = {}
        self._non_residents: Final[set[Recipient]] = set()
        """The recipients of the loaded entries that aren't residents. Always a subset of the keys of `_rows`."""

    # --- entries

    def row(self, recipient: Recipient) -> Entry:
        """Return this shard's own entry of `recipient`, whether or not the account lives here."""
        row = self._rows.get(recipient)
        if row is None:
            row = Entry(recipient, self.source.account(recipient), home_key(recipient))
            self.place(row)
            return row
        # A contract lives where it was created, even if its address was borrowed for that.
        seen = self.entries.get(recipient, row)
        return seen if seen.is_new_contract else row

    def place(self, row: Entry) -> None:
        """Register the entry `row`, which is new or has been overwritten, and make it visible to transactions only if
        its account lives in this shard."""
        recipient = row.recipient
        self._rows[recipient] = row
        home = home_key(recipient)
        if self.owns(home):
            is_resident = row.shard_key == home or not row.exists or self.owns(row.shard_key)
        else:
            is_here = row.exists and row.has_code and self.owns(row.shard_key)
            is_resident = is_here and not self.is_delegated(row)
        if is_resident:
            self.entries[recipient] = row
            self._non_residents.discard(recipient)
        else:
            self.entries.pop(recipient, None)
            self._non_residents.add(recipient)

    def uncover(self, recipient: Recipient) -> None:
        """Remove the borrowed account `recipient` from `entries`. If it has become a contract of this shard, it stays
        there as this shard's own entry."""
        row = self.row(recipient)
        if self.is_resident(row):
            self._rows[recipient] = self.entries[recipient] = row
            self._non_residents.discard(recipient)
        else:
            del self.entries[recipient]

    def is_resident(self, row: Entry) -> bool:
        """Return whether the account of `row`, an entry of this shard, lives here. If not, the entry is only a
        forwarding pointer, or is hidden from ordinary transactions."""
        return row.recipient not in self._non_residents or row is not self._rows[row.recipient]

    def is_reference(self, row: Entry) -> bool:
        """Return whether `row` is a forwarding pointer to a contract in another shard."""
        is_foreign = row.exists and not self.owns(row.shard_key)
        return is_foreign and (row.has_code or self.owns(home_key(row.recipient)))

    def is_vacant(self, row: Entry) -> bool:
        """Return whether `row` is a user account of another shard, of which only the nonce is left here."""
        return not (self.owns(row.shard_key) or row.has_code)

    def word(self, row: Entry, slot: Slot) -> int:
        """Return the word in a slot of an own entry, loaded on first use."""
        value = row.storage.get(slot)
        if value is None:
            is_empty = row.storage_root == EMPTY_TRIE_ROOT
            value = 0 if is_empty else self.source.storage(row.recipient, slot)
            row.storage[slot] = row.loaded[slot] = value
        return value

    def code(self, row: Entry) -> bytes:
        """Return the code of an own entry."""
        if not row.has_code:
            return b""
        return self.codes.get(row.code_hash) or self.source.code(row.code_hash) or b""

    def changes(self, recipients: Iterable[Recipient]) -> dict[Recipient, EntryChange]:
        """Return the epoch's changes to this shard's own entries of `recipients`, in the given order."""
        rows = filter(None, map(self._rows.get, recipients))
        found = {row.recipient: EntryChange.of(row) for row in rows}
        return {
            recipient: change
            for recipient, change in found.items()
            if change.storage or change.account != change.before
        }

    # --- what the lanes ask

    def key_of(self, address: Address) -> ShardKey:
        """Return the shard key of the account that a payment to `address` would credit in this shard: that of the
        existing entry, or the key in `address` if there is no account yet."""
        row = self.row(address.recipient)
        if self.is_resident(row) or self.is_reference(row):
            return row.shard_key
        return address.shard_key if not row.exists or self.is_vacant(row) else row.shard_key

    def contract(self, recipient: Recipient) -> Entry | None:
        """Return the contract at `recipient` if it lives here, else its forwarding pointer, else None."""
        row = self.row(recipient)
        is_here = row.has_code and self.is_resident(row)
        return row if is_here or self.is_reference(row) else None

    def is_portable(self, contract: Entry) -> bool:
        """Return whether a contract's code runs in the shard of its caller."""
        return contract.spread is Spread.STORAGE or is_portable(self.code(contract))

    def is_delegated(self, row: Entry) -> bool:
        """Return whether the code of an own entry is a delegation (EIP-7702)."""
        return delegate_of(self.code(row)) is not None

    # --- what other shards ask

    def lend(self, address: Address, slots: Iterable[Slot], *, with_code: bool) -> EntryCopy:
        """Return a copy of the account at `address`, with `slots`, and its code if `with_code`, for another shard's
        transaction that has locked it.

        If the account doesn't live here, the copy is marked `is_reference`: a forwarding pointer, or empty if this
        shard knows nothing of it.
        """
        recipient, shard_key = address
        row = self.row(recipient)
        is_named = row.exists and row.shard_key == shard_key and self.owns(shard_key)
        if self.is_resident(row) or is_named:
            account = as_lent(row).encode() if row.exists else b""
            words = tuple([(slot, scalar_bytes(self.word(row, slot))) for slot in slots])
            return EntryCopy(recipient, account, False, words, self._lent_code(row, with_code))
        if self.is_reference(row):
            code = self._lent_code(row, with_code)
            return EntryCopy(recipient, row.to_account().encode(), True, (), code)
        return EntryCopy(recipient, b"", is_reference=True)

    def _lent_code(self, row: Entry, wanted: bool) -> bytes:
        """Return the code to send with a copy: only if `wanted`, or if it is a delegation, which is short and
        which the borrower can't know about yet.
        """
        code = self.code(row)
        return code if wanted or delegate_of(code) is not None else b""


def as_lent(row: Entry) -> Account:
    """Return the account of `row` for lending. If the epoch has given it its first storage, whose root isn't computed
    yet, use UNSEALED_ROOT, so that the borrower doesn't take the storage for empty."""
    account = row.to_account()
    if account.storage_root == EMPTY_TRIE_ROOT and any(row.storage.values()):
        return account._replace(storage_root=UNSEALED_ROOT)
    return account

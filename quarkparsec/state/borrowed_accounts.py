"""Borrowed accounts: those that a journal has for one transaction, or for all transactions of a call (`chain.legs`).

Most of them are copies of entries that the transaction has borrowed from other shards. The others are
accounts of this shard that only a transaction with an explicit shard key can see, because their home is elsewhere.

The transaction sees a borrowed account instead of this shard's own entry of the same recipient, which stands aside.
Borrowed accounts leave when another transaction begins. There is one exception: if the last one has created a
contract at an address that it borrowed, that contract lives here from now on.

A transaction sees only the `Facts` of a copy, and a follower checks them all at the lender (`shard.checks.loans`).
"""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache
from typing import Final, NamedTuple

from quarkparsec.codec.rlp import scalar_bytes
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.state.account import UNSEALED_ROOT, Account, delegate_of
from quarkparsec.state.entry import Entry
from quarkparsec.types import (
    RECIPIENT_BYTES,
    Hash32,
    Nonce,
    Recipient,
    ShardKey,
    Slot,
    Wei,
    home_key,
)
from quarkparsec.wire.borrowing import EntryCopy

CodeOf = Callable[[Entry], bytes]


class Facts(NamedTuple):
    """All that a run can learn from a copy. Code isn't among it, because a run finds code only by its hash."""

    recipient: Recipient
    account: Account | None
    """The account, with one bit in place of its storage root, which is outdated in the middle of an epoch.

    The root is UNSEALED_ROOT if only storage keeps the address taken (`Entry.is_taken`), and otherwise the empty one.
    """
    is_reference: bool
    words: tuple[tuple[Slot, bytes], ...]

    def entry(self) -> Entry:
        """A working copy."""
        entry = Entry(self.recipient, self.account, home_key(self.recipient))
        for slot, word in self.words:
            entry.storage[slot] = entry.loaded[slot] = int.from_bytes(word, "big")
        return entry


class BorrowedAccounts:
    """The borrowed accounts of one journal."""

    def __init__(self, entries: dict[Recipient, Entry]) -> None:
        self.borrowed: Final[dict[Recipient, EntryCopy]] = {}
        """The copies from other shards, as they came. They go back in that form."""
        self.references: Final[dict[Recipient, Entry]] = {}
        """References that the transaction has borrowed."""
        self.codes: Final[dict[Hash32, bytes]] = {}
        """Codes that came with copies."""
        self.named: Final[dict[Recipient, ShardKey]] = {}
        """Accounts that the transaction names together with a shard key."""
        self.stand_ins: Final[set[Recipient]] = set()
        """Borrowed accounts that aren't copies, because those are missing (`missing`)."""
        self._entries: Final = entries
        """What the transaction sees: the journal's dictionary."""
        self._present: Final[set[Recipient]] = set()
        self._aside: Final[dict[Recipient, Entry]] = {}
        """Residents for which a borrowed account stands in."""

    @property
    def is_used(self) -> bool:
        """Whether `dismiss` has anything to forget."""
        return bool(self._present or self.references or self.codes or self.named)

    def admit(self, borrowed_account: Entry) -> None:
        """Show a borrowed account to the transaction."""
        recipient = borrowed_account.recipient
        resident = self._entries.get(recipient)
        if resident is not None:
            self._aside[recipient] = resident
        self._present.add(recipient)
        self._entries[recipient] = borrowed_account

    def borrow(self, copy: EntryCopy) -> None:
        """Show an entry of another shard."""
        self.admit(facts_of(copy).entry())
        self.borrowed[copy.recipient] = copy

    def stand_in(self, entry: Entry) -> None:
        """Show an entry instead of one that is missing."""
        self.admit(entry)
        self.stand_ins.add(entry.recipient)

    def is_foreign(self, recipient: Recipient) -> bool:
        """Whether an account's storage is in another shard."""
        return recipient in self.borrowed or recipient in self.stand_ins

    def contract(self, recipient: Recipient) -> Account | None:
        """A contract as it came, if it is borrowed, wholly or as a reference."""
        copy, reference = self.borrowed.get(recipient), self.references.get(recipient)
        account = _seen(copy.account) if copy else reference.before if reference else None
        return account if account and account.has_code else None

    def refer(self, copy: EntryCopy) -> None:
        """Remember what another shard knows about an account that doesn't live there either."""
        self.references[copy.recipient] = facts_of(copy).entry()

    def bring_code(self, code: bytes) -> None:
        """Keep the code of a copy for this transaction."""
        if code:
            self.codes[keccak(code)] = code

    def dismiss(self) -> list[Recipient]:
        """Forget all borrowed accounts, and return those that live here now."""
        arrived = []
        for borrowed_account in self._present:
            if self._has_moved_in(borrowed_account):
                arrived.append(borrowed_account)
            elif borrowed_account in self._aside:
                self._entries[borrowed_account] = self._aside[borrowed_account]
            else:
                del self._entries[borrowed_account]
        self._present.clear()
        self._aside.clear()
        self.borrowed.clear()
        self.references.clear()
        self.codes.clear()
        self.named.clear()
        self.stand_ins.clear()
        return arrived

    # --- who lives here

    def is_resident(self, recipient: Recipient) -> bool:
        """Whether a loaded account lives here."""
        if recipient in self._present:
            return recipient in self._aside or self._has_moved_in(recipient)
        return recipient in self._entries

    def resident(self, recipient: Recipient) -> Entry | None:
        """The entry of a loaded account that lives here, even if a borrowed account stands in for it."""
        if recipient in self._present and not self._has_moved_in(recipient):
            return self._aside.get(recipient)
        return self._entries.get(recipient)

    def _has_moved_in(self, borrowed_account: Recipient) -> bool:
        return (
            borrowed_account in self.borrowed and self._entries[borrowed_account].is_new_contract
        )

    # --- the way back

    def has_changed(self, key: bytes) -> bool:
        """Whether a borrowed account, or a recipient ‖ slot of one, is different from what was lent."""
        recipient, slot = Recipient(key[:RECIPIENT_BYTES]), Slot(key[RECIPIENT_BYTES:])
        if (copy := self.borrowed.get(recipient)) is None:
            return False
        entry = self._entries[recipient]
        if slot:
            return entry.storage.get(slot) != entry.loaded.get(slot)
        return (entry.to_account() if entry.exists else None) != _seen(copy.account)

    def returned(self, code_of: CodeOf) -> tuple[EntryCopy, ...]:
        """What has changed about the entries since they were borrowed."""
        if not self.borrowed:
            return ()
        copies = (self._returned(recipient, code_of) for recipient in sorted(self.borrowed))
        return tuple([copy for copy in copies if copy is not None])

    def _returned(self, recipient: Recipient, code_of: CodeOf) -> EntryCopy | None:
        copy, entry = self.borrowed[recipient], self._entries[recipient]
        if entry.is_new_contract:
            reference = entry.to_account()._replace(
                nonce=Nonce(1), balance=Wei(0), storage_root=EMPTY_TRIE_ROOT
            )
            return EntryCopy(recipient, reference.encode(), code=code_of(entry))
        changed = [
            (slot, word) for slot, word in entry.storage.items() if word != entry.loaded[slot]
        ]
        now = entry.to_account() if entry.exists else None
        if now == _seen(copy.account):
            account = copy.account
            if not changed:
                return None
        else:
            if now and (came := account_of(copy)):  # blocks have this root, which nobody reads
                now = now._replace(storage_root=came.storage_root)
            account = now.encode() if now else b""
        is_recoded = entry.before is None or entry.before.code_hash != entry.code_hash
        slots = tuple([(slot, scalar_bytes(word)) for slot, word in sorted(changed)])
        code = code_of(entry) if is_recoded else b""
        return EntryCopy(recipient, account, False, slots, code)


def facts_of(copy: EntryCopy) -> Facts:
    """What a run can learn from a copy. Raises InvalidInput."""
    return Facts(copy.recipient, _seen(copy.account), copy.is_reference, copy.slots)


@lru_cache(1_024)
def _seen(encoded: bytes) -> Account | None:
    if not encoded:
        return None
    account = _decoded(encoded)
    if account.storage_root == EMPTY_TRIE_ROOT:
        return account
    is_taken_anyway = account.nonce or account.has_code
    return account._replace(storage_root=EMPTY_TRIE_ROOT if is_taken_anyway else UNSEALED_ROOT)


def has_final_code(copy: EntryCopy) -> bool:
    """Whether a copy has its account's code, and that can never change, as a delegation (EIP-7702) can."""
    account = account_of(copy) if copy.code and delegate_of(copy.code) is None else None
    return account is not None and account.code_hash == keccak(copy.code)


def account_of(copy: EntryCopy) -> Account | None:
    """The account in a copy. Raises InvalidInput."""
    return _decoded(copy.account) if copy.account else None


_decoded: Final = lru_cache(1_024)(Account.decode)
"""All transactions of a batch borrow the same contracts."""

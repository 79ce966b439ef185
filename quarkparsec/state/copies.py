"""Copies of entries that one shard lends to another: what a run learns from them, and what goes back.

A transaction sees only the `Facts` of a copy, and a follower checks them all at the lender (`shard.checks.loans`).
"""

from collections.abc import Callable
from functools import lru_cache
from typing import Final, NamedTuple

from quarkparsec.codec.rlp import encode_bytes, scalar_bytes, string_prefix
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT, keccak
from quarkparsec.state.account import UNSEALED_ROOT, Account, delegate_of
from quarkparsec.state.entry import Entry
from quarkparsec.types import (
    SHARD_KEY_BYTES,
    Nonce,
    Recipient,
    Slot,
    Wei,
    home_key,
)
from quarkparsec.wire.borrowing import EntryCopy

CodeOf = Callable[[Entry], bytes]

_NO_CODE_LONG_KEY: Final = encode_bytes(EMPTY_HASH) + string_prefix(SHARD_KEY_BYTES)


class Facts(NamedTuple):
    """Everything that a transaction can observe of an account borrowed from another shard. The code isn't included,
    because it is only looked up by its hash."""

    recipient: Recipient
    account: Account | None
    """The account, with its storage root reduced to one bit, because the real root is outdated in the middle of an
    epoch.

    The root is UNSEALED_ROOT if storage alone prevents a contract creation at this address (`Entry.is_taken`), and
    otherwise the empty root.
    """
    is_reference: bool
    words: tuple[tuple[Slot, bytes], ...]

    def entry(self) -> Entry:
        """Return a new working copy with this account, and with these words already loaded."""
        entry = Entry(self.recipient, self.account, home_key(self.recipient))
        for slot, word in self.words:
            entry.storage[slot] = entry.loaded[slot] = int.from_bytes(word, "big")
        return entry


def has_changed(copy: EntryCopy, entry: Entry, slot: Slot) -> bool:
    """Return whether `entry`, the working copy of the borrowed `copy`, differs from what was lent in `slot`. If
    `slot` is b"", compare the account's fields instead."""
    if slot:
        return entry.storage.get(slot) != entry.loaded.get(slot)
    return (entry.to_account() if entry.exists else None) != _visible_account(copy.account)


def returned_copy(copy: EntryCopy, entry: Entry, code_of: CodeOf) -> EntryCopy | None:
    """Return the changes in `entry`, the working copy of the borrowed `copy`, for the lending shard to apply; None if
    there are none.

    If a contract was created at the address, it lives in the borrowing shard, so the lender gets a forwarding
    pointer.
    """
    recipient = copy.recipient
    if entry.is_new_contract:
        reference = entry.to_account()._replace(
            nonce=Nonce(1), balance=Wei(0), storage_root=EMPTY_TRIE_ROOT
        )
        return EntryCopy(recipient, reference.encode(), code=code_of(entry))
    changed = [(slot, word) for slot, word in entry.storage.items() if word != entry.loaded[slot]]
    now = entry.to_account() if entry.exists else None
    if now == _visible_account(copy.account):
        account = copy.account
        if not changed:
            return None
    else:
        # Blocks contain the lent root, though nothing reads it.
        if now and (lent := account_of(copy)):
            now = now._replace(storage_root=lent.storage_root)
        account = now.encode() if now else b""
    has_new_code = entry.before is None or entry.before.code_hash != entry.code_hash
    slots = tuple([(slot, scalar_bytes(word)) for slot, word in sorted(changed)])
    return EntryCopy(recipient, account, False, slots, code_of(entry) if has_new_code else b"")


def facts_of(copy: EntryCopy) -> Facts:
    """Decode `copy` into what a transaction can observe of it. Raises InvalidInput."""
    return Facts(copy.recipient, _visible_account(copy.account), copy.is_reference, copy.slots)


@lru_cache(1_024)
def _visible_account(encoded: bytes) -> Account | None:
    """Decode an account, with its storage root reduced as `Facts.account` describes."""
    if not encoded:
        return None
    account = _decoded(encoded)
    if account.storage_root == EMPTY_TRIE_ROOT:
        return account
    nonce, balance, _, code_hash, shard_key, spread = account
    root = EMPTY_TRIE_ROOT if nonce or code_hash != EMPTY_HASH else UNSEALED_ROOT
    return Account(nonce, balance, root, code_hash, shard_key, spread)


def has_final_code(copy: EntryCopy) -> bool:
    """Return whether `copy` carries its account's code, and that code is immutable, unlike a delegation
    (EIP-7702).
    """
    account = account_of(copy) if copy.code and delegate_of(copy.code) is None else None
    return account is not None and account.code_hash == keccak(copy.code)


def is_plainly_at_home(copy: EntryCopy) -> bool:
    """Return whether `copy` has an account without code whose shard key is its home key, as most do. This compares
    only the last bytes, which saves decoding: no other well-formed account can end that way."""
    return copy.account.endswith(_NO_CODE_LONG_KEY + copy.recipient[-SHARD_KEY_BYTES:])


def account_of(copy: EntryCopy) -> Account | None:
    """Return the account in a copy. Raises InvalidInput."""
    return _decoded(copy.account) if copy.account else None


_decoded: Final = lru_cache(1_024)(Account.decode)
"""A cached `Account.decode`, because the transactions of a batch mostly borrow the same contracts."""

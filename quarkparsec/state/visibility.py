"""Which accounts live in a shard, and what it stores and shows of the others.

An account lives in one place: a contract under the shard key that it got at its creation, a user at home. A shard may
also have entries of others, which are *foreign*:

- A *forwarding pointer* (`reference` in names) says where a contract lives, and what its code is. The home of a
  contract's address has one, so whoever looks for the contract finds it, and nobody can create another one there.
  Code never changes, so any shard with a forwarding pointer can run it. A shard that borrows a contract's code keeps
  one, too (`WorkingState.end_leg`).
- Of a user, only the nonce is left, so that no old transaction is accepted again.

After a split, both halves have all entries. Those whose keys belong to the other half are visible only in this
reduced form, until garbage collection stores that form. Its first phase is the *sweep* (`next_piece`), which rewrites
a bounded number of entries per block.

The shard's entry of an account decides, together with the account's home (`readers.shard`):

    entry in this shard                            the account
    with a key of this shard, at home              lives here
    a contract with a key of this shard            lives here
    a user with a key of this shard, not at home   has been named with all 24 bytes; only such transactions see it
    none, at home                                  doesn't exist
    a contract with another shard's key            lives there: the entry is a forwarding pointer
    without code, with another key, at home        the same, for a contract without code
    anything else                                  unknown here; its home knows
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Final, NamedTuple

from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.primitives.store import Reader, prefix_stop
from quarkparsec.state.account import Account, delegate_of
from quarkparsec.state.place import Place
from quarkparsec.state.stored import decode_account, read_code
from quarkparsec.state.tables import ACCOUNT, account_key
from quarkparsec.types import RECIPIENT_BYTES, Hash32, Recipient, ShardKey, Wei

CodeOf = Callable[[Hash32], bytes]
"""Returns the code with the given hash."""

SWEEP_ENTRIES_MAX: Final = 256
"""Foreign entries that all shards together rewrite in one epoch after a split. With a million accounts, this takes
about 40 ms of one core, so epochs stay close to their normal length."""

SWEEP_SCANNED_MAX: Final = 1_024
"""The most entries that all shards together read in one epoch to find foreign ones. Half are foreign, unless somebody
has chosen the keys."""

FIRST: Final = Recipient(bytes(RECIPIENT_BYTES))
"""Where a sweep starts."""


def seen_in(place: Place, account: Account, code_of: CodeOf) -> Account | None:
    """Return the stored `account` as the shard at `place` sees it: unchanged if the shard owns it, and otherwise
    without balance, storage and delegation. Return None if neither a nonce nor code is left then."""
    if place.owns(account.shard_key):
        return account
    reduced = _reduced(account, code_of)
    return reduced if reduced.nonce or reduced.has_code else None


def seen_under(key: ShardKey | None, account: Account, code_of: CodeOf) -> Account:
    """Return `account` as it appears to a caller that names it with `key`, which may be None.

    A contract is the same under every key. Of a user with another key, only the nonce is shown.
    """
    if key in (None, account.shard_key) or is_contract(account, code_of):
        return account
    return _reduced(account, code_of)


def is_contract(account: Account, code_of: CodeOf) -> bool:
    """Return whether an account has code of its own, and not only a delegation (EIP-7702)."""
    return account.has_code and delegate_of(code_of(account.code_hash)) is None


def _reduced(account: Account, code_of: CodeOf) -> Account:
    """Return the form of a foreign account: no balance, no storage, and no delegation."""
    code_hash = account.code_hash if is_contract(account, code_of) else EMPTY_HASH
    return account._replace(balance=Wei(0), storage_root=EMPTY_TRIE_ROOT, code_hash=code_hash)


class Rewrite(NamedTuple):
    """An account that belongs to another shard since a split, as it is `stored`, and in the reduced form that is
    `seen`."""

    stored: Account
    seen: Account | None


class Piece(NamedTuple):
    """The accounts that one block garbage-collects after a split, by rewriting them in their reduced form."""

    cursor: bytes
    """Where the next piece starts; b"" after the last one."""
    rewrites: Mapping[Recipient, Rewrite]


def empty_piece(cursor: bytes) -> Piece:
    """Return an empty piece, which leaves the cursor where it is."""
    return Piece(cursor, {})


def next_piece(reader: Reader, place: Place, cursor: bytes) -> Piece:
    """Return the foreign entries, from `cursor` on, that the next block rewrites in their reduced form.

    The sweep follows the flat table, in the order of recipients. The trie's order would touch fewer nodes, but its
    paths are hashes, and the recipients behind them aren't stored.

    The piece depends only on the committed state and the cursor, so a replay sweeps the same entries. If the block
    itself changes one of them, the block's version is stored.
    """
    if not cursor:
        return empty_piece(cursor)
    rewrites: dict[Recipient, Rewrite] = {}
    scanned_max, rewrites_max = map(place.share_of, (SWEEP_SCANNED_MAX, SWEEP_ENTRIES_MAX))
    rows = reader.scan(account_key(Recipient(cursor)), prefix_stop(ACCOUNT))
    for scanned, (key, encoded) in enumerate(rows):
        recipient = Recipient(key[len(ACCOUNT) :])
        if scanned == scanned_max or len(rewrites) == rewrites_max:
            return Piece(recipient, rewrites)
        stored = decode_account(encoded)
        seen = seen_in(place, stored, partial(read_code, reader))
        if seen != stored:
            rewrites[recipient] = Rewrite(stored, seen)
    return Piece(b"", rewrites)

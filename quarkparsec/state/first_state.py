"""The state after the chain's first block, if the genesis file doesn't give it (`Genesis.first_block`).

Every replay begins with that state, but history is pruned. So each shard keeps a copy of its flat tables and codes as
they were then. Like a block's body, the copy is believed only if it gives the state root of that block's header.
"""

from __future__ import annotations

from collections.abc import Iterator

from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Corrupt
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.stored import decode_account, decode_word
from quarkparsec.state.tables import ACCOUNT, CODE, FIRST_STATE, STORAGE, code_key
from quarkparsec.store import Reader, Store, prefix_stop, write_in_pieces
from quarkparsec.types import RECIPIENT_BYTES, Recipient, Slot


def save_first_state(store: Store) -> None:
    """Keep the present state as the first one."""
    for table in (ACCOUNT, CODE, STORAGE):
        rows = store.snapshot().scan(table, prefix_stop(table))
        write_in_pieces(store, ((FIRST_STATE + key, value) for key, value in rows))


def first_accounts(reader: Reader) -> dict[Recipient, GenesisEntry]:
    """The accounts of the first state. Raises Corrupt."""
    codes = dict(first_codes(reader))
    found = {}
    for recipient, encoded in _rows(reader, ACCOUNT):
        account = decode_account(encoded)
        code = codes.get(code_key(account.code_hash), b"")
        entry = GenesisEntry(account.shard_key, account.nonce, account.balance, code, {})
        found[Recipient(recipient)] = entry
    for key, word in _rows(reader, STORAGE):
        owner = found.get(Recipient(key[:RECIPIENT_BYTES]))
        if owner is None:
            raise Corrupt("the first state has storage without an account")
        owner.storage[Slot(key[RECIPIENT_BYTES:])] = decode_word(word)
    return found


def first_codes(reader: Reader) -> Iterator[tuple[bytes, bytes]]:
    """The rows of all codes of the first state, also those that no account has: a shard needn't borrow them."""
    return ((code_key(keccak(code)), code) for _, code in _rows(reader, CODE))


def _rows(reader: Reader, table: bytes) -> Iterator[tuple[bytes, bytes]]:
    prefix = FIRST_STATE + table
    return ((key[len(prefix) :], value) for key, value in reader.scan(prefix, prefix_stop(prefix)))

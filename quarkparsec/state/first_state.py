"""The state after the chain's first block, if the genesis file doesn't give it (`Genesis.first_block`).

Every replay begins with that state, but history is pruned. So each shard keeps a copy of its flat tables and codes as
they were then. Like a block's body, the copy is believed only if it gives the state root of that block's header.

Once blocks are pruned, replays begin with the oldest state that the history still shows.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import groupby
from typing import Final

from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.errors import Corrupt
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.history import table_as_of
from quarkparsec.state.stored import StateHead, decode_account, decode_word
from quarkparsec.state.tables import (
    ACCOUNT,
    ACCOUNT_NODE,
    CODE,
    FIRST_STATE,
    GARBAGE_STORAGE,
    GENESIS_KEY,
    HEAD_KEY,
    OLDEST_KEY,
    PLACE_KEY,
    STORAGE,
    STORAGE_NODE,
    SWEEP_KEY,
    code_key,
    encode_epoch,
)
from quarkparsec.store import Reader, Store, prefix_stop, write_in_pieces
from quarkparsec.trie.building import rebuild
from quarkparsec.types import RECIPIENT_BYTES, Epoch, Hash32, Recipient, Slot
from quarkparsec.versions import FORMAT_ROW

_SLOT_START: Final = len(STORAGE) + RECIPIENT_BYTES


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


def copy_state(source: Reader, epoch: Epoch, last_block: Epoch, store: Store) -> Hash32:
    """Fill an empty store with the state after an epoch that `source` still shows, and return its root.

    `last_block` is the shard's last one up to that epoch. Raises Corrupt.
    """
    garbage = {
        key[len(GARBAGE_STORAGE) :]
        for key, _ in source.scan(GARBAGE_STORAGE, prefix_stop(GARBAGE_STORAGE))
    }
    codes = source.scan(CODE, prefix_stop(CODE))
    write_in_pieces(store, ((code_key(keccak(code)), code) for _, code in codes))
    write_in_pieces(store, table_as_of(source, ACCOUNT, epoch))
    owners = groupby(
        table_as_of(source, STORAGE, epoch), key=lambda row: row[0][len(STORAGE) : _SLOT_START]
    )
    roots = {}
    for owner, group in owners:
        if owner not in garbage:
            words = list(group)
            write_in_pieces(store, words)
            leaves = ((keccak(key[_SLOT_START:]), rlp.encode_bytes(word)) for key, word in words)
            roots[ACCOUNT + owner] = _write_trie(store, STORAGE_NODE + owner, leaves)
    accounts = list(store.scan(ACCOUNT, prefix_stop(ACCOUNT)))
    for key, encoded in accounts:
        if decode_account(encoded).storage_root != roots.get(key, EMPTY_TRIE_ROOT):
            raise Corrupt(
                f"the storage of {key[len(ACCOUNT) :].hex()} after block {epoch} isn't whole"
            )
    root = _write_trie(
        store, ACCOUNT_NODE, ((keccak(key[len(ACCOUNT) :]), value) for key, value in accounts)
    )
    marks = {key: source.get(key) for key in (FORMAT_ROW, GENESIS_KEY, PLACE_KEY)}
    head = {HEAD_KEY: StateHead(last_block, root).encode(), OLDEST_KEY: encode_epoch(epoch)}
    store.write({**marks, **head, SWEEP_KEY: b""}, sync=False)
    return root


def _write_trie(store: Store, prefix: bytes, leaves: Iterable[tuple[bytes, bytes]]) -> Hash32:
    nodes: dict[bytes, bytes] = {}
    root = rebuild(leaves, nodes.__setitem__)
    write_in_pieces(store, ((prefix + path, encoded) for path, encoded in nodes.items()))
    return root


def _rows(reader: Reader, table: bytes) -> Iterator[tuple[bytes, bytes]]:
    prefix = FIRST_STATE + table
    return ((key[len(prefix) :], value) for key, value in reader.scan(prefix, prefix_stop(prefix)))

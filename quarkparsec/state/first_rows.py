"""The rows of a state that has only the accounts of a genesis file.

Each trie is built in the order of its keys, and each row is passed on as soon as it is known. So a state of any size
only takes the memory of its accounts, and of one list of keys.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Final

from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT, keccak
from quarkparsec.interfaces.progress import Track, track_if_many
from quarkparsec.state.account import Account
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.tables import (
    ACCOUNT_NODE,
    account_key,
    code_key,
    storage_key,
    storage_node_prefix,
)
from quarkparsec.trie.building import KEY_BYTES, build_in_order
from quarkparsec.types import Hash32, Nonce, Recipient, Slot, Wei

Put = Callable[[bytes, bytes], None]
"""Takes the key and the value of a row."""

LONG_STORAGE_SLOTS: Final = 50_000
"""A storage with so many slots takes a second, and shows its own progress."""


def put_first_rows(
    accounts: Mapping[Recipient, GenesisEntry], put: Put, stage: str, track: Track
) -> Hash32:
    """Pass on every row, and return the state's root."""
    keys = sorted(keccak(name) + name for name, entry in accounts.items() if not _is_blank(entry))

    def values() -> Iterator[bytes]:
        for key in track_if_many(track, stage, keys):
            recipient = Recipient(key[KEY_BYTES:])
            shard_key, nonce, balance, code, storage, spread = accounts[recipient]
            root, code_hash = EMPTY_TRIE_ROOT, keccak(code) if code else EMPTY_HASH
            if storage:
                root = _put_storage(recipient, storage, put, stage, track)
            if code:
                put(code_key(code_hash), code)
            account = Account(Nonce(nonce), Wei(balance), root, code_hash, shard_key, spread)
            put(account_key(recipient), encoded := account.encode())
            yield encoded

    return build_in_order(keys, values(), lambda path, node: put(ACCOUNT_NODE + path, node))


def _put_storage(
    recipient: Recipient, words: Mapping[Slot, int], put: Put, stage: str, track: Track
) -> Hash32:
    keys = sorted(keccak(slot) + slot for slot, word in words.items() if word)
    prefix, is_long = storage_node_prefix(recipient), len(keys) >= LONG_STORAGE_SLOTS

    def values() -> Iterator[bytes]:
        for key in track(f"{stage}: storage of 0x{recipient.hex()}", keys) if is_long else keys:
            slot = Slot(key[KEY_BYTES:])
            put(storage_key(recipient, slot), word := rlp.scalar_bytes(words[slot]))
            yield rlp.encode_bytes(word)

    return build_in_order(keys, values(), lambda path, node: put(prefix + path, node))


def _is_blank(entry: GenesisEntry) -> bool:
    return not (entry.balance or entry.nonce or entry.code or any(entry.storage.values()))

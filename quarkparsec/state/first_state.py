"""The state after the chain's first block, if the genesis file doesn't give it (`Genesis.first_block`).

Every replay begins with that state, but history is pruned. So each shard keeps a copy of its flat tables and codes as
they were then. Like a block's body, the copy is trusted only if it gives the state root of that block's header.

Once blocks are pruned, replays begin with the oldest state that the history still shows.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import groupby
from typing import Final

from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT, keccak
from quarkparsec.errors import Corrupt
from quarkparsec.primitives.progress import Track, track_if_many
from quarkparsec.primitives.store import Reader, Store, prefix_stop, write_in_pieces
from quarkparsec.state.account import Account, is_portable
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.history import table_as_of, value_as_of
from quarkparsec.state.place import Place
from quarkparsec.state.stored import StateHead, decode_account, decode_word, read_place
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
    account_key,
    code_key,
    encode_epoch,
    storage_key,
    storage_node_prefix,
)
from quarkparsec.trie.building import KEY_BYTES, build_in_order, rebuild
from quarkparsec.types import RECIPIENT_BYTES, Epoch, Hash32, Nonce, Recipient, Slot, Wei
from quarkparsec.versions import FORMAT_ROW

SLOT_START: Final = len(STORAGE) + RECIPIENT_BYTES
"""Where the slot begins in the key of a storage row."""

Put = Callable[[bytes, bytes], None]
"""Receives the key and the value of a row to write."""

LONG_STORAGE_SLOTS: Final = 50_000
"""From this many slots on, building a storage trie takes about a second, so its progress is reported."""


def save_first_state(store: Store) -> None:
    """Save a copy of the current accounts, codes and storage in `store` as the first state, from which replays
    start."""
    for table in (ACCOUNT, CODE, STORAGE):
        rows = store.snapshot().scan(table, prefix_stop(table))
        write_in_pieces(store, ((FIRST_STATE + key, value) for key, value in rows))


def first_accounts(reader: Reader) -> dict[Recipient, GenesisEntry]:
    """Return the accounts of the first state. Raises Corrupt."""
    codes = dict(first_codes(reader))
    found = {}
    for recipient, encoded in _rows(reader, ACCOUNT):
        account = decode_account(encoded)
        code = codes.get(code_key(account.code_hash), b"")
        entry = GenesisEntry(account.shard_key, account.nonce, account.balance, code, {})
        found[Recipient(recipient)] = entry
    for key, word in _rows(reader, STORAGE):
        account_entry = found.get(Recipient(key[:RECIPIENT_BYTES]))
        if account_entry is None:
            raise Corrupt("the first state has storage without an account")
        account_entry.storage[Slot(key[RECIPIENT_BYTES:])] = decode_word(word)
    return found


def first_codes(reader: Reader) -> Iterator[tuple[bytes, bytes]]:
    """Yield the key and value of each code in the first state. That includes codes that no account here has, so that
    the shard needn't borrow them."""
    return ((code_key(keccak(code)), code) for _, code in _rows(reader, CODE))


def copy_tables(source: Reader, split_off: Sequence[Reader], epoch: Epoch, store: Store) -> None:
    """Copy the accounts, storage and codes of the shard `source`, as they were after `epoch`, into the empty `store`.
    Raises Corrupt.

    `split_off` are the databases of the shards that were split off from `source` since. Each has the history of the
    storage that it owns.
    """
    codes = source.scan(CODE, prefix_stop(CODE))
    write_in_pieces(store, ((code_key(keccak(code)), code) for _, code in codes))
    write_in_pieces(store, table_as_of(source, ACCOUNT, epoch))
    for part in (source, *split_off):
        is_garbage = foreign_words(part, epoch) if split_off else garbage_in(part)
        write_in_pieces(
            store, (row for row in table_as_of(part, STORAGE, epoch) if not is_garbage(row[0]))
        )
    store.write({key: source.get(key) for key in (FORMAT_ROW, GENESIS_KEY)}, sync=False)


def settle_state(
    store: Store, epoch: Epoch, last_block: Epoch, place: Place, sweep: bytes
) -> Hash32:
    """Complete the state after `epoch` in `store`, which has only accounts, storage and codes: build and verify its
    tries, write its head and `place`, and return the state root. Raises Corrupt.

    `last_block` is the shard's last block up to `epoch`. `sweep` is the cursor of the garbage collection after a
    split; b"" if that is finished.
    """
    if sweep:
        _discard_foreign_storage(store, place)
    words = store.snapshot().scan(STORAGE, prefix_stop(STORAGE))
    roots = {}
    for recipient, group in groupby(words, key=lambda row: row[0][len(STORAGE) : SLOT_START]):
        leaves = ((keccak(key[SLOT_START:]), rlp.encode_bytes(word)) for key, word in group)
        roots[ACCOUNT + recipient] = _write_trie(store, STORAGE_NODE + recipient, leaves)
    accounts, codes = list(store.scan(ACCOUNT, prefix_stop(ACCOUNT))), set()
    for key, encoded in accounts:
        account, name = decode_account(encoded), key[len(ACCOUNT) :].hex()
        matches_root = account.storage_root == roots.pop(key, EMPTY_TRIE_ROOT)
        if not matches_root and store.get(GARBAGE_STORAGE + key[len(ACCOUNT) :]) is None:
            raise Corrupt(
                f"the storage of {name} after block {epoch} doesn't match its storage root"
            )
        if account.has_code:
            codes.add(code_key(account.code_hash))
    if roots or not all(map(store.get, codes)):
        raise Corrupt(
            f"the state after block {epoch} has storage without an account, or missing code"
        )
    # Codes have no history, so `store` may have some that the shard borrowed later. That only matters for portable
    # code, because having it makes the shard store a forwarding pointer (`WorkingState.end_leg`).
    known = store.snapshot().scan(CODE, prefix_stop(CODE))
    write_in_pieces(
        store, ((key, None) for key, code in known if is_portable(code) and key not in codes)
    )
    root = _write_trie(
        store, ACCOUNT_NODE, ((keccak(key[len(ACCOUNT) :]), value) for key, value in accounts)
    )
    head = {HEAD_KEY: StateHead(last_block, root).encode(), OLDEST_KEY: encode_epoch(epoch)}
    store.write({**head, PLACE_KEY: place.encode(), SWEEP_KEY: sweep}, sync=False)
    return root


def _discard_foreign_storage(store: Store, place: Place) -> None:
    """Mark as garbage the storage of the accounts that belong to another shard than `place` since a split, and that
    garbage collection hasn't reached. No block reads that storage, so the source of the copy may lack it."""
    rows = store.snapshot().scan(ACCOUNT, prefix_stop(ACCOUNT))
    accounts = ((key[len(ACCOUNT) :], decode_account(encoded)) for key, encoded in rows)
    listed = (
        (GARBAGE_STORAGE + recipient, b"")
        for recipient, account in accounts
        if account.storage_root != EMPTY_TRIE_ROOT and not place.owns(account.shard_key)
    )
    write_in_pieces(store, listed)


def garbage_in(reader: Reader) -> Callable[[bytes], bool]:
    """Return a predicate that is true for the keys of storage words that a split has left behind as garbage."""

    @lru_cache(maxsize=1)
    def is_listed(recipient: bytes) -> bool:
        return reader.get(GARBAGE_STORAGE + recipient) is not None

    return lambda key: key.startswith(STORAGE) and is_listed(key[len(STORAGE) : SLOT_START])


def foreign_words(reader: Reader, epoch: Epoch) -> Callable[[bytes], bool]:
    """Return a predicate that is true for the keys of storage words that `reader` can't supply as of `epoch`: their
    account belongs to another shard by now, or had no storage then."""
    place = read_place(reader)

    @lru_cache(maxsize=1)
    def is_own(recipient: bytes) -> bool:
        if (encoded := value_as_of(reader, ACCOUNT + recipient, epoch)) is None:
            return False
        account = decode_account(encoded)
        return account.storage_root != EMPTY_TRIE_ROOT and place.owns(account.shard_key)

    return lambda key: key.startswith(STORAGE) and not is_own(key[len(STORAGE) : SLOT_START])


def _write_trie(store: Store, prefix: bytes, leaves: Iterable[tuple[bytes, bytes]]) -> Hash32:
    nodes: dict[bytes, bytes] = {}
    root = rebuild(leaves, nodes.__setitem__)
    write_in_pieces(store, ((prefix + path, encoded) for path, encoded in nodes.items()))
    return root


def _rows(reader: Reader, table: bytes) -> Iterator[tuple[bytes, bytes]]:
    prefix = FIRST_STATE + table
    return ((key[len(prefix) :], value) for key, value in reader.scan(prefix, prefix_stop(prefix)))


def put_genesis_rows(
    accounts: Mapping[Recipient, GenesisEntry], put: Put, stage: str, track: Track
) -> Hash32:
    """Pass every row of a state that has only the genesis `accounts` to `put`, and return the state root.

    Each trie is built in the order of its keys, and each row is emitted as soon as it is known. So a state of any
    size only takes the memory of its accounts, and of one list of keys.
    """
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

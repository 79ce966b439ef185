"""Turns the changes of an epoch into a new state root and the rows to write.

The storage tries come first, because accounts contain their roots. Then the account trie is updated in one pass. The
old value of every flat key that changes is recorded for the history.

A deleted entry loses all its storage. If it is created again in the same epoch, its storage starts empty. An account
that only has storage (`chain.rows`) disappears with its last word. Only its new storage root shows that.

After a split, the stored form of a foreign entry may have more than the visible one (`visibility`). The surplus is
marked as garbage and deleted later, since there may be a lot of it. The history records the swept account, which
proofs of earlier states need, but not its storage: the shard that owns it has that (`calls/past_shard.py`).
"""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.interfaces.store import Reader, WriteBatch, prefix_stop
from quarkparsec.state.account import Account
from quarkparsec.state.entry import EntryChange
from quarkparsec.state.saved_tries import OldNodes
from quarkparsec.state.sweeping import Rewrite
from quarkparsec.state.tables import (
    ACCOUNT_NODE,
    GARBAGE_STORAGE,
    account_key,
    storage_key,
    storage_node_prefix,
    storage_prefix,
)
from quarkparsec.trie.nodes import NodeCache, Read
from quarkparsec.trie.trie import Trie
from quarkparsec.trie.update import Replaced
from quarkparsec.types import Hash32, Recipient, Slot


class Sealing:
    """Collects the rows of one epoch."""

    def __init__(self, reader: Reader, nodes: NodeCache) -> None:
        self.batch: Final[WriteBatch] = {}
        self.before: Final[dict[bytes, bytes | None]] = {}
        """The old value of every flat key in the write batch."""
        self.old_nodes: Final[OldNodes] = {}
        self._reader: Final = reader
        self._nodes: Final = nodes

    def run(
        self,
        root: Hash32,
        changes: Mapping[Recipient, EntryChange],
        rewrites: Mapping[Recipient, Rewrite] = MappingProxyType({}),
    ) -> tuple[Hash32, dict[Recipient, Account | None]]:
        """Apply `changes`. Returns the new root, and the changed accounts with their new storage roots.

        `rewrites` are the entries whose stored form differs from the visible one, whether they change or not.
        """
        accounts: dict[Recipient, Account | None] = {}
        leaves: dict[bytes, bytes | None] = {}
        for recipient, change in changes.items():
            rewrite = rewrites.get(recipient)
            if rewrite is not None:
                self._discard(recipient, rewrite.stored, change.storage)
            before = change.before if rewrite is None else rewrite.stored
            account = self._seal_entry(recipient, change)
            if account is not None and account.is_blank:
                account = None
            encoded = _encoded(account)
            self._put(account_key(recipient), encoded, _encoded(before))
            accounts[recipient], leaves[keccak(recipient)] = account, encoded
        for recipient in rewrites.keys() - changes.keys():
            stored, seen = rewrites[recipient]
            self._discard(recipient, stored, {})
            self._put(account_key(recipient), _encoded(seen), stored.encode())
            leaves[keccak(recipient)] = _encoded(seen)
        return self._update(ACCOUNT_NODE, root, leaves), accounts

    def _discard(self, recipient: Recipient, stored: Account, storage: Mapping[Slot, int]) -> None:
        """Mark as garbage the storage that only the stored entry has. If there is new storage, delete the old one."""
        if stored.storage_root != EMPTY_TRIE_ROOT:
            if storage:
                self._drop_storage(recipient)
            else:
                self.batch[GARBAGE_STORAGE + recipient] = b""

    def _seal_entry(self, recipient: Recipient, change: EntryChange) -> Account | None:
        account = change.account
        if change.drops_storage or (change.storage and self._is_littered(recipient, change)):
            self._drop_storage(recipient)
        if account is None or not change.storage:
            return account
        leaves: dict[bytes, bytes | None] = {}
        for slot, word in change.storage.items():
            self._put_word(storage_key(recipient, slot), word, change.loaded[slot])
            leaves[keccak(slot)] = rlp.encode_scalar(word) if word else None
        root = self._update(storage_node_prefix(recipient), account.storage_root, leaves)
        return account._replace(storage_root=root)

    def _is_littered(self, recipient: Recipient, change: EntryChange) -> bool:
        """Whether storage from before a split is still waiting to be deleted here."""
        had_storage = change.before is not None and change.before.storage_root != EMPTY_TRIE_ROOT
        return not had_storage and self._reader.get(GARBAGE_STORAGE + recipient) is not None

    def _drop_storage(self, recipient: Recipient) -> None:
        slots, nodes = storage_prefix(recipient), storage_node_prefix(recipient)
        for key, word in self._reader.scan(slots, prefix_stop(slots)):
            self._put(key, None, word)
        for key, _ in self._reader.scan(nodes, prefix_stop(nodes)):
            self.batch[key] = None
        if self._reader.get(GARBAGE_STORAGE + recipient) is not None:
            self.batch[GARBAGE_STORAGE + recipient] = None

    def _update(self, prefix: bytes, root: Hash32, leaves: Mapping[bytes, bytes | None]) -> Hash32:
        replaced: dict[bytes, Replaced] = {}
        trie = Trie(node_reader(self._reader, prefix), root, self._nodes)
        root, nodes = trie.update(leaves, replaced)
        keys = [prefix + path for path in nodes]
        self.batch.update(zip(keys, nodes.values(), strict=True))
        self.old_nodes.update(zip(keys, map(replaced.get, nodes), strict=True))
        return root

    def _put_word(self, key: bytes, word: int, before: int) -> None:
        self._put(key, rlp.scalar_bytes(word) or None, rlp.scalar_bytes(before) or None)

    def _put(self, key: bytes, value: bytes | None, before: bytes | None) -> None:
        self.batch[key] = value
        # The first value counts: a slot may be dropped and then written again.
        self.before.setdefault(key, before)


def _encoded(account: Account | None) -> bytes | None:
    return None if account is None else account.encode()


def node_reader(reader: Reader, prefix: bytes) -> Read:
    """Reads the nodes of one trie by path."""
    return lambda path: reader.get(prefix + path)

"""Rewinds a shard's state to the end of an earlier epoch, by applying reverse diffs.

Development chains and `quarkparsec rewind` write the result. Proofs of earlier states use its trie nodes in memory.

Nothing was copied for it: the history has the old value of every row that has changed since. These values are written
again, and the tries are updated with them in one pass. They must then have the roots of that epoch, so a row that is
missing or wrong is always noticed.

The history lacks the storage that the sweep after a split deletes. So beyond a block that has swept anything, it
serves only proofs of the shard's own accounts.

Codes are left to `shard.blocks.rewinding`. They are stored under their hashes, so no state sees a wrong one.
"""

from collections import defaultdict
from collections.abc import Mapping

from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.errors import Corrupt, PrunedHistory
from quarkparsec.primitives.store import Reader, WriteBatch
from quarkparsec.state.history import changed_lists, value_as_of
from quarkparsec.state.saved_tries import epochs_with_saved_nodes, saved_trie_deletions
from quarkparsec.state.stored import StateHead, decode_account, decode_flat_keys, read_oldest
from quarkparsec.state.tables import (
    ACCOUNT,
    ACCOUNT_NODE,
    CHANGED,
    HEAD_KEY,
    STORAGE,
    account_key,
    decode_epoch,
    diff_keys,
    storage_node_prefix,
)
from quarkparsec.trie.nodes import NodeCache, Read
from quarkparsec.trie.trie import Trie
from quarkparsec.types import RECIPIENT_BYTES, Epoch, Hash32, Recipient

Values = Mapping[bytes, bytes | None]
"""Flat keys with their values; None if there is no row."""


class HistoryMismatch(Corrupt):
    """The history leads to another root than that of the earlier epoch."""


def rewind_state(reader: Reader, nodes: NodeCache, now: Hash32, then: StateHead) -> WriteBatch:
    """Return the write batch that rewinds the state to `then`. `now` is the current state root.

    Raises PrunedHistory, or Corrupt if the result would have another state root.
    """
    batch, values = _forget_changes(reader, then.epoch)
    for recipient, leaves in _storage_leaves(values).items():
        present = reader.get(account_key(recipient))
        batch |= _rewind_storage(reader, nodes, recipient, present, leaves, values)
    for later in epochs_with_saved_nodes(reader, then.epoch + 1):
        batch |= saved_trie_deletions(later)
    batch |= _rewind_accounts(reader, nodes, now, then, values)
    return batch | values | {HEAD_KEY: then.encode()}


def earlier_nodes(
    reader: Reader,
    nodes: NodeCache,
    start: StateHead,
    then: StateHead,
    recipient: Recipient | None,
) -> WriteBatch:
    """Return the trie nodes in which the earlier state `then` differs from the state `start`: those of the account
    trie, and of `recipient`'s storage trie unless that is None."""
    _, values = _forget_changes(reader, then.epoch, start.epoch)
    found = _rewind_accounts(reader, nodes, start.root, then, values)
    if recipient is None:
        return found
    later = value_as_of(reader, account_key(recipient), start.epoch)
    leaves = _storage_leaves(values).get(recipient, {})
    return found | _rewind_storage(reader, nodes, recipient, later, leaves, values)


def _rewind_accounts(
    reader: Reader, nodes: NodeCache, now: Hash32, then: StateHead, values: Values
) -> WriteBatch:
    """Return the nodes that rewind the account trie from the root `now`, by restoring the old `values`. Raises
    HistoryMismatch unless that gives the root of `then`."""
    accounts: dict[bytes, bytes | None] = {
        keccak(key[len(ACCOUNT) :]): value
        for key, value in values.items()
        if key.startswith(ACCOUNT)
    }
    root, changed = Trie(_node_reader(reader, ACCOUNT_NODE), now, nodes).update(accounts)
    if root != then.root:
        raise HistoryMismatch(
            f"the state history doesn't reproduce the state root of block {then.epoch}"
        )
    return {ACCOUNT_NODE + path: node for path, node in changed.items()}


def _forget_changes(
    reader: Reader, epoch: Epoch, last: Epoch | None = None
) -> tuple[WriteBatch, dict[bytes, bytes | None]]:
    """Collect the history after `epoch`, up to `last` or else the head. Return the deletions of its rows, and the
    value that each changed key had after `epoch`. Nothing is written. Raises PrunedHistory."""
    if epoch < read_oldest(reader):
        raise PrunedHistory(f"the state of block {epoch} is no longer kept")
    batch: WriteBatch = {}
    values: dict[bytes, bytes | None] = {}
    for row, encoded in changed_lists(reader, epoch, last):
        keys = decode_flat_keys(encoded)
        batch[row] = None
        for key, diff in zip(
            keys, diff_keys(keys, decode_epoch(row.removeprefix(CHANGED))), strict=True
        ):
            if key not in values:
                values[key] = reader.get(diff) or None
            batch[diff] = None
    return batch, values


def _storage_leaves(values: Values) -> Mapping[Recipient, dict[bytes, bytes | None]]:
    """Group the storage words in `values` by account, as trie leaves: hashed slot → encoded word, or None for a
    deletion."""
    start, stop = len(STORAGE), len(STORAGE) + RECIPIENT_BYTES
    found: dict[Recipient, dict[bytes, bytes | None]] = defaultdict(dict)
    for key, word in values.items():
        if key.startswith(STORAGE):
            leaf = None if word is None else rlp.encode_bytes(word)
            found[Recipient(key[start:stop])][keccak(key[stop:])] = leaf
    return found


def _rewind_storage(
    reader: Reader,
    nodes: NodeCache,
    recipient: Recipient,
    later: bytes | None,
    leaves: Mapping[bytes, bytes | None],
    values: Values,
) -> WriteBatch:
    """Return the nodes that rewind `recipient`'s storage trie, by applying the old `leaves` to the root in the
    encoded account `later`. Raises HistoryMismatch unless that gives the root of its old account in `values`."""
    key, prefix = account_key(recipient), storage_node_prefix(recipient)
    before, after = _storage_root(later), _storage_root(values.get(key, later))
    root, changed = Trie(_node_reader(reader, prefix), before, nodes).update(leaves)
    if root != after:
        raise HistoryMismatch(
            f"the state history doesn't reproduce the storage root of {recipient.hex()}"
        )
    return {prefix + path: node for path, node in changed.items()}


def _node_reader(reader: Reader, prefix: bytes) -> Read:
    """Return a function that reads, by path, the nodes of the trie under `prefix`."""
    return lambda path: reader.get(prefix + path)


def _storage_root(encoded: bytes | None) -> Hash32:
    return EMPTY_TRIE_ROOT if encoded is None else decode_account(encoded).storage_root

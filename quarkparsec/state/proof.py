"""An account and its storage, with Merkle proofs (EIP-1186).

The values are read from the tries, not from the flat tables, so they can't differ from what the proofs show.

The latest tries are stored, and some earlier ones (`saved_tries`). For any other state, the nodes that differ from
the next stored one are computed again in memory.
"""

from collections.abc import Iterable
from functools import partial
from itertools import takewhile
from typing import Final, NamedTuple

from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.errors import Corrupt, Damaged, PrunedHistory
from quarkparsec.primitives.store import Reader
from quarkparsec.state.account import Account
from quarkparsec.state.history import changes_bytes
from quarkparsec.state.rewinding import HistoryMismatch, earlier_nodes
from quarkparsec.state.saved_tries import SavedNodes, saved_roots
from quarkparsec.state.stored import StateHead, decode_account, read_head, read_place
from quarkparsec.state.tables import ACCOUNT_NODE, storage_node_prefix
from quarkparsec.trie.nodes import NodeCache
from quarkparsec.trie.trie import Trie
from quarkparsec.types import Hash32, Recipient, Slot

PROOF_CACHE_NODES_MAX: Final = 10_000
"""Trie nodes that one proof request caches: enough for all slots that it may ask for."""

PROOF_CHANGES_BYTES_MAX: Final = 2**17
"""The changed keys that a proof of an earlier state may undo: 6,000 accounts, or 2,400 slots. That takes up to half a
second. It is two periods of the tries that earlier releases have saved, because a replica may lack one."""


class Proof(NamedTuple):
    """An account and some of its slots, provable against the state root of a shard block."""

    account: Account | None
    nodes: list[bytes]
    slots: list[tuple[int, list[bytes]]]
    """The word and the proof of each requested slot."""


def prove(
    snapshot: Reader, recipient: Recipient, slots: Iterable[Slot], then: StateHead | None = None
) -> Proof:
    """Prove that an account exists, or that it doesn't, and what its slots hold; by default at the head.

    Raises Corrupt, PrunedHistory.
    """
    head, slots = read_head(snapshot), tuple(slots)
    if then is None or then.root == head.root:
        return _prove(snapshot, NodeCache(PROOF_CACHE_NODES_MAX), head, head, recipient, slots)
    refusal = f"proofs for block {then.epoch} are no longer available"
    for saved in takewhile(partial(_is_near, snapshot, then), saved_roots(snapshot, then.epoch)):
        nodes = SavedNodes(snapshot, PROOF_CACHE_NODES_MAX, saved.epoch)
        try:
            return _prove(snapshot, nodes, saved, then, recipient, slots)
        except Damaged:
            raise
        except Corrupt:  # this replica lacks a node of that trie
            continue
    if not _is_near(snapshot, then, head):
        raise PrunedHistory(
            f"{refusal}: too much has changed since then to rebuild its trie; ask for a later block"
        )
    try:
        return _prove(snapshot, NodeCache(PROOF_CACHE_NODES_MAX), head, then, recipient, slots)
    # Earlier releases didn't record garbage collection in the history.
    except HistoryMismatch as error:
        raise PrunedHistory(f"{refusal}: {error}") from error


def _is_near(snapshot: Reader, then: StateHead, start: StateHead) -> bool:
    """Return whether the changes between `then` and `start` are few enough to undo for a proof."""
    most = PROOF_CHANGES_BYTES_MAX
    return changes_bytes(snapshot, then.epoch, start.epoch, most) <= most


def _prove(
    snapshot: Reader,
    cache: NodeCache,
    start: StateHead,
    then: StateHead,
    recipient: Recipient,
    slots: tuple[Slot, ...],
) -> Proof:
    """Prove `recipient` and `slots` in the state `then`, from the stored tries of `start`: the same state or a
    later one.
    """
    # Without slots, the storage isn't needed. Garbage collection after a split may have deleted it here.
    holder = recipient if slots else None
    is_stored = start.root == then.root
    earlier = {} if is_stored else earlier_nodes(snapshot, cache, start, then, holder)

    def trie(prefix: bytes, root: Hash32) -> Trie:
        return Trie(
            lambda path: earlier.get(prefix + path) or snapshot.get(prefix + path), root, cache
        )

    accounts = trie(ACCOUNT_NODE, then.root)
    leaf = accounts.get(keccak(recipient))
    account = decode_account(leaf) if leaf else None
    storage_root = account.storage_root if account else EMPTY_TRIE_ROOT
    is_past = then.root != read_head(snapshot).root
    if is_past and slots and account and not read_place(snapshot).owns(account.shard_key):
        raise PrunedHistory(f"the storage of 0x{recipient.hex()} is in another shard now")
    storage = trie(storage_node_prefix(recipient), storage_root)
    proven = [(_word(storage, slot), storage.prove(keccak(slot))) for slot in slots]
    return Proof(account, accounts.prove(keccak(recipient)), proven)


def _word(storage: Trie, slot: Slot) -> int:
    leaf = storage.get(keccak(slot))
    return rlp.scalar(rlp.decode(leaf)) if leaf else 0

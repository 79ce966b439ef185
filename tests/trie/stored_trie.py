"""A trie stored in a dict, the reference trie with the same content, and keys that fork a lot."""

from collections.abc import Mapping
from typing import Any

import rlp
from hypothesis import strategies as st
from rlp.exceptions import RLPException
from trie import HexaryTrie
from trie.exceptions import BadTrieProof, ValidationError

from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.trie.nodes import NodeCache
from quarkparsec.trie.trie import Trie
from quarkparsec.trie.update import Writes
from quarkparsec.types import Hash32

Changes = dict[bytes, bytes | None]


class StoredTrie:
    """A trie whose nodes are stored in a dict by path."""

    def __init__(self, nodes_max: int = 1_000) -> None:
        self.nodes: dict[bytes, bytes] = {}
        self.root: Hash32 = EMPTY_TRIE_ROOT
        self.values: dict[bytes, bytes] = {}
        self._nodes_max = nodes_max
        self.reopen()

    @property
    def trie(self) -> Trie:
        return Trie(self.nodes.get, self.root, self.cache)

    def reopen(self) -> None:
        """Forget everything that isn't stored."""
        self.cache = NodeCache(self._nodes_max)

    def update(self, changes: Mapping[bytes, bytes | None]) -> None:
        """Update and write."""
        root, writes = self.trie.update(changes)
        self.root = root
        self._write(writes)
        for key, value in changes.items():
            self.values.pop(key, None)
            if value is not None:
                self.values[key] = value

    def _write(self, writes: Writes) -> None:
        for path, encoded in writes.items():
            self.nodes.pop(path, None)
            if encoded is not None:
                self.nodes[path] = encoded


def built_at_once(values: Mapping[bytes, bytes]) -> StoredTrie:
    """A trie with these values, written in a single update."""
    stored = StoredTrie()
    stored.update(values)
    return stored


def reference_trie(values: Mapping[bytes, bytes]) -> Any:
    """A `trie.HexaryTrie` with these values."""
    trie = HexaryTrie({})
    for key, value in values.items():
        trie[key] = value
    return trie


def proves(root: bytes, key: bytes, value: bytes | None, proof: list[bytes]) -> bool:
    """Whether the reference verifier accepts `proof` that `key` has `value`."""
    try:
        nodes = [rlp.decode(node) for node in proof]
        return bytes(HexaryTrie.get_from_proof(root, key, nodes)) == (value or b"")
    except BadTrieProof, ValidationError, RLPException, ValueError, TypeError, IndexError:
        return False


def key_sets() -> st.SearchStrategy[st.SearchStrategy[bytes]]:
    """Keys of one length: few and close together, so that they fork deep, or spread like hashes."""
    close = st.sampled_from([b"\x00", b"\x01", b"\x10", b"\x11"])
    return st.sampled_from(
        [
            st.tuples(close, close).map(b"".join),
            st.tuples(close, close, close).map(b"".join),
            st.tuples(close, st.binary(min_size=31, max_size=31)).map(b"".join),
            st.binary(min_size=1, max_size=1).map(lambda end: bytes(31) + end),
        ]
    )


VALUES = st.binary(min_size=1, max_size=3) | st.binary(min_size=28, max_size=70)
"""Short ones make inline nodes."""


def update_lists() -> st.SearchStrategy[list[Changes]]:
    """A sequence of updates that often change the same keys."""

    def of(keys: st.SearchStrategy[bytes]) -> st.SearchStrategy[list[Changes]]:
        changes = st.dictionaries(keys, st.none() | VALUES, max_size=12)
        return st.lists(changes, max_size=8)

    return key_sets().flatmap(of)


# Keys that share long beginnings, and values on both sides of an inline node's length.
KEYS = st.integers(0, 300).map(
    lambda number: keccak(bytes((number % 7,)))[:30] + number.to_bytes(2)
)
LEAVES = st.dictionaries(KEYS, st.binary(min_size=1, max_size=40), max_size=40)

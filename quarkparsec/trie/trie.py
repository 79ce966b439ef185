"""A trie whose nodes are stored by path.

Every node that isn't inline is stored under the path that leads to it, and overwritten in place. So a store holds
exactly the nodes of the current root, and needs no garbage collection. Older roots can't be read.

The caller passes in `read(path)`, which returns the encoded node at a path, and writes the changes that `update`
returns. A trie has no other state: an update whose changes are never written has no effect.
"""

from collections.abc import Iterator, Mapping
from typing import Final

from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.trie.nodes import (
    EMPTY,
    Leaf,
    Node,
    NodeCache,
    NodeSource,
    Read,
    Reference,
    encode,
    hash_reference,
    is_hash_reference,
    nibbles,
)
from quarkparsec.trie.update import Replaced, Update, Writes
from quarkparsec.types import Hash32


class Trie:
    """One trie at one root. No key is a prefix of another."""

    def __init__(self, read: Read, root: Hash32, cache: NodeCache) -> None:
        self.root: Final = root
        self._nodes: Final = NodeSource(read, cache)

    def get(self, key: bytes) -> bytes | None:
        """Return the value of a key, or None. Raises Corrupt."""
        path = nibbles(key)
        for depth, _, node in self._walk(path):
            if isinstance(node, Leaf) and path[depth:] == node.path:
                return node.value
        return None

    def prove(self, key: bytes) -> list[bytes]:
        """Return the encoded nodes from the root towards a key (EIP-1186, like geth's eth_getProof).

        They prove the key's value, or end at the node that shows that it has none. Inline nodes are part of their
        parents. An empty trie has an empty proof, because its root is proof enough. Raises Corrupt.
        """
        return [
            encode(node)
            for _, reference, node in self._walk(nibbles(key))
            if is_hash_reference(reference)
        ]

    def update(
        self, changes: Mapping[bytes, bytes | None], replaced: dict[bytes, Replaced] | None = None
    ) -> tuple[Hash32, Writes]:
        """Set each key to its value, or delete it if that is None. Returns the new root and the changes to write.

        No value may be empty. `replaced` gets the nodes that these changes overwrite or delete, by path. Raises
        Corrupt if the store doesn't hold the trie of this root.
        """
        if not changes:
            return self.root, {}
        items = sorted((nibbles(key), value) for key, value in changes.items())
        update = Update(self._nodes)
        result = update.run(self._top(), items)
        if replaced is not None:
            replaced |= update.replaced
        return result

    def _walk(self, path: bytes) -> Iterator[tuple[int, Reference, Node]]:
        """Yield the nodes towards a key, each with the number of nibbles above it and the reference to it."""
        child, depth = self._top(), 0
        while child != EMPTY:
            node = self._nodes.load(child, path[:depth])
            yield depth, child, node
            if isinstance(node, list):
                child, depth = node[path[depth]], depth + 1
            elif not isinstance(node, Leaf) and path.startswith(node.path, depth):
                child, depth = node.child, depth + len(node.path)
            else:
                return

    def _top(self) -> Reference:
        return EMPTY if self.root == EMPTY_TRIE_ROOT else hash_reference(self.root)

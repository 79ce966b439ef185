"""Estimates how many keys a trie has, from its k smallest ones (the estimator of k minimum values).

The keys must be hashes. Then they are evenly distributed, so the share of the key space that the first k take is
about their share of all keys. Deleting keys never raises the estimate, and adding keys never lowers it.
"""

from collections.abc import Iterator
from itertools import islice
from typing import Final

from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.trie.nodes import (
    EMPTY,
    Leaf,
    NodeCache,
    NodeSource,
    Read,
    Reference,
    hash_reference,
)
from quarkparsec.types import Hash32

SAMPLE_KEYS: Final = 512
"""The keys that are read, in about 700 nodes. The standard error is 1 / sqrt(SAMPLE_KEYS), or 4.4 %."""


def estimate_key_count(read: Read, root: Hash32) -> int:
    """Estimate the number of keys in the trie at `root`, whose nodes `read` returns by path. A count below
    SAMPLE_KEYS is exact. Raises Corrupt."""
    if root == EMPTY_TRIE_ROOT:
        return 0
    nodes = NodeSource(read, NodeCache(0))
    sample = [*islice(_key_paths(nodes, hash_reference(root), b""), SAMPLE_KEYS)]
    if len(sample) < SAMPLE_KEYS:
        return len(sample)
    last = int("".join(f"{nibble:x}" for nibble in sample[-1]), 16)
    return ((SAMPLE_KEYS - 1) << 4 * len(sample[-1])) // last


def _key_paths(nodes: NodeSource, reference: Reference, path: bytes) -> Iterator[bytes]:
    """Yield the paths of all keys below the node `reference`, which is at `path`, in ascending order."""
    node = nodes.load(reference, path)
    if isinstance(node, Leaf):
        yield path + node.path
    elif isinstance(node, list):
        for nibble, child in enumerate(node):
            if child != EMPTY:
                yield from _key_paths(nodes, child, path + bytes((nibble,)))
    else:
        yield from _key_paths(nodes, node.child, path + node.path)

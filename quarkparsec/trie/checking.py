"""Checks a stored trie against the pairs that it should hold, in one pass over each and in constant memory.

Stored nodes are sorted by path, so each comes after its parent, which has its hash. The leaves are compared with the
pairs by a multiset hash: the sum of Python's `hash`, whose key is secret and differs in each process. So nobody can
prepare a difference that goes unnoticed, and chance does that once in 2^64 times.
"""

import re
from collections.abc import Iterable
from typing import Final

from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.errors import InvalidInput
from quarkparsec.trie.nodes import (
    EMPTY,
    Leaf,
    Reference,
    decode,
    hash_reference,
    is_hash_reference,
    nibbles,
)
from quarkparsec.types import Hash32

_NIBBLES: Final = [bytes((nibble,)) for nibble in range(16)]

_LONG_LEAF: Final = re.compile(rb"\xf8(.)([\x82-\xa1])([\x20\x30-\x3f])", re.DOTALL)
"""The beginning of a leaf as accounts have it."""


def pair_hash(key: bytes, value: bytes) -> int:
    """Return what a pair adds to the sum."""
    return hash(nibbles(key) + value)


def sum_of_leaves(root: Hash32, nodes: Iterable[tuple[bytes, bytes]]) -> int | None:
    """Return the sum of `pair_hash` over a trie with keys of 32 bytes; None unless these are exactly its nodes, by
    path."""
    expected = {} if root == EMPTY_TRIE_ROOT else {b"": hash_reference(root)}
    total = 0
    try:
        for path, encoded in nodes:
            if expected.pop(path, None) != b"\xa0" + keccak(encoded):
                return None
            total += _long_leaf(path, encoded) or _visit(path, encoded, expected)
    except InvalidInput:
        return None
    return None if expected else total


def _long_leaf(path: bytes, encoded: bytes) -> int:
    """Return the hash of the most common node, without decoding it; 0 for any other."""
    if _LONG_LEAF.match(encoded) is None:
        return 0
    end = encoded[2] - 0x7D
    size = len(encoded) - end - 2
    if (
        encoded[1] != len(encoded) - 2
        or size < 56
        or encoded[end : end + 2] != bytes((0xB8, size))
    ):
        return 0
    return _leaf(
        path + nibbles(encoded[3:end])[1 if encoded[3] & 0x10 else 2 :], encoded[end + 2 :]
    )


def _visit(path: bytes, encoded: bytes, expected: dict[bytes, Reference]) -> int:
    """Note the children of a node as due. Returns the hashes of the leaves in the node itself."""
    node = decode(encoded)
    if isinstance(node, Leaf):
        return _leaf(path + node.path, node.value)
    total = 0
    for step, child in (
        zip(_NIBBLES, node, strict=False) if isinstance(node, list) else [(node.path, node.child)]
    ):
        if is_hash_reference(child):
            expected[path + step] = child
        elif child != EMPTY:
            total += _visit(path + step, child, expected)
    return total


def _leaf(path: bytes, value: bytes) -> int:
    if len(path) != 64:
        raise InvalidInput("trie: a key must have 32 bytes")
    return hash(path + value)

"""Memoization of subtrees, for the trie of a root block: most of its leaves are those of the block before."""

from collections.abc import Iterable
from functools import lru_cache
from typing import Final

from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.trie.building import Item, build, groups
from quarkparsec.trie.nodes import (
    BRANCH_WIDTH,
    EMPTY,
    INLINE_BYTES_MAX,
    Node,
    Reference,
    encode,
    hash_reference,
    nibbles,
)
from quarkparsec.types import Hash32

MEMOIZED_SUBTREES_MAX: Final = 1_024
"""Enough for all nodes of a root block's trie, and for what a few dozen blocks change."""


def memoized_root(leaves: Iterable[tuple[bytes, bytes]]) -> Hash32:
    """Return the root of a small trie that differs little from the last one. Only changed subtrees are hashed
    again."""
    items = tuple(sorted([(nibbles(key), value) for key, value in leaves]))
    return keccak(encode(_from_subtrees(items, 0))) if items else EMPTY_TRIE_ROOT


def _from_subtrees(items: tuple[Item, ...], depth: int) -> Node:
    if len(items) == 1 or items[0][0][depth] == items[-1][0][depth]:
        return build(items, depth, lambda node, _: _reference(node))
    children = [EMPTY] * BRANCH_WIDTH
    for nibble, group in groups(items, depth):
        children[nibble] = _subtree(tuple(group), depth + 1)
    return children


@lru_cache(maxsize=MEMOIZED_SUBTREES_MAX)
def _subtree(items: tuple[Item, ...], depth: int) -> Reference:
    return _reference(_from_subtrees(items, depth))


def _reference(node: Node) -> Reference:
    encoded = encode(node)
    return encoded if len(encoded) <= INLINE_BYTES_MAX else hash_reference(keccak(encoded))

"""Builds tries from their leaves, without any stored nodes.

`build` makes a subtree. All forks come from here. The items are sorted, so the nibbles that the first and the last
one share are shared by all of them.

`rebuild` makes a whole trie, and so defines what a root means. `Trie.update` gets the same root much faster; audits
compare the two.

`ordered_root` is the root of a list: the trie of rlp(index) → item by which a header commits to its transactions and
receipts (Yellow Paper, section 4.3: transactionsRoot, receiptsRoot). Its nodes aren't stored, because the block has
the list itself.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import lru_cache
from typing import Final, NamedTuple, TypeVar

from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.limits import BLOCK_CANDIDATES_MAX
from quarkparsec.trie.nodes import (
    BRANCH_WIDTH,
    EMPTY,
    INLINE_BYTES_MAX,
    Extension,
    Leaf,
    Node,
    Reference,
    encode,
    hash_reference,
    leaf_path,
    nibbles,
    pack,
    shared_length,
)
from quarkparsec.types import Hash32

LIST_SHAPES_MAX: Final = 512
"""Cached subtrees for the roots of transactions and receipts. The full ones in a block of 5,000 are 330."""

Item = tuple[bytes, bytes]
"""The nibbles of a whole key, and its value."""

T = TypeVar("T")

Settle = Callable[[Node, bytes], Reference]
"""(finished node, its path) → the reference to it. The caller decides here which nodes to store."""

Visit = Callable[[bytes, bytes], None]
"""(path, encoding) of a node that is stored separately: the root, and every node that isn't inline."""


def build(items: Sequence[Item], depth: int, settle: Settle) -> Node:
    """The node at `depth` above one or more sorted items that share their first nibbles.

    Its children are settled. The node itself isn't, because it may still merge with the one above.
    """
    first = items[0][0]
    if len(items) == 1:
        return Leaf(first[depth:], items[0][1])
    fork = depth + shared_length(first, items[-1][0], depth)
    children = [EMPTY] * BRANCH_WIDTH
    for nibble, group in groups(items, fork):
        path = group[0][0][: fork + 1]
        children[nibble] = settle(build(group, fork + 1, settle), path)
    if fork == depth:
        return children
    return Extension(first[depth:fork], settle(children, first[:fork]))


def groups(
    items: Sequence[tuple[bytes, T]], depth: int
) -> list[tuple[int, Sequence[tuple[bytes, T]]]]:
    """Split one or more sorted items into runs with the same nibble at `depth`."""
    nibble, count = items[0][0][depth], len(items)
    if items[-1][0][depth] == nibble:
        return [(nibble, items)]  # nearly always the case, except near the root
    runs, start = [], 0
    for stop in range(1, count):
        if (following := items[stop][0][depth]) != nibble:
            runs.append((nibble, items[start:stop]))
            nibble, start = following, stop
    runs.append((nibble, items[start:]))
    return runs


def rebuild(leaves: Iterable[tuple[bytes, bytes]], visit: Visit) -> Hash32:
    """The root over (key, value) pairs in any order. No value may be empty."""
    items = sorted((nibbles(key), value) for key, value in leaves)
    if not items:
        return EMPTY_TRIE_ROOT

    def settle(node: Node, path: bytes) -> Reference:
        encoded = encode(node)
        if len(encoded) <= INLINE_BYTES_MAX:
            return encoded
        visit(path, encoded)
        return hash_reference(keccak(encoded))

    top = encode(build(items, 0, settle))
    visit(b"", top)
    return keccak(top)


def ordered_root(items: Sequence[bytes]) -> Hash32:
    """The root over `items` in their order. No item may be empty."""
    return keccak(_fill(_shape(len(items)), items)) if items else EMPTY_TRIE_ROOT


class _Shape(NamedTuple):
    """A node in the trie of a list. The keys are the indexes, so only the length of the list decides its shape."""

    packed: bytes
    """The encoded path of a leaf or an extension; b"" for a branch."""
    below: int | Sequence[_Shape | None]
    """The index of a leaf's item, or the children."""


def _shape(count: int) -> _Shape:
    return _shape_of(tuple(sorted(map(_indexed_path, range(count)))), 0)


@lru_cache(BLOCK_CANDIDATES_MAX)
def _indexed_path(index: int) -> tuple[bytes, int]:
    return nibbles(rlp.encode_scalar(index)), index


def _shape_of(paths: Sequence[tuple[bytes, int]], depth: int) -> _Shape:
    if len(paths) > 1:
        return _subtree(paths, depth)
    path, index = paths[0]
    return _Shape(leaf_path(path[depth:]), index)


@lru_cache(LIST_SHAPES_MAX)
def _subtree(paths: Sequence[tuple[bytes, int]], depth: int) -> _Shape:
    """Lists of different lengths share all their full subtrees, so nearly all come from the cache."""
    first = paths[0][0]
    fork = depth + shared_length(first, paths[-1][0], depth)
    if fork > depth:
        packed = rlp.encode_bytes(pack(first[depth:fork], is_leaf=False))
        return _Shape(packed, [_shape_of(paths, fork)])
    children = {nibble: _shape_of(group, depth + 1) for nibble, group in groups(paths, depth)}
    return _Shape(b"", [children.get(nibble) for nibble in range(BRANCH_WIDTH)])


def _fill(shape: _Shape, items: Sequence[bytes]) -> bytes:
    """The encoding of a node, with these items in the leaves."""
    payload, below = shape
    if isinstance(below, int):
        return rlp.wrap_list(payload + rlp.encode_bytes(items[below]))
    for child in below:
        encoded = EMPTY if child is None else _fill(child, items)
        payload += encoded if len(encoded) <= INLINE_BYTES_MAX else hash_reference(keccak(encoded))
    return rlp.wrap_list(payload)

"""Builds tries from their leaves, without any stored nodes.

`build` makes a subtree. All forks come from here. The items are sorted, so the nibbles that the first and the last
one share are shared by all of them.

`rebuild` makes a whole trie, and so defines what a root means. `Trie.update` gets the same root much faster; audits
compare the two. `build_in_order` makes the same nodes, but holds only a few thousand leaves at a time.
"""

from bisect import bisect_right
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from typing import Final

from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.trie.lists import ordered_root as ordered_root  # a release had it here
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
    nibbles,
    shared_length,
)
from quarkparsec.types import Hash32

KEY_BYTES: Final = 32
"""The keys of a state's tries are hashes."""

LEAVES_AT_ONCE: Final = 4_096
"""The leaves of a subtree that `build_in_order` holds in memory."""

Item = tuple[bytes, bytes]
"""The nibbles of a whole key, and its value."""


Settle = Callable[[Node, bytes], Reference]
"""(finished node, its path) → the reference to it. The caller decides here which nodes to store."""

Visit = Callable[[bytes, bytes], None]
"""(path, encoding) of a node that is stored separately: the root, and every node that isn't inline."""


def build(items: Sequence[Item], depth: int, settle: Settle) -> Node:
    """Return the node at `depth` above one or more sorted items that share their first nibbles.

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


def groups[T](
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
    """Return the root over (key, value) pairs in any order. No value may be empty."""
    items = sorted((nibbles(key), value) for key, value in leaves)
    if not items:
        return EMPTY_TRIE_ROOT
    return _root_of(build(items, 0, partial(_settle, visit)), visit)


def build_in_order(keys: Sequence[bytes], values: Iterator[bytes], visit: Visit) -> Hash32:
    """Return the root over sorted keys, of which the first `KEY_BYTES` count. Their values are taken in the same
    order."""
    root = EMPTY_TRIE_ROOT
    if keys:
        top = _build_stretch(keys, range(len(keys)), values, 0, partial(_settle, visit))
        root = _root_of(top, visit)
    next(values, None)  # a generator gets to its end
    return root


def _build_stretch(
    keys: Sequence[bytes], stretch: range, values: Iterator[bytes], depth: int, settle: Settle
) -> Node:
    """Build the node at `depth` above the keys in `stretch`, holding at most LEAVES_AT_ONCE leaves at a time."""
    start, stop = stretch.start, stretch.stop
    if len(stretch) <= LEAVES_AT_ONCE:
        return build([(_path_of(key), next(values)) for key in keys[start:stop]], depth, settle)
    first, children = _path_of(keys[start]), [EMPTY] * BRANCH_WIDTH
    fork = depth + shared_length(first, _path_of(keys[stop - 1]), depth)
    while start < stop:
        path = _path_of(keys[start], fork + 1)
        end = bisect_right(keys, path, start, stop, key=partial(_path_of, length=fork + 1))
        child = _build_stretch(keys, range(start, end), values, fork + 1, settle)
        children[path[-1]], start = settle(child, path), end
    if fork == depth:
        return children
    return Extension(first[depth:fork], settle(children, first[:fork]))


def _path_of(key: bytes, length: int | None = None) -> bytes:
    return nibbles(key[:KEY_BYTES])[:length]


def _settle(visit: Visit, node: Node, path: bytes) -> Reference:
    encoded = encode(node)
    if len(encoded) <= INLINE_BYTES_MAX:
        return encoded
    visit(path, encoded)
    return hash_reference(keccak(encoded))


def _root_of(top: Node, visit: Visit) -> Hash32:
    encoded = encode(top)
    visit(b"", encoded)
    return keccak(encoded)

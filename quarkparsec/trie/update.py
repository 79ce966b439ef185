"""Applies many changes to a trie in one recursive pass. Each changed node is hashed once.

*Where a node is stored.* A node that isn't inline is stored under its path: the nibbles that lead to it from the
root. The root is always stored, under the empty path. A branch is where keys diverge, so it never moves. Leaves and
extensions move when a fork appears or disappears above them.

*What the pass does* at each kind of node, with the changes whose keys lead there:

    nothing     build a subtree of the keys that aren't deleted
    leaf        overwrite or delete it, or build a subtree of it and the new keys
    extension   if all keys follow it, continue at its end; otherwise insert a branch where they diverge
    branch      continue at each child with changes; if only one child is left, merge with it

The pass returns nodes, not references. A parent *settles* its children (encodes and hashes them, and refers to them)
only once it knows that it remains a branch; otherwise parent and child become one node. So no node is hashed in vain,
and no key ever has two paths.

*The short way.* Most changes delete nothing. Then every branch on their way remains one, and a leaf that gets a new
value stays where it is. These nodes are settled at once, and only a part of their encoding is replaced.

*Which paths are written.* Opening a stored node in order to change it marks its path as deleted. Settling a node
replaces that mark with the new encoding. Any mark that is left belongs to a node that has moved, disappeared or
become inline.
"""

from collections.abc import Mapping, Sequence
from typing import Final, TypeGuard

from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.trie.building import Item, build, groups
from quarkparsec.trie.nodes import (
    BRANCH_WIDTH,
    EMPTY,
    INLINE_BYTES_MAX,
    Branch,
    Extension,
    Leaf,
    Node,
    NodeSource,
    Reference,
    around_child,
    children_of,
    decode_stored,
    encode,
    hash_reference,
    is_hash_reference,
    leaf_path,
    shared_length,
)
from quarkparsec.types import Hash32

Change = tuple[bytes, bytes | None]
"""The nibbles of a whole key, and its new value or None."""

Child = Reference | Node
"""A child, settled or not."""

Writes = dict[bytes, bytes | None]
"""path → the encoding to write there, or None to delete what is there."""

Replaced = tuple[Reference, bytes]
"""A stored node that an update overwrites or deletes: the reference to it, and its encoding."""


class Update:
    """One pass over one trie. `depth` is always the number of nibbles that lead to the current node."""

    def __init__(self, nodes: NodeSource) -> None:
        self._nodes: Final = nodes
        self._writes: Final[Writes] = {}
        self.replaced: Final[dict[bytes, Replaced]] = {}
        """By path, the stored nodes that the pass has opened."""

    def run(self, top: Reference, items: Sequence[Change]) -> tuple[Hash32, Writes]:
        """Apply sorted changes. Returns the new root and the changes to write."""
        node = self._change(top, items, 0)
        return self._settle_root(node), self._writes

    # --- a node, by kind

    def _change(self, child: Child, items: Sequence[Change], depth: int) -> Node | None:
        """Return the node that replaces `child`, or None if nothing is left of it."""
        if child == EMPTY:
            return self._build(items, depth)
        path = items[0][0][:depth]
        node = decode_stored(self._open(child, path), path) if isinstance(child, bytes) else child
        if isinstance(node, list):
            return self._change_branch(node, items, depth)
        if isinstance(node, Leaf):
            return self._change_leaf(node, items, depth)
        return self._change_extension(node, items, depth)

    def _build(self, items: Sequence[Change], depth: int) -> Node | None:
        live = [(key, value) for key, value in items if value is not None]
        return build(live, depth, self._settle) if live else None

    def _change_leaf(self, leaf: Leaf, items: Sequence[Change], depth: int) -> Node | None:
        key, value = items[0]
        if len(items) == 1 and key[depth:] == leaf.path:
            return None if value is None else Leaf(leaf.path, value)
        merged: dict[bytes, bytes | None] = {key[:depth] + leaf.path: leaf.value}
        merged.update(items)
        return self._build(sorted(merged.items()), depth)

    def _change_extension(
        self, extension: Extension, items: Sequence[Change], depth: int
    ) -> Node | None:
        path, end = extension.path, depth + len(extension.path)
        first, last = items[0][0], items[-1][0]
        if first[depth:end] == path == last[depth:end]:
            return self._prepend(path, self._change(extension.child, items, end), first[:depth])
        common = min(shared_length(path, first[depth:]), shared_length(path, last[depth:]))
        forked = self._fork(extension, common, items, depth + common)
        return self._prepend(path[:common], forked, first[:depth])

    def _fork(
        self, extension: Extension, common: int, items: Sequence[Change], depth: int
    ) -> Node | None:
        """Insert a branch at `depth`, where some keys leave the extension's path."""
        kept, rest = extension.path[common], extension.path[common + 1 :]
        stem: Child = Extension(rest, extension.child) if rest else extension.child
        changed = {
            nibble: self._change(stem if nibble == kept else EMPTY, group, depth + 1)
            for nibble, group in groups(items, depth)
        }
        branch = [EMPTY] * BRANCH_WIDTH
        if isinstance(stem, bytes):
            branch[kept] = stem
        else:
            changed.setdefault(kept, stem)
        return self._join(branch, changed, items[0][0][:depth])

    def _change_branch(self, branch: Branch, items: Sequence[Change], depth: int) -> Node | None:
        if _deletes_nothing(items):
            return self._put_children(branch, items, depth)
        changed = {
            nibble: self._change(branch[nibble], group, depth + 1)
            for nibble, group in groups(items, depth)
        }
        return self._join(branch, changed, items[0][0][:depth])

    # --- the short way

    def _put_children(self, branch: Branch, items: Sequence[Item], depth: int) -> Branch:
        for nibble, group in groups(items, depth):
            branch[nibble] = (
                self._put_one(branch[nibble], group[0], depth + 1)
                if len(group) == 1
                else self._put_many(branch[nibble], group, depth + 1)
            )
        return branch

    def _put_many(self, child: Reference, items: Sequence[Item], depth: int) -> Reference:
        path = items[0][0][:depth]
        encoded = self._open(child, path)
        if branch := children_of(encoded):
            return self._settle(self._put_children(branch, items, depth), path)
        return self._put_slow_path(encoded, items, depth)

    def _put_one(self, child: Reference, item: Item, depth: int) -> Reference:
        key, value = item
        path = key[:depth]
        encoded = self._open(child, path)
        if depth < len(key) and (parts := around_child(encoded, key[depth])):
            before, below, after = parts
            payload = before + self._put_one(below, item, depth + 1) + after
            return self._store(rlp.wrap_list(payload), path)
        rest = leaf_path(key[depth:])
        if encoded == EMPTY or encoded.startswith(rest, rlp.list_payload_offset(encoded)):
            return self._store(rlp.wrap_list(rest + rlp.encode_bytes(value)), path)
        return self._put_slow_path(encoded, (item,), depth)

    def _put_slow_path(self, encoded: bytes, items: Sequence[Item], depth: int) -> Reference:
        """Take the long way from a node that has been opened."""
        path = items[0][0][:depth]
        child = encoded if encoded == EMPTY else decode_stored(encoded, path)
        node = self._change(child, items, depth)
        return EMPTY if node is None else self._settle(node, path)

    # --- children and parents

    def _join(
        self, branch: Branch, changed: Mapping[int, Node | None], path: bytes
    ) -> Node | None:
        """Put the changed children into `branch`. With fewer than two children, it is replaced by another node."""
        if None in changed.values():
            children = _children(branch, changed)
            if len(children) < 2:
                return self._collapse(children, path)
        for nibble, child in changed.items():
            settled = EMPTY if child is None else self._settle(child, path + nibble.to_bytes())
            branch[nibble] = settled
        return branch

    def _collapse(self, children: Mapping[int, Child], path: bytes) -> Node | None:
        """Return the node that replaces a branch at `path` with at most one child left."""
        for nibble, child in children.items():
            step = bytes((nibble,))
            if not isinstance(child, bytes):
                return self._prepend(step, child, path)
            node = self._nodes.load(child, path + step)
            if isinstance(node, list):
                return Extension(step, child)
            self._open(child, path + step)
            return self._prepend(step, node, path)
        return None

    def _prepend(self, step: bytes, node: Node | None, path: bytes) -> Node | None:
        """Return the node at `path` that leads to `node` by the nibbles in `step`."""
        if node is None or not step:
            return node
        if isinstance(node, Leaf):
            return Leaf(step + node.path, node.value)
        if isinstance(node, Extension):
            return Extension(step + node.path, node.child)
        return Extension(step, self._settle(node, path + step))

    # --- the store

    def _open(self, reference: Reference, path: bytes) -> bytes:
        """Return the encoding of a node that is about to change, or EMPTY."""
        if not is_hash_reference(reference):
            return reference
        self._writes[path] = None
        encoded = self._nodes.take(reference, path)
        self.replaced[path] = reference, encoded
        return encoded

    def _settle(self, node: Node, path: bytes) -> Reference:
        return self._store(encode(node), path)

    def _store(self, encoded: bytes, path: bytes) -> Reference:
        """Note a finished node for writing, unless it is inline. Returns the reference to it."""
        if len(encoded) <= INLINE_BYTES_MAX:
            return encoded
        reference = hash_reference(keccak(encoded))
        self._writes[path] = encoded
        self._nodes.keep(reference, encoded)
        return reference

    def _settle_root(self, node: Node | None) -> Hash32:
        """Return the root hash. Unlike other nodes, the root is stored even if it is short."""
        if node is None:
            return EMPTY_TRIE_ROOT
        encoded = encode(node)
        root = keccak(encoded)
        self._writes[b""] = encoded
        self._nodes.keep(hash_reference(root), encoded)
        return root


def _deletes_nothing(items: Sequence[Change]) -> TypeGuard[Sequence[Item]]:
    return all(value is not None for _, value in items)


def _children(branch: Branch, changed: Mapping[int, Node | None]) -> dict[int, Child]:
    """Return the children of a branch, changed ones included."""
    children: dict[int, Child | None] = {**dict(enumerate(branch)), **changed}
    return {
        nibble: child for nibble, child in children.items() if child is not None and child != EMPTY
    }

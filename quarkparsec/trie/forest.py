"""A kernel that applies many changes to many tries, whose keys are hashed with Keccak-256. `writing` calls it.

It reads no store. It goes down all tries at once, and *wants* the stored nodes of the next level from its caller.
When every change has its place, it goes up again, and encodes and hashes each changed node once.

Most nodes are leaves. A change that comes with its key's old value needs no stored leaf: the kernel encodes that
again, and the hash in the parent proves it right. So leaves needn't be cached, and are hardly ever read.

In memory there are no extensions: they are unfolded into branches with one child, and `_settle` folds such branches
again. A `Node` is a place in a trie, so it never moves, and knows what was stored there.
"""

from typing import Final

from quarkparsec.kernels.buffers import (
    RLP_HASH,
    RLP_LIST,
    RLP_STRING,
    Buffer,
    Unpacker,
    rlp_end,
    rlp_payload,
    rlp_payload_start,
)
from quarkparsec.kernels.subset import (
    Array,
    Bytes,
    Record,
    array,
    entry,
    hash_into,
    sized,
)

CHANGES_MAX: Final = 2**15
"""The changes of one batch. More, or more nodes than the buffers hold, raise BufferError."""

NAME_BYTES: Final = 8
"""The beginning of a hash that names an old node."""

DELTA: Final = 0
"""The first byte of a delta (`writing.old_branch`). A whole node is a list, which never begins so."""

WHOLE_ONE_IN: Final = 4
"""One in this many old branches is saved whole although a delta would do, which keeps chains of deltas short."""

_NODES_MAX: Final = 2**18
_KEY_BYTES: Final = 32
_KEY_NIBBLES: Final = 64
_ODD_FLAG: Final = 1
_LEAF_FLAG: Final = 2
_NOTHING, _LEAF, _BRANCH, _WANTED = range(4)


class Node(Record):
    """A place in a trie that a change has reached. Bytes are named by their positions in the heap."""

    kind: int
    depth: int
    prefix: int
    """What the keys of this trie's rows begin with, as RLP."""
    key: int
    """A leaf's key; for another node, any key that leads here."""
    value: int
    value_size: int
    """0 for a deleted leaf."""
    ends_extension: bool
    """Whether the node is the last of an unfolded extension. Its stored child is a branch, and is on `key`'s way."""
    old_reference: int
    old_encoding: int
    """What is stored at this place; both are 0 if nothing is."""
    is_written: bool
    children: Array[int] = array(16)
    """0 for none; the index of a node; or, negated, the position of the reference to a child that is untouched."""

    def only_child(self) -> int:
        """Return the one child of a branch; 0 if it has several or none."""
        only = 0
        for nibble in range(16 if self.kind == _BRANCH else 0):
            if only and self.children[nibble]:
                return 0
            only |= self.children[nibble]
        return only


class Change(Record):
    """A key with its new value, on the way down."""

    key: int
    value: int
    value_size: int
    old_value: int
    old_value_size: int
    """0 if the key is new, or its old value is unknown."""
    reached: int
    """The index of the deepest node that the change has reached."""


class Forest(Record):
    """The tries of one batch. Results are lists, and those that are mentioned together have the same order."""

    keys: Buffer = sized(2**24)
    references: Buffer = sized(2**24)
    """The rows of the wanted nodes, and the references to them. In the end, those of the new nodes; the
    reference of a node that needn't be cached is None."""
    encodings: Buffer = sized(2**25)
    """The new nodes. None follows for each further key, whose row is deleted."""
    roots: Buffer = sized(2**21)
    old_keys: Buffer = sized(2**24)
    old_names: Buffer = sized(2**22)
    old_forms: Buffer = sized(2**25)
    """The replaced nodes: their rows, their names, and each node itself or a delta."""
    needed_keys: Buffer = sized(2**24)
    """The rows whose new nodes are needed to find the old ones: there is a delta, or nothing has changed."""

    _heap: Buffer = sized(2**26)
    _stack: Buffer = sized(2**17)
    _input: Unpacker
    _makes_deltas: bool
    _deletes: bool
    _nodes: Array[Node] = array(_NODES_MAX)
    _node_count: int
    _trie_count: int
    """The roots are the nodes from 1 to this."""
    _wanted: Array[int] = array(_NODES_MAX)
    _changes: Array[Change] = array(CHANGES_MAX)
    _pending: Array[int] = array(CHANGES_MAX)
    _pending_count: int

    @entry
    def begin(self, tries: Bytes, are_words: bool, makes_deltas: bool) -> int:
        """Take [[prefix, reference to the root, {key: value}, old values], …]. Returns the number of wanted nodes.

        An empty value deletes its key. The old values have the order of the keys, or are an empty list.
        If the values `are_words`, the leaves get their RLP.
        """
        self._heap.size, self._stack.size, self._input.position = 1, 0, 0
        self._makes_deltas, self._deletes, self._pending_count = makes_deltas, False, 0
        self._empty_lists()
        self._trie_count = self._input.count(tries)
        self._node_count = 1
        for _ in range(self._trie_count):
            self._new_node(0, 0, 0)
        for root in range(1, 1 + self._trie_count):
            self._input.count(tries)
            self._nodes[root].prefix = self._heap.size
            self._heap.add_string(self._input.item(tries))
            reference = self._keep(self._input.item(tries))
            first = self._pending_count
            for _ in range(self._input.count(tries)):
                key = self._input.item(tries)
                self._add_change(root, key, self._input.item(tries), are_words)
            for index in range(self._input.count(tries)):
                change = self._changes[first + index]
                change.old_value = self._heap.size
                change.old_value_size = self._keep_value(self._input.item(tries), are_words)
            if self._heap.data[reference] == RLP_HASH:
                self._open(root, reference)
        return self._advance()

    @entry
    def bring(self, encodings: Bytes, origins: Bytes) -> int:
        """Take the `encodings` of the nodes that the last step wanted, in that order, and continue down the tries.
        Returns how many nodes are wanted next, or `~index` of a node whose hash is wrong.

        `origins` has a byte for each node: 1 if it was read from the store, so that its hash must be checked.
        """
        self._input.position = 0
        for index in range(self._input.count(encodings)):
            node, encoded = self._nodes[self._wanted[index]], self._input.item(encodings)
            if origins[index] and not self._has_hash(encoded, node.old_reference):
                return -1 - index
            node.old_encoding = self._keep(encoded)
            self._unfold(node, node.old_encoding)
        self._empty_lists()
        return self._advance()

    # --- downwards

    def _add_change(self, root: int, key: Bytes, value: Bytes, is_word: bool) -> None:
        heap, index = self._heap, self._pending_count
        if index == CHANGES_MAX:
            raise BufferError
        self._pending[index], self._pending_count = index, index + 1
        change = self._changes[index]
        change.reached, change.key, change.value = root, heap.size, heap.size + _KEY_BYTES
        hash_into(heap.take(_KEY_BYTES), key)
        if not value:
            self._deletes = True
        change.value_size, change.old_value_size = self._keep_value(value, is_word), 0

    def _keep_value(self, value: Bytes, is_word: bool) -> int:
        """Copy `value` to the heap as a leaf has it, and return its size there."""
        heap, start = self._heap, self._heap.size
        if is_word and len(value) > 0:
            heap.add_string(value)
        else:
            heap.add(value)
        return heap.size - start

    def _advance(self) -> int:
        """Push all pending changes down. Returns the number of nodes that are wanted next; 0 once the batch is
        finished.
        """
        count, self._pending_count = self._pending_count, 0
        for index in range(count):
            if not self._put(self._changes[self._pending[index]]):
                self._pending[self._pending_count] = self._pending[index]
                self._pending_count += 1
        if self._deletes and not self.keys.count:
            for root in range(1, 1 + self._trie_count):
                if not self._prune(self._nodes[root]):
                    self._nodes[root].kind = _NOTHING
        if self.keys.count:
            return self.keys.count
        self._finish()
        return 0

    def _put(self, change: Change) -> bool:
        """Go down until the change has its leaf, or a node is wanted. Returns whether it has its leaf."""
        key, node = self._key_at(change.key), self._nodes[change.reached]
        while node.kind != _WANTED:
            if node.kind == _BRANCH:
                nibble = nibble_of(key, node.depth)
                if change.old_value_size and node.children[nibble] < 0:
                    self._try_old_leaf(node, nibble, change)
                change.reached = self._child(node, nibble, change.key)
                node = self._nodes[change.reached]
            elif node.kind == _LEAF and self._key_at(node.key) != key:
                leaf = self._push_down(node)
                leaf.kind, leaf.value, leaf.value_size = _LEAF, node.value, node.value_size
            else:
                node.kind, node.key = _LEAF, change.key
                node.value, node.value_size = change.value, change.value_size
                return True
        return False

    def _try_old_leaf(self, branch: Node, nibble: int, change: Change) -> None:
        """Open a branch's untouched child if it is the leaf with the old value of `change`."""
        heap, start, reference = self._heap, self._heap.size, -branch.children[nibble]
        if heap.data[reference] != RLP_HASH:
            return
        add_path(heap, self._key_at(change.key), branch.depth + 1, _KEY_NIBBLES, True)
        heap.add_string(heap.data[change.old_value : change.old_value + change.old_value_size])
        heap.wrap(RLP_LIST, start)
        if not self._has_hash(heap.since(start), reference):
            heap.size = start
            return
        index = self._new_node(branch.depth + 1, branch.prefix, change.key)
        branch.children[nibble], leaf = index, self._nodes[index]
        leaf.old_reference, leaf.old_encoding = reference, start
        self._unfold(leaf, start)

    def _child(self, branch: Node, nibble: int, key: int) -> int:
        """Return the index of a branch's child, which gets a node if it has none. `key` leads there."""
        child = branch.children[nibble]
        if child > 0:
            return child
        index = self._new_node(branch.depth + 1, branch.prefix, key)
        branch.children[nibble] = index
        if child:
            self._open(index, -child)
        return index

    def _push_down(self, node: Node) -> Node:
        """Turn a node into a branch, with a new child on the way of its key. Returns that child."""
        _make_branch(node)
        nibble = nibble_of(self._key_at(node.key), node.depth)
        return self._nodes[self._child(node, nibble, node.key)]

    def _open(self, index: int, reference: int) -> None:
        """Unfold the node at `index` if its `reference` is inline, and otherwise request it from the caller."""
        node = self._nodes[index]
        if self._heap.data[reference] != RLP_HASH:
            self._unfold(node, reference)
            return
        node.kind, node.old_reference = _WANTED, reference
        self._wanted[self.keys.count] = index
        self._append_key(self.keys, node)
        self.references.append(self._item_at(reference))

    def _unfold(self, node: Node, encoding: int) -> None:
        """Fill a node from its encoding."""
        heap = self._heap.data
        item = rlp_payload_start(heap, encoding)
        second = rlp_end(heap, item)
        if _is_branch(heap, encoding):
            node.kind = _BRANCH
            for nibble in range(16):
                node.children[nibble] = 0 if heap[item] == RLP_STRING else -item
                item = rlp_end(heap, item)
            return
        path = rlp_payload(heap, item)
        node.key = self._keep(self._key_at(node.key))
        key, flags = self._key_at(node.key), path[0] >> 4
        if flags & _LEAF_FLAG:  # the path is the end of the key, so its bytes are the key's
            key[_KEY_BYTES + 1 - len(path) :] = path[1:]
            if flags & _ODD_FLAG:
                _set_nibble(key, node.depth, path[0] & 15)
            node.kind, node.value = _LEAF, rlp_payload_start(heap, second)
            node.value_size = rlp_end(heap, second) - node.value
            return
        for place in range(2 - (flags & _ODD_FLAG), 2 * len(path)):
            _set_nibble(key, node.depth, nibble_of(path, place))
            if place < 2 * len(path) - 1:
                node = self._push_down(node)
        _make_branch(node)
        node.ends_extension, node.children[nibble_of(key, node.depth)] = True, -second

    def _prune(self, node: Node) -> bool:
        """Drop deleted leaves, and open each child that may merge with its parent. Returns whether any is left."""
        if node.kind != _BRANCH:
            return node.kind != _LEAF or node.value_size > 0
        last = -1
        for nibble in range(16):
            child = node.children[nibble]
            if child < 0 or (child > 0 and self._prune(self._nodes[child])):
                last = nibble
            else:
                node.children[nibble] = 0
        if node.only_child() < 0 and not node.ends_extension:
            key = self._keep(self._key_at(node.key))
            _set_nibble(self._key_at(key), node.depth, last)
            self._child(node, last, key)
        return last >= 0

    # --- upwards

    def _finish(self) -> None:
        self.encodings.begin_list()
        self.roots.begin_list()
        self.old_keys.begin_list()
        self.old_names.begin_list()
        self.old_forms.begin_list()
        self.needed_keys.begin_list()
        for root in range(1, 1 + self._trie_count):
            self._stack.size = 0
            if self._nodes[root].kind != _NOTHING:
                self._settle(self._nodes[root])
            self.roots.append(self._stack.since(1))
        for index in range(1, self._node_count):
            node = self._nodes[index]
            if node.old_encoding and not node.is_written:
                self._append_key(self.keys, node)
                self.encodings.append_none()
                self._append_old(node)
                self.old_forms.append(self._item_at(node.old_encoding))

    def _settle(self, node: Node) -> None:
        """Encode and hash all that is open below a node, and put the reference to it on the stack."""
        stack, start, end, only = self._stack, self._stack.size, node, node.only_child()
        while only > 0:
            end = self._nodes[only]
            only = end.only_child()
        key = self._key_at(end.key)
        if end.kind == _LEAF:
            add_path(stack, key, node.depth, _KEY_NIBBLES, True)
            stack.add_string(self._heap.data[end.value : end.value + end.value_size])
        elif only:
            add_path(stack, key, node.depth, end.depth + 1, False)
            stack.add(self._item_at(-only))
        elif end.depth > node.depth:
            add_path(stack, key, node.depth, end.depth, False)
            self._settle(end)
        else:
            self._settle_children(node)
        stack.wrap(RLP_LIST, start)
        if stack.size - start >= _KEY_BYTES or not node.depth:  # a root is never inline
            self._write(node, start, end.kind != _LEAF or not node.depth)

    def _settle_children(self, branch: Node) -> None:
        for nibble in range(16):
            child = branch.children[nibble]
            if child > 0:
                self._settle(self._nodes[child])
            elif child:
                self._stack.add(self._item_at(-child))
            else:
                self._stack.add_byte(RLP_STRING)
        self._stack.add_byte(RLP_STRING)

    def _write(self, node: Node, start: int, is_cached: bool) -> None:
        """Report the encoding at `start` in the stack as a node's row, and replace it by the reference to it."""
        stack, size = self._stack, self._stack.size - start
        self._append_key(self.keys, node)
        self.encodings.append(stack.since(start))
        stack.replace_by_hash(start)
        if is_cached:
            self.references.append(stack.since(start))
        else:
            self.references.append_none()
        node.is_written = True
        if node.old_encoding:
            encoded = self.encodings.since(self.encodings.size - size)
            self._replace_old(node, encoded, stack.since(start))

    def _replace_old(self, node: Node, encoded: Bytes, reference: Bytes) -> None:
        old, old_reference = self._item_at(node.old_encoding), self._item_at(node.old_reference)
        if self._makes_deltas and old_reference == reference:
            self._append_key(self.needed_keys, node)
            return
        self._append_old(node)
        forms = self.old_forms
        # Nearly every block overwrites a root, and would have to copy the one that a delta needs.
        if self._makes_deltas and node.depth and old_reference[-1] % WHOLE_ONE_IN:
            start = self._stack.size
            is_short = self._add_delta(node, old, encoded, reference[1 : 1 + NAME_BYTES])
            delta, self._stack.size = self._stack.since(start), start
            if is_short:
                forms.append(delta)
                self._append_key(self.needed_keys, node)
                return
        forms.append(old)

    def _add_delta(self, node: Node, old: Bytes, new: Bytes, new_name: Bytes) -> bool:
        """Push the delta that turns the branch `new` back into `old`. Returns whether it is at most half the size
        of `old`.
        """
        stack, start = self._stack, self._stack.size
        if not (_is_branch(old, 0) and _is_branch(new, 0)):
            return False
        stack.add_byte(DELTA)
        stack.add(new_name)
        size = stack.take(1)
        self._add_key(stack, node)
        size[0] = stack.size - start - NAME_BYTES - 2
        in_old, in_new = rlp_payload_start(old, 0), rlp_payload_start(new, 0)
        for nibble in range(16):
            was, now = old[in_old : rlp_end(old, in_old)], new[in_new : rlp_end(new, in_new)]
            if was != now:
                stack.add_byte(nibble)
                stack.add(was)
            in_old, in_new = in_old + len(was), in_new + len(now)
        return 2 * (stack.size - start) <= len(old)

    def _append_old(self, node: Node) -> None:
        self._append_key(self.old_keys, node)
        self.old_names.append(self._item_at(node.old_reference)[1 : 1 + NAME_BYTES])

    # --- small steps

    def _empty_lists(self) -> None:
        self.keys.begin_list()
        self.references.begin_list()

    def _new_node(self, depth: int, prefix: int, key: int) -> int:
        if self._node_count == _NODES_MAX:
            raise BufferError
        node = self._nodes[self._node_count]
        node.kind, node.depth, node.prefix, node.key = _NOTHING, depth, prefix, key
        node.old_reference, node.old_encoding = 0, 0
        node.ends_extension, node.is_written = False, False
        self._node_count += 1
        return self._node_count - 1

    def _append_key(self, keys: Buffer, node: Node) -> None:
        start = keys.open_value()
        self._add_key(keys, node)
        keys.close_bytes(start)
        keys.count += 1

    def _add_key(self, buffer: Buffer, node: Node) -> None:
        """Add the key of a node's row: its trie's prefix, and a byte for each nibble of its path."""
        buffer.add(rlp_payload(self._heap.data, node.prefix))
        key, path = self._key_at(node.key), buffer.take(node.depth)
        for place in range(node.depth):
            path[place] = nibble_of(key, place)

    def _has_hash(self, encoded: Bytes, reference: int) -> bool:
        digest = self._stack.data[:_KEY_BYTES]
        hash_into(digest, encoded)
        return digest == self._item_at(reference)[1:]

    def _keep(self, data: Bytes) -> int:
        """Copy bytes to the heap, and return their position."""
        self._heap.add(data)
        return self._heap.size - len(data)

    def _key_at(self, position: int) -> memoryview:
        return self._heap.data[position : position + _KEY_BYTES]

    def _item_at(self, position: int) -> Bytes:
        return self._heap.data[position : rlp_end(self._heap.data, position)]


def add_path(buffer: Buffer, key: Bytes, start: int, stop: int, is_leaf: bool) -> None:
    """Add the first item of a leaf or an extension: the nibbles of `key` from `start` to `stop`, packed (`nodes`)."""
    begin, is_odd = buffer.size, stop - start & 1
    flags = (_LEAF_FLAG if is_leaf else 0) | is_odd
    buffer.add_byte(flags << 4 | (nibble_of(key, start) if is_odd else 0))
    start += is_odd
    if start & 1:
        for pair in range(stop - start >> 1):
            place = start + 2 * pair
            buffer.add_byte(nibble_of(key, place) << 4 | nibble_of(key, place + 1))
    else:
        buffer.add(key[start >> 1 : stop >> 1])
    if stop > start:  # the flags alone are below 0x80, and so their own encoding
        buffer.wrap(RLP_STRING, begin)


def _is_branch(data: Bytes, start: int) -> bool:
    """Return whether the node at `start` has more than two items."""
    return rlp_end(data, rlp_end(data, rlp_payload_start(data, start))) < rlp_end(data, start)


def _make_branch(node: Node) -> None:
    node.kind = _BRANCH
    for nibble in range(16):
        node.children[nibble] = 0


def nibble_of(key: Bytes, place: int) -> int:
    """Return a half of a byte of `key`. The high half comes first."""
    return key[place >> 1] & 15 if place & 1 else key[place >> 1] >> 4


def _set_nibble(key: memoryview, place: int, nibble: int) -> None:
    byte = key[place >> 1]
    key[place >> 1] = byte & 0xF0 | nibble if place & 1 else byte & 15 | nibble << 4

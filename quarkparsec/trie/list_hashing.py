"""A kernel that hashes a subtree of a list's trie, all of whose items are at hand. `lists` calls it, and explains."""

from typing import Final

from quarkparsec.kernels.buffers import (
    RLP_LIST,
    RLP_STRING,
    Buffer,
    Unpacker,
    put_number,
    width_of,
)
from quarkparsec.kernels.subset import Bytes, Record, entry, rest, sized
from quarkparsec.trie.forest import add_path, nibble_of

STACK_BYTES: Final = 2**14
"""The room that the branches above a leaf need, beside that leaf."""

_KEY_BYTES_MAX: Final = 9


class ListHasher(Record):
    """The subtree over some ranks of a list."""

    _input: Unpacker
    _rank_of_0: int
    _keys: memoryview = sized(2 * _KEY_BYTES_MAX)
    stack: Buffer = rest()
    """The unfinished nodes above the current leaf. In the end, the reference to the subtree."""

    @entry
    def hash(self, items: Bytes, rank_of_0: int, start: int, depth: int) -> None:
        """Hash the node at `depth` above `items`, which have the ranks from `start` on."""
        self._input.position, self._rank_of_0, self.stack.size = 0, rank_of_0, 0
        self._add_subtree(items, start, start + self._input.count(items), depth)

    def _add_subtree(self, items: Bytes, start: int, stop: int, depth: int) -> None:
        stack, begin = self.stack, self.stack.size
        first, last = self._key(start, 0), self._key(stop - 1, 1)
        if stop - start == 1:
            add_path(stack, first, depth, 2 * len(first), True)
            stack.add_string(self._input.item(items))
        elif nibble_of(first, depth) == nibble_of(last, depth):
            fork = depth + 1
            while nibble_of(first, fork) == nibble_of(last, fork):
                fork += 1
            add_path(stack, first, depth, fork, False)
            self._add_subtree(items, start, stop, fork)
        else:
            self._add_children(items, start, stop, depth)
        stack.wrap(RLP_LIST, begin)
        if stack.size - begin >= 32:
            stack.replace_by_hash(begin)

    def _add_children(self, items: Bytes, start: int, stop: int, depth: int) -> None:
        for nibble in range(17):
            end = start
            while end < stop and nibble_of(self._key(end, 0), depth) == nibble:
                end += 1
            if end > start:
                self._add_subtree(items, start, end, depth + 1)
            else:
                self.stack.add_byte(RLP_STRING)
            start = end

    def _key(self, rank: int, place: int) -> Bytes:
        """Return the key of a rank, rlp(index). It is valid until the next call with the same `place`, which is 0 or
        1."""
        key = self._keys[place * _KEY_BYTES_MAX :]
        if rank <= self._rank_of_0:
            key[0] = rank + 1 if rank < self._rank_of_0 else RLP_STRING
            return key[:1]
        width = width_of(rank)
        key[0] = RLP_STRING + width
        put_number(key[1 : 1 + width], rank)
        return key[: 1 + width]

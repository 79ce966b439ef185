"""Updates the tries of a shard's state with the kernel in `forest`, and brings it nodes from the cache and the store.

An old branch mostly differs from the new one in a single child. So it may be reported as a *delta*:

    0 ‖ name of the new node ‖ size of the row's key ‖ that key ‖ (nibble ‖ the old child's reference) …
"""

from collections.abc import Callable, Mapping, Sequence
from itertools import compress
from typing import Final, NamedTuple

from msgspec import msgpack

from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.errors import Corrupt
from quarkparsec.kernels.buffers import rlp_end
from quarkparsec.kernels.running import borrowed, unpacked
from quarkparsec.trie.forest import CHANGES_MAX, NAME_BYTES, Forest
from quarkparsec.trie.nodes import EMPTY, NodeCache, hash_reference
from quarkparsec.types import Hash32

_NAME: Final = slice(1, 1 + NAME_BYTES)


class TrieChanges(NamedTuple):
    """What is to change in one trie."""

    prefix: bytes
    """What the keys of the trie's rows begin with."""
    root: Hash32
    values: Mapping[bytes, bytes | None]
    """The new values, by their keys before hashing. None deletes a key."""
    old_values: Sequence[bytes | None] = ()
    """The present values in the same order, if they are known. They save reading the leaves, and a wrong one does no
    harm."""


class OldNodes(NamedTuple):
    """The stored nodes that were overwritten or deleted. The first three lists have the same order."""

    keys: list[bytes]
    names: list[bytes]
    """The beginning of each node's hash."""
    forms: list[bytes]
    """Each node itself, or a delta."""
    needed_keys: list[bytes]
    """The rows whose new nodes are needed to find the old ones."""


class TrieWriter:
    """Collects the rows of some updates. No trie may be updated twice."""

    def __init__(
        self, read: Callable[[bytes], bytes | None], cache: NodeCache, *, makes_deltas: bool = True
    ) -> None:
        """Create a writer. `read` returns the stored row of a key."""
        self.rows: Final[dict[bytes, bytes | None]] = {}
        """The nodes to write; None for those to delete."""
        self.old: Final = OldNodes([], [], [], [])
        self._read: Final = read
        self._cache: Final = cache
        self._makes_deltas: Final = makes_deltas

    def update(self, tries: Sequence[TrieChanges], *, are_words: bool = False) -> list[Hash32]:
        """Return the new roots. Values that `are_words` are stored as their RLP. Raises Corrupt."""
        return self._update(tries, are_words=are_words, is_piece=False) if tries else []

    def _update(
        self, tries: Sequence[TrieChanges], *, are_words: bool, is_piece: bool
    ) -> list[Hash32]:
        """Update tries in as many batches as the kernel needs. `is_piece`: their changes are only a part of all."""
        count = sum([len(trie.values) for trie in tries])
        if not count:
            return [trie.root for trie in tries]
        try:
            if count <= CHANGES_MAX:
                return self._run(tries, are_words=are_words, is_piece=is_piece)
        except BufferError:
            if count == 1:
                raise
        if middle := len(tries) // 2:
            halves = tries[:middle], tries[middle:]
            found = [self._update(half, are_words=are_words, is_piece=False) for half in halves]
            return found[0] + found[1]
        ((prefix, root, values, old_values),) = tries
        items = list(values.items())
        for part in (slice(count // 2), slice(count // 2, None)):
            piece = TrieChanges(prefix, root, dict(items[part]), old_values[part])
            (root,) = self._update([piece], are_words=are_words, is_piece=True)
        return [root]

    def _run(
        self, tries: Sequence[TrieChanges], *, are_words: bool, is_piece: bool
    ) -> list[Hash32]:
        packed = msgpack.encode(
            [
                (prefix, EMPTY if root == EMPTY_TRIE_ROOT else hash_reference(root), *values)
                for prefix, root, *values in tries
            ]
        )
        with borrowed(Forest) as forest:
            # A delta must lead back from a node that is really stored, and a later piece may replace this one's.
            wanted = forest.begin(packed, are_words, self._makes_deltas and not is_piece)
            while wanted:
                wanted = self._supply_nodes(forest)
            keys, encodings = unpacked(forest.keys), unpacked(forest.encodings)
            nodes = dict(zip(unpacked(forest.references), encodings, strict=False))
            nodes.pop(None, None)
            self._cache.put_all(nodes)
            old = [*map(unpacked, (forest.old_keys, forest.old_names, forest.old_forms))]
            is_first = [key not in self.rows for key in old[0]] if is_piece else None
            for collected, new in zip(self.old, old, strict=False):
                collected.extend(new if is_first is None else compress(new, is_first))
            self.old.needed_keys.extend(unpacked(forest.needed_keys))
            self.rows.update(zip(keys, encodings, strict=True))
            return [root or EMPTY_TRIE_ROOT for root in unpacked(forest.roots)]

    def _supply_nodes(self, forest: Forest) -> int:
        """Give the kernel the nodes that it wants, and return how many it wants next.

        They leave the cache, which would otherwise fill with old versions. If the update is dropped, they are read
        again.
        """
        nodes = self._cache.pop_all(unpacked(forest.references))
        origins, keys = bytearray(len(nodes)), []
        if None in nodes:
            keys, rows = unpacked(forest.keys), self.rows
            missing = [index for index, node in enumerate(nodes) if node is None]
            # Neighbours share a block on the disk.
            for index in sorted(missing, key=keys.__getitem__):
                nodes[index], origins[index] = rows.get(keys[index]) or self._read(keys[index]), 1
        wanted = forest.bring(msgpack.encode(nodes), bytes(origins))
        if wanted < 0:
            key = keys[~wanted].hex()
            raise Corrupt(f"trie: the node in the row {key} doesn't match the hash in its parent")
        return wanted


def successor_in(delta: bytes) -> tuple[bytes, bytes]:
    """Return the name of the node from which a delta leads back, and the key of the row in which that was written."""
    return delta[_NAME], delta[_NAME.stop + 1 : _NAME.stop + 1 + delta[_NAME.stop]]


def old_branch(successor: bytes, delta: bytes) -> bytes:
    """Return the branch that `successor` has replaced. Raises InvalidInput or IndexError if the two don't fit."""
    children, start = rlp.split_list(successor), _NAME.stop + 1 + delta[_NAME.stop]
    while start < len(delta):
        end = rlp_end(delta, start + 1)
        children[delta[start]], start = delta[start + 1 : end], end
    return rlp.wrap_list(b"".join(children))

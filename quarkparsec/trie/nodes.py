"""The nodes of a trie: their paths, their encoding, and how they are loaded.

    leaf       the rest of a key, and its value      rlp([packed path, value])
    extension  nibbles that all keys below share     rlp([packed path, child])
    branch     one child for each next nibble        rlp([child 0, …, child 15, b""])

A *path* is a byte string with one nibble (0..15) per byte, the high half of each key byte first. Leaves and
extensions store their paths *packed*: two nibbles per byte, after a flag nibble that says whether the count is odd
(1) and whether the node is a leaf (2). This is the hex-prefix encoding of the Yellow Paper, appendix C.

A *reference* is a child as it appears in its parent's encoding: `EMPTY`, or 0xa0 and the child's 32-byte hash. If the
child's encoding is shorter than 32 bytes, the reference is that encoding itself, and the child is called *inline*.
Nodes keep their references encoded, so a branch is encoded by a single join.

No key is a prefix of another (keys are hashes or RLP), so a branch never holds a value.

`decode` is strict, so `encode(decode(x)) == x` whenever it returns.

The store keeps each node under its path. A node that is read is checked against the hash in its parent, so a store
that mixes two states is always noticed.
"""

import re
from binascii import hexlify, unhexlify
from collections.abc import Callable
from typing import Final

from msgspec import Struct

from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Corrupt, InvalidInput
from quarkparsec.limits import TRIE_CACHE_NODES_MAX
from quarkparsec.primitives.cache import Cache
from quarkparsec.types import Hash32

# --- paths

_DIGITS: Final = b"0123456789abcdef"
_NIBBLE_OF_DIGIT: Final = bytes(max(_DIGITS.find(bytes((code,))), 0) for code in range(256))
_DIGIT_OF_NIBBLE: Final = bytes(_DIGITS[code & 15] for code in range(256))

_ODD: Final = 1
_LEAF: Final = 2
_FLAG_DIGITS: Final = (b"00", b"1", b"20", b"3")
"""The first digits of a packed path: each flag, with the padding that an even path needs."""


def nibbles(key: bytes) -> bytes:
    """Return the path of a key: twice as many bytes, each 0..15."""
    return hexlify(key).translate(_NIBBLE_OF_DIGIT)


def pack(path: bytes, *, is_leaf: bool) -> bytes:
    """Return the hex-prefix encoding of a path."""
    flag = (_LEAF if is_leaf else 0) | len(path) & _ODD
    return unhexlify(_FLAG_DIGITS[flag] + path.translate(_DIGIT_OF_NIBBLE))


def unpack(packed: bytes) -> tuple[bytes, bool]:
    """Return the path, and whether its node is a leaf. Raises InvalidInput for anything that `pack` can't produce."""
    flagged = nibbles(packed)
    if not flagged or flagged[0] > _LEAF | _ODD:
        raise InvalidInput("trie: bad flag in a path")
    is_leaf = flagged[0] >= _LEAF
    if flagged[0] & _ODD:
        return flagged[1:], is_leaf
    if flagged[1]:
        raise InvalidInput("trie: bad padding in a path")
    return flagged[2:], is_leaf


def shared_length(first: bytes, second: bytes, start: int = 0) -> int:
    """Return how many nibbles two paths share, counted from `start`."""
    position, end = start, min(len(first), len(second))
    while position < end and first[position] == second[position]:
        position += 1
    return position - start


# --- nodes

Reference = bytes
Branch = list[Reference]


class Leaf(Struct, frozen=True, gc=False):
    """The end of a key."""

    path: bytes
    value: bytes


class Extension(Struct, frozen=True, gc=False):
    """A stretch without forks that leads to a branch. Its path isn't empty."""

    path: bytes
    child: Reference


Node = Leaf | Extension | Branch

EMPTY: Final[Reference] = b"\x80"
"""No child."""

BRANCH_WIDTH: Final = 17
"""Sixteen children, and a field for a value, which is always empty."""

INLINE_BYTES_MAX: Final = 31
"""A node whose encoding is no longer than this is stored inside its parent."""

_HASH_PREFIX: Final = b"\xa0"
_HASH_PREFIX_BYTE: Final = 0xA0
_LIST_PREFIX_MIN: Final = 0xC0

# Nearly all branches have no inline children. A pattern takes such a branch apart much faster than a loop.
_LIST_PREFIX: Final = rb"(?:[\xc0-\xf7]|\xf8.|\xf9..)"
_CHILD: Final = rb"(?:\xa0.{32}|\x80)"
_CHILDREN: Final = re.compile(_LIST_PREFIX + (b"(%b)" % _CHILD) * BRANCH_WIDTH, re.DOTALL)
_AROUND_CHILD: Final = [
    re.compile(
        b"%b(%b{%d}+)(%b)(%b{%d}+)" % (_LIST_PREFIX, _CHILD, nibble, _CHILD, _CHILD, 16 - nibble),
        re.DOTALL,
    )
    for nibble in range(16)
]


def hash_reference(node_hash: Hash32) -> Reference:
    """Return the reference to a node that is stored separately."""
    return _HASH_PREFIX + node_hash


def is_hash_reference(reference: Reference) -> bool:
    """Return True if the child is stored separately, and False if it is inline or missing."""
    return reference[0] == _HASH_PREFIX_BYTE  # an inline node starts with a list's prefix


# --- encoding


def encode(node: Node) -> bytes:
    """Return the RLP of a node."""
    if isinstance(node, list):
        return rlp.wrap_list(b"".join(node))
    if isinstance(node, Leaf):
        return rlp.wrap_list(leaf_path(node.path) + rlp.encode_bytes(node.value))
    return rlp.wrap_list(rlp.encode_bytes(pack(node.path, is_leaf=False)) + node.child)


def leaf_path(path: bytes) -> bytes:
    """Return the first item of a leaf, encoded. A branch could only begin with it after a collision of hashes."""
    return rlp.encode_bytes(pack(path, is_leaf=True))


def decode(encoded: bytes) -> Node:
    """Read the output of `encode`. Raises InvalidInput for anything else."""
    if (branch := children_of(encoded)) and encode(branch) == encoded:
        return _branch(branch)
    items = rlp.split_list(encoded)
    if len(items) == BRANCH_WIDTH:
        for item in items[:-1]:
            if not is_hash_reference(item) and item != EMPTY:
                _check_inline(item)
        return _branch(items)
    if len(items) != 2:
        raise InvalidInput("trie: a node must have 2 or 17 items")
    path, is_leaf = unpack(_string(items[0]))
    if is_leaf:
        return Leaf(path, _value(items[1]))
    return _extension(path, items[1])


def children_of(encoded: bytes) -> Branch | None:
    """Return the items of a branch without inline children; None for any other node. It checks less than `decode`."""
    found = _CHILDREN.fullmatch(encoded)
    return list(found.groups()) if found else None


def around_child(encoded: bytes, nibble: int) -> tuple[bytes, ...] | None:
    """Split a branch without inline children into the items before the child at `nibble`, that child, and the
    items after it. Returns None for any other node.
    """
    found = _AROUND_CHILD[nibble].fullmatch(encoded)
    return found.groups() if found else None


def _branch(items: list[bytes]) -> Branch:
    if items[-1] != EMPTY:
        raise InvalidInput("trie: a branch must not have a value")
    if items.count(EMPTY) > BRANCH_WIDTH - 2:
        raise InvalidInput("trie: a branch must have at least two children")
    return items


def _extension(path: bytes, child: bytes) -> Extension:
    if not path:
        raise InvalidInput("trie: an extension must have a path")
    if not is_hash_reference(child):
        _check_inline(child)
    return Extension(path, child)


def _check_inline(item: bytes) -> None:
    if len(item) > INLINE_BYTES_MAX or item[0] < _LIST_PREFIX_MIN:
        raise InvalidInput("trie: a child must be a hash or a short node")


def _value(item: bytes) -> bytes:
    value = _string(item)
    if not value:
        raise InvalidInput("trie: a leaf must have a value")
    return value


def _string(item: bytes) -> bytes:
    value = rlp.decode(item)
    if not isinstance(value, bytes):
        raise InvalidInput("trie: expected a byte string, found a list")
    return value


# --- loading

Read = Callable[[bytes], bytes | None]
"""path → the encoded node that is stored there, or None."""


class NodeCache(Cache[Reference, bytes]):
    """Up to `nodes_max` encoded nodes, by reference.

    The reference to a stored node is its hash, so an entry never becomes wrong, even if the update that added it is
    dropped. For the same reason, the tries of all accounts can share one cache.
    """

    __slots__ = ()

    def __init__(self, nodes_max: int = TRIE_CACHE_NODES_MAX) -> None:
        super().__init__(nodes_max)

    def find_replaced(self, reference: Reference) -> bytes | None:
        """Return the node with the hash `reference`, whose row has another one by now; None if no copy is kept."""
        return None


class NodeSource:
    """The stored nodes of one trie: inline in their parents, in the cache, or in the store."""

    def __init__(self, read: Read, cache: NodeCache) -> None:
        self._read: Final = read
        self._cache: Final = cache

    def load(self, reference: Reference, path: bytes) -> Node:
        """Load the node that `reference` names, which is at `path`. Raises Corrupt if the stored node is missing
        or has another hash.
        """
        if not is_hash_reference(reference):
            return decode_stored(reference, path)
        encoded = self._cache.get(reference)
        if encoded is None:
            encoded = self._read_checked(reference, path)
            self._cache.put(reference, encoded)
        return decode_stored(encoded, path)

    def take(self, reference: Reference, path: bytes) -> bytes:
        """Return the encoding of a stored node that is about to change. It leaves the cache.

        Otherwise the cache would fill with old versions of nodes. If the change is dropped, the node is read again.
        """
        return self._cache.pop(reference) or self._read_checked(reference, path)

    def keep(self, reference: Reference, encoded: bytes) -> None:
        """Cache a new node, whether it is stored yet or not."""
        self._cache.put(reference, encoded)

    def _read_checked(self, reference: Reference, path: bytes) -> bytes:
        encoded = self._read(path)
        if encoded is None or hash_reference(keccak(encoded)) != reference:
            encoded = self._cache.find_replaced(reference)
        if encoded is None:
            raise Corrupt(f"trie: the node at {path.hex()} doesn't match the hash in its parent")
        return encoded


def decode_stored(encoded: bytes, path: bytes) -> Node:
    """Decode the node at `path`. Raises Corrupt, because we wrote it ourselves."""
    try:
        return decode(encoded)
    except InvalidInput as error:
        raise Corrupt(f"trie: the node at {path.hex()} is malformed: {error}") from error

"""The encoding of nodes, strict in both directions."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.codec import rlp
from quarkparsec.errors import InvalidInput
from quarkparsec.trie.nodes import (
    EMPTY,
    Branch,
    Extension,
    Leaf,
    Node,
    around_child,
    children_of,
    decode,
    encode,
    pack,
)

PATHS = st.binary(max_size=64).map(lambda path: bytes(nibble & 15 for nibble in path))
HASHES = st.binary(min_size=32, max_size=32).map(lambda node_hash: b"\xa0" + node_hash)
LEAVES = st.builds(Leaf, PATHS, st.binary(min_size=1, max_size=100))
SHORT_LEAVES = st.builds(Leaf, PATHS.map(lambda path: path[:9]), st.binary(min_size=1, max_size=9))
CHILDREN = HASHES | SHORT_LEAVES.map(encode)
EXTENSIONS = st.builds(Extension, PATHS.filter(bool), HASHES)
BRANCHES = (
    st.sampled_from([CHILDREN, HASHES])
    .flatmap(lambda children: st.lists(st.just(EMPTY) | children, min_size=16, max_size=16))
    .filter(lambda children: children.count(EMPTY) <= 14)
)
NODES: st.SearchStrategy[Node] = (
    LEAVES | EXTENSIONS | BRANCHES.map(lambda branch: [*branch, EMPTY])
)


@given(NODES)
def test_a_node_reads_back(node: Node) -> None:
    assert decode(encode(node)) == node


@given(NODES, st.integers(0, 15))
def test_only_a_branch_without_inline_children_is_taken_apart_by_a_pattern(
    node: Node, nibble: int
) -> None:
    encoded = encode(node)
    if isinstance(node, list) and {len(child) for child in node} <= {1, 33}:
        pieces = b"".join(node[:nibble]), node[nibble], b"".join(node[nibble + 1 :])
        assert (children_of(encoded), around_child(encoded, nibble)) == (node, pieces)
    else:
        assert (children_of(encoded), around_child(encoded, nibble)) == (None, None)


def test_the_leaf_of_an_account_is_read_strictly_whichever_byte_is_altered() -> None:
    leaf = Leaf(bytes(59), bytes(range(83)))
    encoded = encode(leaf)
    assert decode(encoded) == leaf
    for position in range(40):
        for byte in range(256):
            _check_strict(encoded[:position] + byte.to_bytes() + encoded[position + 1 :])


@given(NODES, st.data())
def test_an_altered_node_is_refused_or_is_another_canonical_one(
    node: Node, data: st.DataObject
) -> None:
    altered = bytearray(encode(node))
    altered[data.draw(st.integers(0, len(altered) - 1))] ^= data.draw(st.integers(1, 255))
    _check_strict(bytes(altered))


@given(st.binary(max_size=200))
def test_any_bytes_are_refused_or_canonical(encoded: bytes) -> None:
    _check_strict(encoded)


def _check_strict(encoded: bytes) -> None:
    try:
        node = decode(encoded)
    except InvalidInput:
        return
    assert encode(node) == encoded


def _branch(*children: bytes) -> Branch:
    return [*children, *[EMPTY] * (17 - len(children))]


HASH = b"\xa0" + bytes(32)
PACKED = rlp.encode_bytes(pack(b"\x01", is_leaf=False))


@pytest.mark.parametrize(
    ("encoded", "reason"),
    [
        (b"", "expected a list"),
        (b"\x80", "expected a list"),
        (rlp.encode([]), "2 or 17"),
        (rlp.encode([b"a", b"b", b"c"]), "2 or 17"),
        (rlp.encode([b"", b"value"]), "flag"),
        (rlp.encode([b"\x40", b"value"]), "flag"),
        (rlp.encode([b"\x25\x00", b"value"]), "padding"),
        (rlp.encode([pack(b"\x01", is_leaf=True), b""]), "a leaf must have a value"),
        (rlp.encode([pack(b"\x01", is_leaf=True), [b"value"]]), "found a list"),
        (rlp.encode([[b"path"], b"value"]), "found a list"),
        (rlp.encode([pack(b"", is_leaf=False), bytes(32)]), "an extension must have a path"),
        (rlp.wrap_list(PACKED + rlp.encode_bytes(bytes(31))), "a hash or a short node"),
        (rlp.wrap_list(PACKED + EMPTY), "a hash or a short node"),
        (encode(_branch(HASH)), "two children"),
        (encode([*_branch(HASH, HASH)[:16], b"\x01"]), "must not have a value"),
        (encode(_branch(HASH, rlp.encode_bytes(bytes(33)))), "a hash or a short node"),
        (encode(_branch(HASH, rlp.encode([bytes(31)]))), "a hash or a short node"),
        (encode(_branch(HASH, HASH)) + b"\x00", "after the"),
    ],
)
def test_what_encode_never_writes_is_refused(encoded: bytes, reason: str) -> None:
    with pytest.raises(InvalidInput, match=reason):
        decode(encoded)

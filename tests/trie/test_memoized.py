"""Subtrees of earlier tries never change a root."""

from hypothesis import given

from quarkparsec.trie.building import rebuild
from quarkparsec.trie.memoized import memoized_root
from tests.trie.stored_trie import LEAVES


@given(LEAVES, LEAVES)
def test_memoized_subtrees_give_the_same_root(
    first: dict[bytes, bytes], more: dict[bytes, bytes]
) -> None:
    for leaves in (first, first | more):
        assert memoized_root(leaves.items()) == rebuild(leaves.items(), lambda *_: None)

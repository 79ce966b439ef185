"""A trie that is built from its leaves has the same nodes as one that was updated."""

from hypothesis import given

from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.trie.building import rebuild
from quarkparsec.trie.nodes import NodeCache
from quarkparsec.trie.trie import Trie
from tests.trie.stored_trie import LEAVES


@given(LEAVES)
def test_root_and_nodes_are_those_of_an_update(leaves: dict[bytes, bytes]) -> None:
    rebuilt: dict[bytes, bytes] = {}
    root = rebuild(reversed(leaves.items()), rebuilt.__setitem__)
    expected, written = Trie(lambda _: None, EMPTY_TRIE_ROOT, NodeCache(1_000)).update(leaves)
    assert root == expected
    assert rebuilt == {path: node for path, node in written.items() if node is not None}

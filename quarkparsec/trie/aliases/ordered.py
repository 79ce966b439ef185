"""`quarkparsec.trie.ordered` is an alias for a part of `quarkparsec.trie.building`."""

from quarkparsec.trie.building import ordered_root

__all__ = ["ordered_root"]

"""`quarkparsec.trie.ordered` is an alias for a part of `quarkparsec.trie.lists`."""

from quarkparsec.trie.lists import ordered_root

__all__ = ["ordered_root"]

"""`quarkparsec.trie.rebuilding` is an alias for a part of `quarkparsec.trie.building`."""

from quarkparsec.trie.building import rebuild

__all__ = ["rebuild"]

"""`quarkparsec.trie.cache` is an alias for a part of `quarkparsec.trie.nodes`."""

from quarkparsec.trie.nodes import NodeCache

__all__ = ["NodeCache"]

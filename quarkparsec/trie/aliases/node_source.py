"""`quarkparsec.trie.node_source` is an alias for a part of `quarkparsec.trie.nodes`."""

from quarkparsec.trie.nodes import NodeSource

__all__ = ["NodeSource"]

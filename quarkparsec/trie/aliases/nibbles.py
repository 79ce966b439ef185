"""`quarkparsec.trie.nibbles` is an alias for a part of `quarkparsec.trie.nodes`."""

from quarkparsec.trie.nodes import nibbles, pack, shared_length, unpack

__all__ = ["nibbles", "pack", "shared_length", "unpack"]

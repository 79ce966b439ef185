"""`quarkparsec.chain.key_choice` is an alias for a part of `quarkparsec.chain.creation`."""

from quarkparsec.chain.creation import network_key, random_key

__all__ = ["network_key", "random_key"]

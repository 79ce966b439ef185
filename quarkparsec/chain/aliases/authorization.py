"""`quarkparsec.chain.authorization` is an alias for a part of `quarkparsec.chain.transaction`."""

from quarkparsec.chain.transaction import Authorization, decode_authorizations

__all__ = ["Authorization", "decode_authorizations"]

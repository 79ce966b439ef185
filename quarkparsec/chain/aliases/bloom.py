"""`quarkparsec.chain.bloom` is an alias for a part of `quarkparsec.chain.log`."""

from quarkparsec.chain.log import EMPTY_BLOOM, bloom, may_contain, union

__all__ = ["EMPTY_BLOOM", "bloom", "may_contain", "union"]

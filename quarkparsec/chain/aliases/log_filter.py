"""`quarkparsec.chain.log_filter` is an alias for a part of `quarkparsec.chain.log`."""

from quarkparsec.chain.log import LogFilter

__all__ = ["LogFilter"]

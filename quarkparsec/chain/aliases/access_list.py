"""`quarkparsec.chain.access_list` is an alias for a part of `quarkparsec.chain.transaction`."""

from quarkparsec.chain.transaction import AccessList, decode_access_list, warm_keys

__all__ = ["AccessList", "decode_access_list", "warm_keys"]

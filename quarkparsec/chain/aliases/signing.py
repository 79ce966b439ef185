"""`quarkparsec.chain.signing` is an alias for a part of `quarkparsec.chain.transaction`."""

from quarkparsec.chain.transaction import (
    legacy_signing_hash,
    legacy_v,
    split_legacy_v,
    typed_signing_hash,
)

__all__ = ["legacy_signing_hash", "legacy_v", "split_legacy_v", "typed_signing_hash"]

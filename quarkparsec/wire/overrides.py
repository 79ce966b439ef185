"""What a call may assume about accounts and its block, instead of what is true.

Account abstraction needs this: a bundler runs operations with code that the chain doesn't have, and for senders that
have no money yet. 256-bit numbers are big-endian bytes. None keeps what is there.
"""

from collections.abc import Mapping
from typing import Final

import msgspec

from quarkparsec.types import Gas, Hash32, Recipient, Slot
from quarkparsec.wire.amounts import Amount


class AccountOverride(msgspec.Struct, frozen=True, array_like=True):
    """What to assume about one account."""

    recipient: Recipient
    nonce: int | None = None
    balance: Amount | None = None
    code: bytes | None = None
    storage: Mapping[Slot, Hash32] | None = None
    replaces_storage: bool = False
    """Whether all other slots are empty. Otherwise they stay as they are."""
    precompile_to: Recipient | None = None
    """The recipient to which the precompiled contract of this one moves."""


class BlockOverrides(msgspec.Struct, frozen=True, array_like=True):
    """What to assume about a block."""

    number: int | None = None
    timestamp: int | None = None
    gas_limit: Gas | None = None
    coinbase: Recipient | None = None
    prevrandao: Hash32 | None = None
    base_fee: Amount | None = None
    blob_base_fee: Amount | None = None
    block_hashes: tuple[tuple[int, Hash32], ...] = ()
    """What BLOCKHASH returns for some numbers."""


class Overrides(msgspec.Struct, frozen=True, array_like=True):
    """Everything that a call assumes."""

    accounts: tuple[AccountOverride, ...] = ()
    block: BlockOverrides = BlockOverrides()


NO_OVERRIDES: Final[Overrides] = Overrides()

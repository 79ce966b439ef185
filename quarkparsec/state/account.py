"""An account as the state trie holds it: Ethereum's four fields and the shard key.

    rlp([nonce, balance, storage root, code hash, shard key])

The fifth field says which shard the account belongs to: shard key mod shard count. It is set when the entry is
created. Only the creation of a contract changes it, at an entry without code. Otherwise an attacker could choose the
key of somebody's future contract by sending money to its address first.

A sixth field follows only if it isn't 0: what the account spreads over the shards (`spreading`).
"""

import re
from enum import IntEnum
from typing import Final, NamedTuple

from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.errors import InvalidInput
from quarkparsec.types import Hash32, Nonce, Recipient, ShardKey, Wei

RESERVED_BYTE: Final = 0xEF
"""The first byte that no EVM code may have (EIP-3541). It starts delegations, and code in other languages
(runners.machines)."""

DELEGATION_PREFIX: Final = b"\xef\x01\x00"
"""Code of 23 bytes that starts with this names another account, whose code runs instead (EIP-7702)."""

NO_STORAGE_NO_CODE: Final = b"\xa0" + EMPTY_TRIE_ROOT + b"\xa0" + EMPTY_HASH
"""The encoded storage root and code hash of an account that has neither storage nor code, as most accounts."""

UNSEALED_ROOT: Final = Hash32(bytes(32))
"""A placeholder for the root of storage that isn't empty, but whose root isn't computed, such as storage created in
this epoch."""

_scalar_of: Final = rlp.encode_scalar


class Spread(IntEnum):
    """Whether a contract's storage is spread over all shards, or a user's future contracts will be."""

    NOTHING = 0
    STORAGE = 1
    """A contract whose storage is spread. That is never undone."""
    CREATIONS = 2
    """A user whose transactions create spread contracts."""


class Account(NamedTuple):
    """One entry of the state trie."""

    nonce: Nonce
    balance: Wei
    storage_root: Hash32
    code_hash: Hash32
    shard_key: ShardKey
    spread: Spread = Spread.NOTHING

    @property
    def has_code(self) -> bool:
        return self.code_hash != EMPTY_HASH

    @property
    def is_taken(self) -> bool:
        """Whether a contract can no longer be created here (EIP-684, EIP-7610)."""
        return bool(self.nonce) or self.has_code or self.storage_root != EMPTY_TRIE_ROOT

    @property
    def is_blank(self) -> bool:
        """Whether the account has no balance, nonce, code or storage, so that it needn't be stored."""
        return not (self.balance or self.is_taken)

    def encode(self) -> bytes:
        """Return the RLP that the state trie commits to."""
        nonce, balance, storage_root, code_hash, shard_key, spread = self
        numbers, key = _scalar_of(nonce) + _scalar_of(balance), _scalar_of(shard_key)
        last = key + _scalar_of(spread) if spread else key
        size = len(numbers) + 66 + len(last)  # always above 55, and below 256
        return b"\xf8%c%b\xa0%b\xa0%b%b" % (size, numbers, storage_root, code_hash, last)

    @classmethod
    def decode(cls, encoded: bytes) -> Account:
        """Decode an account from its RLP. Raises InvalidInput."""
        if (usual := _USUAL.fullmatch(encoded)) and encoded[1] == len(encoded) - 2:
            count, wei, root, code, key = usual.groups()
            numbers = Nonce(_number(count)), Wei(_number(wei))
            return cls(*numbers, Hash32(root), Hash32(code), ShardKey(_number(key)))
        fields = rlp.decode_list(encoded)
        spread = Spread.NOTHING
        if len(fields) == 6 and fields[5] in (b"\1", b"\2"):
            fields, spread = fields[:5], Spread(rlp.scalar(fields[5]))
        if len(fields) != 5:
            raise InvalidInput("an account must have five fields, and may have a spread mode")
        nonce, balance, storage_root, code_hash, shard_key = fields
        if not (isinstance(storage_root, bytes) and isinstance(code_hash, bytes)):
            raise InvalidInput("an account's hashes are byte strings")
        if len(storage_root) != 32 or len(code_hash) != 32:
            raise InvalidInput("an account's hashes must have 32 bytes")
        return cls(
            Nonce(rlp.scalar(nonce, bits=64)),
            Wei(rlp.scalar(balance)),
            Hash32(storage_root),
            Hash32(code_hash),
            ShardKey(rlp.scalar(shard_key, bits=32)),
            spread,
        )


def _scalar(size: int) -> bytes:
    """Return a regular expression for the RLP of a number of at most `size` bytes."""
    longer = (rb"\x%02x[^\0].{%d}" % (0x80 + length, length - 1) for length in range(size, 1, -1))
    return rb"(?:[\x01-\x80]|%b|\x81[\x80-\xff])" % b"|".join(longer)


_USUAL: Final = re.compile(
    rb"\xf8.(%b)(%b)\xa0(.{32})\xa0(.{32})(%b)" % (_scalar(8), _scalar(32), _scalar(4)), re.DOTALL
)
"""Matches the RLP of an account without the sixth field. The length in its list prefix must be checked separately."""

_PLAIN_USER: Final = re.compile(
    rb"\xf8(.)%b(%b)%b(%b)"
    % (
        _scalar(8),
        _scalar(32),
        re.escape(NO_STORAGE_NO_CODE),
        _scalar(4),
    ),
    re.DOTALL,
)


def plain_user(encoded: bytes) -> tuple[int, ShardKey] | None:
    """Return the balance and shard key of the `encoded` account if it is well-formed and has neither code nor
    storage; else None. This is faster than `Account.decode`."""
    found = _PLAIN_USER.fullmatch(encoded)
    if found is None or encoded[1] != len(encoded) - 2:
        return None
    _, balance, key = found.groups()
    return _number(balance), ShardKey(_number(key))


def _number(scalar: bytes) -> int:
    return scalar[0] if scalar[0] < 0x80 else int.from_bytes(scalar[1:], "big")


def delegate_of(code: bytes) -> Recipient | None:
    """Return the account whose code runs instead, or None if this code isn't a delegation (EIP-7702)."""
    if len(code) == 23 and code[:3] == DELEGATION_PREFIX:
        return Recipient(code[3:])
    return None


def is_portable(code: bytes) -> bool:
    """Return whether `code` is portable: it runs in the shard of whoever calls it, and not where the contract lives.

    That holds for all code that isn't for the EVM, such as Lua. Such contracts keep each user's data in that user's
    shard (chain.rows).
    """
    return code != b"" and code[0] == RESERVED_BYTE and delegate_of(code) is None

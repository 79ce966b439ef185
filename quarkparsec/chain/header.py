"""Block headers in Ethereum's Prague format: 21 fields, hash = keccak256(rlp(header)).

Tools recompute block hashes, so a header has every field that Ethereum's have, in the same order. Some have no
meaning here and are constant: there are no ommers, no proof of work, no withdrawals, no blobs and no requests
(EIP-4399, 4895, 4844, 7685). `parent_beacon_block_root` (EIP-4788) has the hash of the previous root block in a shard
block.
"""

from collections.abc import Iterator
from dataclasses import dataclass, fields
from functools import cached_property
from hashlib import sha256
from operator import itemgetter
from typing import Any, Final

from quarkparsec.chain.log import BLOOM_BYTES
from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import EMPTY_OMMERS_HASH, EMPTY_TRIE_ROOT, keccak
from quarkparsec.errors import InvalidInput
from quarkparsec.types import RECIPIENT_BYTES, Epoch, Gas, Hash32, Recipient, Wei

EMPTY_REQUESTS_HASH: Final = Hash32(sha256(b"").digest())
"""The commitment to an empty list of requests (EIP-7685)."""

ZERO_HASH: Final = Hash32(bytes(32))

_FIELDS: Final = 21
_NONCE_BYTES: Final = 8
_HASH_PREFIX: Final = b"\xa0"
_RECIPIENT_PREFIX: Final = b"\x94"

_FIXED: Final = itemgetter(0, 1, 2, 3, 4, 5, 6, 13, 14, 16, 19, 20)
"""Selects the fields that have a fixed size."""
_FIXED_BYTES: Final = (
    32,
    32,
    RECIPIENT_BYTES,
    32,
    32,
    32,
    BLOOM_BYTES,
    32,
    _NONCE_BYTES,
    32,
    32,
    32,
)
"""The sizes of the fields that `_FIXED` selects."""


@dataclass(frozen=True, kw_only=True)
class Header:
    """The header of a shard or root block. The constant fields have defaults."""

    parent_hash: Hash32
    ommers_hash: Hash32 = EMPTY_OMMERS_HASH
    coinbase: Recipient
    state_root: Hash32
    transactions_root: Hash32
    receipts_root: Hash32
    logs_bloom: bytes
    difficulty: int = 0
    number: Epoch
    gas_limit: Gas
    gas_used: Gas
    timestamp: int
    """Seconds since 1970."""
    extra_data: bytes = b""
    prevrandao: Hash32
    """The epoch's seed, in Ethereum's mixHash field."""
    nonce: bytes = bytes(_NONCE_BYTES)
    base_fee: Wei
    withdrawals_root: Hash32 = EMPTY_TRIE_ROOT
    blob_gas_used: int = 0
    excess_blob_gas: int = 0
    parent_beacon_block_root: Hash32
    requests_hash: Hash32 = EMPTY_REQUESTS_HASH

    @cached_property
    def hash(self) -> Hash32:
        """The block's hash."""
        return keccak(self._encoded)

    def encode(self) -> bytes:
        """Return the RLP of the 21 fields, in Ethereum's order."""
        return self._encoded

    @cached_property
    def _encoded(self) -> bytes:
        """The encoding. Cached, because the hash, the summary, the sealed record and the database all need it."""
        encoded = (
            _HASH_PREFIX + self.parent_hash,
            _HASH_PREFIX + self.ommers_hash,
            _RECIPIENT_PREFIX + self.coinbase,
            _HASH_PREFIX + self.state_root,
            _HASH_PREFIX + self.transactions_root,
            _HASH_PREFIX + self.receipts_root,
            rlp.encode_bytes(self.logs_bloom),
            rlp.encode_scalar(self.difficulty),
            rlp.encode_scalar(self.number),
            rlp.encode_scalar(self.gas_limit),
            rlp.encode_scalar(self.gas_used),
            rlp.encode_scalar(self.timestamp),
            rlp.encode_bytes(self.extra_data),
            _HASH_PREFIX + self.prevrandao,
            rlp.encode_bytes(self.nonce),
            rlp.encode_scalar(self.base_fee),
            _HASH_PREFIX + self.withdrawals_root,
            rlp.encode_scalar(self.blob_gas_used),
            rlp.encode_scalar(self.excess_blob_gas),
            _HASH_PREFIX + self.parent_beacon_block_root,
            _HASH_PREFIX + self.requests_hash,
        )
        return rlp.encode_sequence(encoded)

    @classmethod
    def decode(cls, encoded: bytes) -> Header:
        """Read what `encode` wrote. Raises InvalidInput for anything else."""
        return cls.from_item(rlp.decode_list(encoded))

    @classmethod
    def from_item(cls, item: rlp.Item) -> Header:
        """Read a decoded header. Raises InvalidInput."""
        values = _checked_fields(item)
        return cls(
            parent_hash=values[0],
            ommers_hash=values[1],
            coinbase=values[2],
            state_root=values[3],
            transactions_root=values[4],
            receipts_root=values[5],
            logs_bloom=values[6],
            difficulty=rlp.scalar(values[7]),
            number=Epoch(rlp.scalar(values[8], bits=64)),
            gas_limit=Gas(rlp.scalar(values[9], bits=64)),
            gas_used=Gas(rlp.scalar(values[10], bits=64)),
            timestamp=rlp.scalar(values[11], bits=64),
            extra_data=values[12],
            prevrandao=values[13],
            nonce=values[14],
            base_fee=Wei(rlp.scalar(values[15])),
            withdrawals_root=values[16],
            blob_gas_used=rlp.scalar(values[17], bits=64),
            excess_blob_gas=rlp.scalar(values[18], bits=64),
            parent_beacon_block_root=values[19],
            requests_hash=values[20],
        )


def differences(found: Header, wanted: Header) -> Iterator[str]:
    """Yield a description of each field in which the header `found` differs from the expected header `wanted`."""
    for field in fields(Header) if found != wanted else ():
        have, want = getattr(found, field.name), getattr(wanted, field.name)
        if have != want:
            yield f"{field.name} is {_show(have)}, but the epoch gives {_show(want)}"


def _show(value: object) -> object:
    return value.hex() if isinstance(value, bytes) else value


def _checked_fields(item: rlp.Item) -> list[Any]:
    """Return the 21 byte strings of a decoded header. Raises InvalidInput for a wrong count, type or size."""
    if not isinstance(item, list) or len(item) != _FIELDS:
        raise InvalidInput("a header must have 21 fields")
    if set(map(type, item)) != {bytes}:
        raise InvalidInput("a header's fields must be byte strings")
    for found, size in zip(map(len, _FIXED(item)), _FIXED_BYTES, strict=True):
        if found != size:
            raise InvalidInput(f"a header field has {found} bytes instead of {size}")
    return item

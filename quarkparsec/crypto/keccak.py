"""Keccak-256, Ethereum's hash, from safe-pysha3 where that can be loaded, else from the slower pycryptodome."""

from collections.abc import Iterable
from typing import Any, Final

from quarkparsec.primitives.libraries import OptionalLibrary
from quarkparsec.types import Hash32

with OptionalLibrary("sha3") as _library:
    from sha3 import keccak_256

    keccak_256(b"").digest()

if _library.failure:
    from Crypto.Hash.keccak import new

    def keccak_256(data: bytes) -> Any:
        return new(data=data, digest_bits=256)


def keccak(data: bytes) -> Hash32:
    """Return the 32-byte Keccak-256 hash of `data`."""
    digest: Hash32 = keccak_256(data).digest()
    return digest


def keccak_each(items: Iterable[bytes]) -> list[Hash32]:
    """Return the hash of each of `items`. This is faster than calling `keccak` in a loop."""
    return [hasher.digest() for hasher in map(keccak_256, items)]


EMPTY_HASH: Final = keccak(b"")
"""The hash of no bytes: the code hash of an account without code."""

EMPTY_TRIE_ROOT: Final = keccak(b"\x80")
"""keccak256(rlp(b'')): the root of an empty trie."""

EMPTY_OMMERS_HASH: Final = keccak(b"\xc0")
"""keccak256(rlp([])): the hash of an empty list."""

"""Rows: words that a contract keeps where their holders live.

A contract's storage is in one shard. A *row* belongs to a holder, usually a user, and is in the holder's shard. So
payments between neighbours need no other shard, and a contract can be as fast as all shards together.

A row is a word in the storage of a *row account*. There is one for each contract and holder:

    seed       keccak256(contract ‖ holder), each padded to 32 bytes
    account    the first 16 bytes of the seed ‖ the last four bytes of the holder
    slot       keccak256(seed ‖ the slot that the contract names)

The last four bytes are the home key. So the account has its home where the holder has it, and locks, loans, proofs
and splits treat it like any other. Its address is a hash: nobody can have its private key, or create a contract
there. Two pairs of contract and holder with the same 16 bytes could be found with enormous effort. That would be of
no use, because the slots depend on the whole seed.
"""

from collections.abc import Callable
from typing import Final, NamedTuple

from quarkparsec.crypto.keccak import keccak
from quarkparsec.types import SHARD_KEY_BYTES, Recipient, Slot

_SEED_BYTES: Final = 16


class RowPlace(NamedTuple):
    """Where a row is stored."""

    account: Recipient
    slot: Slot


def row_of(
    contract: Recipient, owner: Recipient, slot: bytes, hash_of: Callable[[bytes], bytes] = keccak
) -> RowPlace:
    """Return the account and the slot that store the row `slot` of `contract` for the holder `owner`.

    A transaction passes a memoizing keccak as `hash_of`.
    """
    seed = hash_of(contract.rjust(32, b"\0") + owner.rjust(32, b"\0"))
    return RowPlace(row_account(seed, owner), Slot(hash_of(seed + slot)))


def row_account(seed: bytes, owner: bytes) -> Recipient:
    """Return the row account of the holder `owner`. `seed` is the hash of the contract and the holder."""
    return Recipient(seed[:_SEED_BYTES] + owner[-SHARD_KEY_BYTES:])

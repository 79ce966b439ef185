"""Spread contracts: their code runs in the caller's shard, and their storage is divided among all shards.

Such a contract has no storage of its own. Each slot is in one of 256 *storage partitions* (`part` in names), which
are accounts without code:

    prefix   the first 19 bytes of keccak256("spread" ‖ contract)
    number   the last byte of keccak256(contract ‖ slot)
    address  prefix ‖ number

The last byte of an address decides its home shard, so partition n lives in shard n mod shard count, and locks, loans,
proofs and splits treat it like any other account. The prefix is a hash: nobody can have a partition's private key, or
create a contract there. It is as long as possible, because two contracts with one prefix could write each other's
slots. A slot keeps its name within its partition.

In the two lists of roles, a slot is an account's address, and the number is its last byte. So each role lives in its
holder's home shard (`chain.permissions.roles`).
"""

from collections.abc import Callable, Mapping
from functools import lru_cache
from typing import Final

from quarkparsec.crypto.keccak import keccak
from quarkparsec.types import (
    RECIPIENT_BYTES,
    Recipient,
    ShardId,
    ShardKey,
    Slot,
    home_key,
    shard_of,
)

SPREAD_ADDRESS: Final = Recipient((0x5350).to_bytes(RECIPIENT_BYTES, "big"))
"""A transaction whose access list names it spreads the contracts that it creates."""

SWITCH_OFF: Final = b"\x00"
SWITCH_ON: Final = b"\x01"
"""The data of a call to SPREAD_ADDRESS that makes all later transactions of its sender create spread contracts."""

DEPLOYER_LIST: Final = Recipient(bytes.fromhex("0200000000000000000000000000000000000000"))
SENDER_LIST: Final = Recipient(bytes.fromhex("0200000000000000000000000000000000000002"))

PREFIX_BYTES: Final = RECIPIENT_BYTES - 1

_ENDINGS: Final = [bytes((number,)) for number in range(256)]
"""The last bytes of a contract's partitions: as many as a chain can have shards."""


@lru_cache(maxsize=1_024)
def prefix_of(contract: Recipient) -> bytes:
    """Return the 19 bytes with which the addresses of all storage partitions of `contract` begin."""
    return keccak(b"spread" + contract)[:PREFIX_BYTES]


@lru_cache(maxsize=16_384)
def part_of(contract: Recipient, slot: Slot) -> Recipient:
    """Return the address of the storage partition that holds `slot` of the spread `contract`. Cached, because a
    transaction needs it several times."""
    deciding = slot if contract in (SENDER_LIST, DEPLOYER_LIST) else keccak(contract + slot)
    return Recipient(prefix_of(contract) + _ENDINGS[deciding[-1]])


def outbox_of(contract: Recipient, shard_key: ShardKey) -> Recipient:
    """Return the address of the account that buffers the changes which the partitions of `contract` still lack, while
    it is being spread (`shard.lanes.live_spreading`).

    The address ends with the last byte of the contract's `shard_key`, so it stays in the contract's shard through all
    splits.
    """
    return Recipient(
        keccak(b"outbox" + contract)[:PREFIX_BYTES] + _ENDINGS[shard_key % len(_ENDINGS)]
    )


def gather[Word](
    contract: Recipient,
    shard_count: int,
    words_in: Callable[[ShardId, Recipient], Mapping[Slot, Word]],
) -> dict[Slot, Word]:
    """Return the whole storage of the spread `contract`, by reading each of its 256 partitions with `words_in(shard,
    partition)`."""
    parts = (Recipient(prefix_of(contract) + ending) for ending in _ENDINGS)
    found = (words_in(shard_of(home_key(part), shard_count), part) for part in parts)
    return {slot: word for words in found for slot, word in words.items()}


def by_part[Word](
    contract: Recipient, words: Mapping[Slot, Word]
) -> dict[Recipient, dict[Slot, Word]]:
    """Group `words` of a spread contract by the storage partitions that hold them."""
    parts: dict[Recipient, dict[Slot, Word]] = {}
    for slot, word in words.items():
        parts.setdefault(part_of(contract, slot), {})[slot] = word
    return parts

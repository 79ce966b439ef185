"""The basic types: identifiers, amounts, and the arithmetic between shard keys and shards.

A *recipient* is an ordinary 20-byte Ethereum address. An *address* has 24 bytes, recipient ‖ shard key: 192 bits. It
names one account in one place. The number of shards is a power of two, and a shard has all keys that are congruent to
its id: `shard id = shard key mod shard count`. So doubling the number splits each shard in two and moves nothing else
(QuarkChain's rule).
"""

from enum import IntEnum
from typing import NamedTuple, NewType

from quarkparsec.errors import InvalidInput

Recipient = NewType("Recipient", bytes)
"""20 bytes: keccak256(public key)[12:], or a contract's address."""

Hash32 = NewType("Hash32", bytes)
"""32 bytes of keccak256."""

Slot = NewType("Slot", bytes)
"""A storage key: 32 bytes, big-endian. Not an int, because attackers could choose ints that make a dict quadratic."""

ShardKey = NewType("ShardKey", int)
"""uint32. It determines an account's shard for every number of shards."""

ShardId = NewType("ShardId", int)
"""0 ≤ shard id < shard count."""

Epoch = NewType("Epoch", int)
"""The number of an epoch, in which the whole cluster makes one block, and so also of that block. 0 is genesis."""

Wei = NewType("Wei", int)
Gas = NewType("Gas", int)
Nonce = NewType("Nonce", int)

RECIPIENT_BYTES = 20
SLOT_BYTES = 32
SELECTOR_BYTES = 4
"""A selector is the beginning of a call's data, and names the function."""
WORD_MAX = 2**256 - 1
SHARD_KEY_BYTES = 4
ADDRESS_BYTES = RECIPIENT_BYTES + SHARD_KEY_BYTES
SHARD_KEY_MAX = 2**32 - 1


class Address(NamedTuple):
    """A 192-bit address: a recipient under a shard key."""

    recipient: Recipient
    shard_key: ShardKey

    def encode(self) -> bytes:
        """Return the 24 bytes recipient ‖ shard key, big-endian."""
        return self.recipient + self.shard_key.to_bytes(SHARD_KEY_BYTES, "big")

    @classmethod
    def decode(cls, encoded: bytes) -> Address:
        """Read 24 bytes. Raises InvalidInput for any other length."""
        if len(encoded) != ADDRESS_BYTES:
            raise InvalidInput(f"an address has {ADDRESS_BYTES} bytes, not {len(encoded)}")
        recipient = Recipient(encoded[:RECIPIENT_BYTES])
        return cls(recipient, ShardKey(int.from_bytes(encoded[RECIPIENT_BYTES:], "big")))


class Lane(IntEnum):
    """A phase of an epoch. The next one begins when all shards have finished it."""

    SWEEP = 0
    """Garbage collection: entries that a split has left behind are reduced or deleted."""
    IN_SHARD = 1
    """Transactions that need no other shard are executed."""
    TICKETS = 2
    """Transactions that need several shards are executed, under locks."""
    TRANSFERS = 3
    """Shards send money to other shards."""
    CREDITS = 4
    """Shards receive the money of lane 3, and the coinbase receives the fees."""


class Fingerprint(NamedTuple):
    """A position in the serial order of all transactions. Later ones are greater."""

    epoch: Epoch
    lane: int
    n: int


class Stage(IntEnum):
    """A transaction's progress. Before COMMITTED, its epoch can still be aborted, which returns it to the txpool."""

    REFUSED = 0
    """The transaction left the pool without being executed, and must be submitted again."""
    ADMITTED = 1
    """The transaction waits in a pool, in memory, and a crash may lose it."""
    ORDERED = 2
    """The transaction has a place in the order of the current epoch."""
    EXECUTED = 3
    """The transaction has a receipt that isn't visible yet."""
    SEALED = 4
    """The transaction's shard block is durable. The shard doesn't know yet whether the root block is."""
    COMMITTED = 5
    """The transaction is final."""


class LockType(IntEnum):
    """How a ticket locks an entry. WRITE includes READ."""

    READ = 0
    """Shared with other readers."""
    WRITE = 1
    """Exclusive."""


def home_key(recipient: Recipient) -> ShardKey:
    """Return an account's default shard key: the last four bytes of `recipient`."""
    return ShardKey(int.from_bytes(recipient[-SHARD_KEY_BYTES:], "big"))


def shard_of(key: ShardKey, shard_count: int) -> ShardId:
    """Return the shard that holds `key`. `shard_count` must be a power of two."""
    return ShardId(key & (shard_count - 1))


def is_shard_count(count: int) -> bool:
    """Return whether `count` is a possible number of shards: a power of two, up to the number of shard keys."""
    return 0 < count <= SHARD_KEY_MAX + 1 and count & (count - 1) == 0


class Demand(IntEnum):
    """Whether a block had time for all transactions that could be in it."""

    MET = 0
    """No transaction was left out for lack of time."""
    PUT_OFF = 1
    """Some heavy transactions were deferred to a later epoch. The base fee doesn't fall meanwhile."""
    UNMET = 2
    """The block ran out of time, so it counts as full."""

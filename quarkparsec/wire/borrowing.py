"""What a transaction borrows from other shards, and what it gives back.

A *need* names something that a transaction touches and its own shard doesn't have. The agent locks it where it lives,
and brings a *copy*. After the transaction, the copies that it changed go back the same way. Blocks store copies in
the legs of their bodies (`chain/legs.py`).

Locks are as fine as the EVM's access lists. A key is

    recipient               nonce, balance and the hash of the code
    recipient ‖ slot        one word of storage
    recipient ‖ b"c"        the code itself. It never changes, so a shard that has it once needs no lock for it
    WHOLE_SHARD_KEY         everything in the shard. Every ticket shares this lock, unless one has it for writing

A transaction can also add to a row (`chain.rows`) that it neither reads nor borrows. Such a *row credit* travels like
money.
"""

from typing import Annotated, Final

from msgspec import Meta, Struct

from quarkparsec.codec.rlp import scalar_bytes
from quarkparsec.types import RECIPIENT_BYTES, LockType, Recipient, ShardKey, Slot, home_key

SLOT_KEY_BYTES: Final = RECIPIENT_BYTES + 32

WHOLE_SHARD_KEY: Final = b"all entries of the shard"
"""The key that stands for the whole shard. Its length is that of no other key."""

PAGE_SLOTS_MAX: Final = 256
"""The most words in a `Page`. Reading this many takes about as long as a round trip."""

RecipientField = Annotated[Recipient, Meta(min_length=RECIPIENT_BYTES, max_length=RECIPIENT_BYTES)]
SlotField = Annotated[Slot, Meta(min_length=32, max_length=32)]
WordField = Annotated[bytes, Meta(max_length=32)]
KeyField = Annotated[bytes, Meta(min_length=RECIPIENT_BYTES, max_length=SLOT_KEY_BYTES)]
ShardKeyField = Annotated[ShardKey, Meta(ge=0, lt=2**32)]


class Need(Struct, frozen=True, order=True, array_like=True):
    """Something that a transaction needs from another shard."""

    key: KeyField
    shard_key: ShardKeyField
    """Where the account lives, as far as is known."""
    lock_type: LockType = LockType.READ

    @property
    def recipient(self) -> Recipient:
        return Recipient(self.key[:RECIPIENT_BYTES])


class EntryCopy(Struct, frozen=True, array_like=True):
    """Some of an account, on its way to another shard."""

    recipient: RecipientField
    account: bytes
    """The account as the state trie has it; b"" if there is no account."""
    is_reference: bool = False
    """Whether this is a forwarding pointer: the account is a contract under the key in `account`, or if that is
    empty, a user at home."""
    slots: tuple[tuple[SlotField, WordField], ...] = ()
    code: bytes = b""
    """The code, only if it was asked for, or is new."""


class Page(Struct, frozen=True, array_like=True):
    """A request for stored words that a run hasn't reached yet (`state.paging`)."""

    prefix: Annotated[bytes, Meta(min_length=RECIPIENT_BYTES - 1, max_length=RECIPIENT_BYTES)]
    """An account's address, or what the addresses of a spread contract's partitions begin with."""
    after: Annotated[bytes, Meta(max_length=SLOT_KEY_BYTES)]
    """The recipient ‖ slot at which the last page has ended; b"" for the first."""
    count: Annotated[int, Meta(ge=1, le=PAGE_SLOTS_MAX)]


class RowCredit(Struct, frozen=True, order=True, array_like=True, gc=False):
    """What is added to a row in another shard."""

    recipient: RecipientField
    """The account of the row."""
    slot: SlotField
    word: WordField

    @classmethod
    def of(cls, key: bytes, amount: int) -> RowCredit:
        """Add `amount` to the row with the key recipient ‖ slot."""
        recipient, slot = Recipient(key[:RECIPIENT_BYTES]), Slot(key[RECIPIENT_BYTES:])
        return cls(recipient, slot, scalar_bytes(amount))

    @property
    def amount(self) -> int:
        return int.from_bytes(self.word, "big")

    @property
    def need(self) -> Need:
        """The lock with which a transaction could make the addition itself. Rows are always at home."""
        return Need(self.recipient + self.slot, home_key(self.recipient), LockType.WRITE)


def code_key_of(recipient: Recipient) -> bytes:
    """Return the key of a contract's code."""
    return recipient + b"c"


def is_code(key: bytes) -> bool:
    """Return whether a key names a contract's code."""
    return len(key) == RECIPIENT_BYTES + 1


def is_slot(key: bytes) -> bool:
    """Return whether a key names a word of storage."""
    return len(key) == SLOT_KEY_BYTES

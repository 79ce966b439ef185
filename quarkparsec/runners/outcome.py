"""The result of running a transaction: Done, NeedKeys or Failed.

*Done*: the transaction was valid and is in the block, whether or not its code succeeded. *NeedKeys*: it needs
entries of other shards; lock them there, and run it again with copies. *Failed*: the block can't include it. After
NeedKeys and Failed, the journal is as it was before.
"""

from collections.abc import Callable
from typing import Final, NamedTuple

from msgspec import Struct

from quarkparsec.chain.log import Log
from quarkparsec.chain.transaction import Transaction
from quarkparsec.types import Gas, Recipient, Slot, Wei
from quarkparsec.wire.borrowing import Need, RowCredit

FAILURE: Final = 0
SUCCESS: Final = 1


class Done(Struct, frozen=True, gc=False):
    """The facts of the receipt, and what other shards have to know."""

    status: int
    """1 if the outermost frame succeeded, else 0."""
    gas_used: Gas
    """The gas that is paid for: after refunds, and at least the floor of EIP-7623."""
    tip: Wei
    """gas used × what the coinbase gets per gas. It isn't credited yet: lane 4 pays the coinbase once per epoch."""
    logs: tuple[Log, ...]
    output: bytes
    """What the outermost frame returned or reverted with. For a creation, the new code."""
    contract: Recipient | None
    """The address of the created contract, even if the creation failed. None for a call."""
    error: str | None
    """Why the outermost frame failed, as geth words it, or None."""
    abandoned_gas: Gas = Gas(0)
    """The abandoned gas that the block's entry records; only set in the replay of an old block (`trial`)."""
    row_credits: tuple[RowCredit, ...] = ()
    """The credits that the transaction adds to rows when the block ends."""
    callees: tuple[Recipient, ...] = ()
    """The accounts that contracts have called, created or left their money to, in ascending order."""


class NeedKeys(NamedTuple):
    """The transaction needs entries that live in other shards."""

    needs: tuple[Need, ...]
    gas_used: Gas
    """Gas that this abandoned run used."""
    written: frozenset[bytes] = frozenset()
    """The accounts and slots that it had written, whether it lacked them or not."""


class Failed(NamedTuple):
    """The outcome of a transaction that this block can't include."""

    reason: str
    """The error message, in geth's words."""
    is_final: bool
    """Whether no other block can include it either, unless the state changes."""


Outcome = Done | NeedKeys | Failed

BatchCall = tuple[Transaction, int, int, bytes]
"""A call for the interpreter in a `batch`: the gas of its outermost frame, its gas price, and its target's code."""

ReadWord = Callable[[Recipient, Slot], int | None]
"""Returns a storage word as it was before the batch, or None if a call that reads it can't run in a batch."""


class BatchResult(Struct, frozen=True, gc=False, array_like=True):
    """The interpreter's result for one call in a batch."""

    error: str | None
    gas_left: int
    output: bytes
    refund: int
    logs: tuple[Log, ...]
    callees: tuple[Recipient, ...]
    changed: dict[bytes, bytes]
    """recipient ‖ slot → the new word."""
    accessed: list[bytes]
    """What the call has made warm, also in frames that failed; empty unless that was asked for, or is enough
    for a walk (`state.walks`)."""

"""The host interface: what a machine that runs contracts may do during one call.

A machine is chosen by the first bytes of a contract's code. It sees nothing but its host: so fees, refunds, receipts,
borrowed entries and calls between contracts of different machines are the same for all machines.

Every method pays for what it does before it does it. It raises OutOfGas, WriteProtection in a static call, and
KeysNeeded if the transaction lacks something of another shard. A machine must let these errors pass.
"""

from typing import Any, NamedTuple, Protocol

from quarkparsec.runners.block_context import BlockContext
from quarkparsec.types import Hash32, Recipient


class CallReturn(NamedTuple):
    """The result of a call that a contract has made."""

    succeeded: bool
    output: bytes
    """What it returned or reverted with."""


class Host(Protocol):
    """The environment of one running call."""

    gas: int
    """The remaining gas."""
    output: bytes
    """What the call returns or reverts with. The machine sets it."""

    @property
    def code(self) -> bytes:
        """The contract's code, or init code."""

    @property
    def data(self) -> bytes:
        """The call's input. The first read costs as much as copying it in the EVM."""

    @property
    def caller(self) -> Recipient: ...

    @property
    def contract(self) -> Recipient:
        """The account whose storage and balance the program uses."""

    @property
    def value(self) -> int:
        """The wei that were sent with the call."""

    @property
    def origin(self) -> Recipient:
        """The sender of the transaction."""

    @property
    def gas_price(self) -> int: ...

    @property
    def block(self) -> BlockContext: ...

    @property
    def translations(self) -> dict[bytes, Any]:
        """A cache for what machines derive from codes. It lasts until the transaction ends, and survives failed
        frames."""

    def consume_gas(self, amount: int) -> None:
        """Pay `amount`."""

    def hash_pair(self, first: bytes, second: bytes) -> Hash32:
        """Return the keccak256 of the words `first` ‖ `second`, at the EVM's price.

        Use this to compute the slots of mappings, as Solidity does: `hash_pair(key, slot of the mapping)`. The host
        records the inputs, so that it can predict the slots of other calls of the same function.
        """

    def load(self, slot: Hash32) -> int:
        """Return a word of the contract's own storage."""

    def store(self, slot: Hash32, word: int) -> None:
        """Set a word of the contract's own storage."""

    def load_row(self, holder: Recipient, slot: Hash32) -> int:
        """Return the word in `slot` of the contract's row for `holder`, which is stored in the shard of `holder`."""

    def store_row(self, holder: Recipient, slot: Hash32, word: int) -> None:
        """Set `slot` of the contract's row for `holder`, which is stored in the shard of `holder`, to `word`."""

    def credit_row(self, holder: Recipient, slot: Hash32, amount: int) -> None:
        """Add `amount` to `slot` of the contract's row for `holder`, without reading it.

        The sum appears when the block ends, or at once if the row is local. It wraps at 2^256, so the caller must
        know that no sum gets that high, as a token does from its supply.
        """

    def balance(self, recipient: Recipient) -> int:
        """Return an account's balance, in wei."""

    def has_code(self, recipient: Recipient) -> bool:
        """Return whether an account is a contract."""

    def call(
        self,
        to: Recipient,
        data: bytes,
        *,
        value: int = 0,
        gas: int | None = None,
        is_static: bool = False,
    ) -> CallReturn:
        """Call the contract `to`, or pay an account. Without `gas`, forward all but one 64th of the remaining gas."""

    def log(self, topics: tuple[Hash32, ...], data: bytes) -> None:
        """Emit an event."""

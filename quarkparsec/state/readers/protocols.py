"""The interfaces that a journal needs from its readers.

A reader makes the working copy of an account when that is first wanted, and gives the same `Entry` from then on. What
it can't find, it notes in `missing`. That raises KeysNeeded, unless the run may continue with a placeholder.
"""

from collections.abc import Iterable, Mapping
from typing import Protocol

from quarkparsec.state.entry import Entry
from quarkparsec.state.missing import Missing
from quarkparsec.types import Address, Hash32, Recipient, ShardKey, Slot


class AccountReader(Protocol):
    """Finds the accounts whose nonces and balances a transaction uses."""

    @property
    def entries(self) -> Mapping[Recipient, Entry]:
        """The accounts that are found, and that the running transaction sees."""

    @property
    def codes(self) -> dict[Hash32, bytes]:
        """The codes that aren't committed yet. The journal adds those that it deploys."""

    @property
    def named(self) -> Mapping[Recipient, ShardKey]:
        """The accounts that the running transaction names with a key other than their home key."""

    @property
    def missing(self) -> Missing:
        """The entries that the running transaction has needed and not found."""

    def begin(self, named: Iterable[Address]) -> bool:
        """Start a transaction. Returns whether it may see different accounts than the previous one."""

    def find(self, recipient: Recipient) -> Entry:
        """Load an account that isn't in `entries` yet. Raises KeysNeeded."""

    def has_word(self, recipient: Recipient, slot: Slot) -> bool:
        """Return whether `slot` of `recipient` is available, so that reading it records nothing as missing."""

    def have_same_home_shard(self, one: Recipient, other: Recipient) -> bool:
        """Return whether two recipients have their homes in the same shard."""

    def is_placeholder(self, recipient: Recipient) -> bool:
        """Return whether an account in `entries` is only a guess."""

    def is_vacant(self, entry: Entry) -> bool:
        """Return whether `entry` is a user account of another shard, of which only the nonce is left here. A payment
        to it assigns it a new shard key."""

    def hidden_by(self, entry: Entry) -> Entry | None:
        """Return this shard's own entry that a new contract at the borrowed `entry` would replace, or None."""


class ContractReader(Protocol):
    """Finds codes and words."""

    @property
    def spread_slots(self) -> dict[bytes, Recipient]:
        """partition ‖ slot → contract, for the slots of spread contracts that the running transaction has used."""

    def begin(self) -> object:
        """Start a transaction."""

    def contract(self, recipient: Recipient) -> Entry:
        """Return an entry with the code hash of `recipient`. It may be a forwarding pointer, whose balance is wrong.
        Raises KeysNeeded."""

    def code(self, contract: Entry) -> bytes:
        """Return the code of the entry `contract`, which the method of that name has returned; b"" if it has none.
        Raises KeysNeeded."""

    def holder(self, recipient: Recipient, slot: Slot) -> Entry:
        """Return the entry that stores `slot` of `recipient`: the account itself, or a storage partition if it is a
        spread contract. Raises KeysNeeded."""

    def load_word(self, holder: Entry, slot: Slot) -> int:
        """Load a slot that isn't in the holder's storage yet, and return its word. Raises KeysNeeded."""

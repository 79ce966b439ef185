"""Redirects a spread contract's slots to its storage partitions (`spreading`). That needs only a forwarding
pointer to the contract.
"""

from typing import Final

from quarkparsec.state.account import Spread
from quarkparsec.state.entry import Entry
from quarkparsec.state.readers.borrowed import BorrowedReader
from quarkparsec.state.spreading import part_of
from quarkparsec.types import RECIPIENT_BYTES, Recipient, Slot

_STORAGE: Final = Spread.STORAGE


class SpreadReader:
    """A `ContractReader` that remembers which slots of spread contracts the running transaction has used."""

    def __init__(self, below: BorrowedReader) -> None:
        self.spread_slots: Final[dict[bytes, Recipient]] = {}
        self.contract: Final = below.contract
        self.code: Final = below.code
        self.load_word: Final = below.load_word
        self._below: Final = below
        self._entries: Final = below.entries
        self._referred: Final[set[Recipient]] = set()
        """The spread contracts whose forwarding pointers the running transaction has found."""

    def begin(self) -> None:
        self.spread_slots.clear()
        self._referred.clear()

    def holder(self, recipient: Recipient, slot: Slot) -> Entry:
        """Return the entry that stores `slot` of `recipient`: the account itself or, for a spread contract, a storage
        partition, whose use is recorded. Raises KeysNeeded."""
        entry = self._entries.get(recipient)
        if entry is None and recipient not in self._referred:
            reference = self._below.reference(recipient)
            if reference is not None and reference.spread is _STORAGE:
                self._referred.add(recipient)
            else:
                entry = self._below.find(recipient, slot)
        if entry is not None and entry.spread is not _STORAGE:
            return entry
        part = part_of(recipient, slot)
        self.spread_slots[part + slot] = recipient
        return self._entries.get(part) or self._below.find(part, slot)

    def used_parts(self) -> set[bytes]:
        """Return the addresses of the storage partitions in which the running transaction has used slots."""
        return {key[:RECIPIENT_BYTES] for key in self.spread_slots}

"""Finds the slots of a spread contract in other accounts, its parts (`spreading`). A reference to it suffices."""

from __future__ import annotations

from typing import Final

from quarkparsec.state.account import Spread
from quarkparsec.state.entry import Entry
from quarkparsec.state.readers.borrowed import BorrowedReader
from quarkparsec.state.spreading import part_of
from quarkparsec.types import RECIPIENT_BYTES, Recipient, Slot


class SpreadReader:
    """A `ContractReader` that remembers which slots of spread contracts the running transaction has used."""

    def __init__(self, below: BorrowedReader) -> None:
        self.spread_slots: Final[dict[bytes, Recipient]] = {}
        self.begin: Final = self.spread_slots.clear
        self.contract: Final = below.contract
        self.code: Final = below.code
        self.load_word: Final = below.load_word
        self._below: Final = below
        self._entries: Final = below.entries

    def holder(self, recipient: Recipient, slot: Slot) -> Entry:
        """The account's own entry, or a part. Raises KeysNeeded."""
        entry = self._entries.get(recipient)
        if entry is None:
            entry = self._below.reference(recipient)
            if entry is None or entry.spread is not Spread.STORAGE:
                entry = self._below.find(recipient, slot)
        if not entry.spread or entry.spread is not Spread.STORAGE:  # the first test is faster
            return entry
        part = part_of(recipient, slot)
        self.spread_slots[part + slot] = recipient
        return self._entries.get(part) or self._below.find(part, slot)

    def used_parts(self) -> set[bytes]:
        """The accounts in which the running transaction has used slots of spread contracts."""
        return {key[:RECIPIENT_BYTES] for key in self.spread_slots}

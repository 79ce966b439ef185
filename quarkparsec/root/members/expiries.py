"""Checks the expiry of recorded proposals against a member's own clock.

The producer chooses the timestamps, and may keep them in the past. So a valid block can record a proposal long after
its expiry. A member doesn't help to certify a block that may be one of those. It can't tell it from an honest block
that it was away for, so it goes on once the others have certified the block, or its operator accepts it.
"""

from __future__ import annotations

from typing import Final

from quarkparsec.chain.members.proposals import approved_in
from quarkparsec.codec.times import time_text
from quarkparsec.interfaces.store import Reader
from quarkparsec.root.members.certifier import Certifier
from quarkparsec.root.store import RootStore
from quarkparsec.types import Epoch

GRACE_S: Final = 300
"""How long after the expiry a member still signs. Clocks differ, and a block takes time to arrive."""


def accepting(number: int) -> str:
    """What an operator runs to accept a block at which its member waits."""
    return f"`quarkparsec add-key member` again with `--accept {number}`"


class Expiries:
    """The blocks of one leading master's chain that record a proposal with an expiry."""

    def __init__(self, reader: Reader, certifier: Certifier) -> None:
        self.clock_s: int | None = None
        """The wall clock's time, once it has been read."""
        self._chain: Final = RootStore(reader)
        self._certifier: Final = certifier
        self._searched = 0
        self._expiries: Final[dict[int, int]] = {}

    def obstacle(self, signed: int) -> str:
        """Why a key that has signed this block signs no later one; "" if it may."""
        for number in self._late():
            if number > signed:
                return (
                    f"block {number} records a proposal that expired at {time_text(self._expiries[number])}, before "
                    "this member could sign it, so the block may be backdated. If the change is still wanted, run "
                    f"{accepting(number)}; if not, appoint another producer before that block"
                )
        return ""

    def accept(self, number: int) -> bool:
        """The operator agrees to a block. Returns whether that was late."""
        if is_late := number in self._late():
            del self._expiries[number]
        return is_late

    def _late(self) -> list[int]:
        self._search()
        return sorted(
            number
            for number, expires in self._expiries.items()
            if number > self._certifier.certificates.certified
            and (self.clock_s is None or self.clock_s >= expires + GRACE_S)
        )

    def _search(self) -> None:
        """New rules begin after each block that records a proposal, so only their last blocks are read."""
        number: int = self._certifier.head
        while number > self._searched and (block := self._chain.block(Epoch(number))):
            if (change := approved_in(block.upcoming)) and change.expires:
                self._expiries[number] = change.expires
            number = min(number, block.rules.since) - 1 if block.rules else 0
        self._searched = self._certifier.head

"""The state that a tracer reads.

A tracer wants to know more than the transaction has used: the code of a contract whose balance it has read, or the
balance of one whose code it has run. A shard's block doesn't have that if the contract lives in another shard, so a
tracer gets it from there. Reading changes nothing for the transactions that run afterwards.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, NamedTuple, Protocol, TypeVar

from quarkparsec.state.history_contract import HISTORY_ADDRESS, HISTORY_NONCE
from quarkparsec.state.missing import KeysNeeded
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Address, Recipient, Slot

_Value = TypeVar("_Value")


class BalanceAndNonce(NamedTuple):
    """The part of an account that can change without a new code or a write to its storage."""

    balance: int = 0
    nonce: int = 0


class OtherShards(Protocol):
    """What a shard's block lacks of the accounts that the traced transaction has used."""

    def balance_and_nonce(self, recipient: Recipient) -> BalanceAndNonce | None:
        """An account that the transaction could use without borrowing it; None for any other."""

    def code(self, contract: Address) -> bytes:
        """The code of a contract that the transaction has borrowed without it."""


class Coinbase(NamedTuple):
    """The account that gets the tip of the traced transaction (`calls.coinbase`)."""

    recipient: Recipient
    unpaid_tips: int = 0
    """What earlier transactions have earned it, and its balance doesn't have yet."""
    read: Callable[[], tuple[BalanceAndNonce, bytes]] | None = None
    """Gives its account and its code, if the journal may lack them."""


class TracedState:
    """Reads a journal. An answer is None if it is about something that the transaction ran out of gas for."""

    def __init__(
        self,
        working: WorkingState,
        others: OtherShards | None = None,
        coinbase: Coinbase | None = None,
    ) -> None:
        """`others`: None if the journal has the accounts of all shards."""
        self.working: Final = working
        self.journal: Final = working.journal
        self._others: Final = others
        self.coinbase: Final = coinbase

    def balance_and_nonce(self, recipient: Recipient) -> BalanceAndNonce | None:
        entry = self._if_present(lambda: self.journal.entry(recipient))
        if entry is not None:
            return BalanceAndNonce(entry.balance, self.journal.nonce(recipient))
        found = None if self._others is None else self._others.balance_and_nonce(recipient)
        if found is not None and recipient == HISTORY_ADDRESS and self.working.has_history:
            return found._replace(nonce=found.nonce or HISTORY_NONCE)
        return found

    def code(self, recipient: Recipient) -> bytes | None:
        code = self._if_present(lambda: self.journal.code(recipient))
        if code is not None or self._others is None:
            return code
        key = self._if_present(lambda: self.journal.key_of_code(recipient))
        return None if key is None else self._others.code(Address(recipient, key))

    def word(self, recipient: Recipient, slot: Slot) -> int | None:
        return self._if_present(lambda: self.journal.storage(recipient, slot))

    def _if_present(self, read: Callable[[], _Value]) -> _Value | None:
        # A scouting run would put a stand-in into the journal, and count as one that has missed something.
        missing = self.working.borrowed.missing
        was_scouting, missing.is_scouting = missing.is_scouting, False
        try:
            return read()
        except KeysNeeded:
            return None
        finally:
            missing.is_scouting = was_scouting

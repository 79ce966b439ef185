"""Guesses for what a run lacks of other shards. Each is noted as `missing`, so the run counts for nothing."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from quarkparsec.state.account import Account
from quarkparsec.state.entry import Entry
from quarkparsec.state.missing import Missing, StaleCopies
from quarkparsec.state.resolving import next_key
from quarkparsec.types import Recipient, ShardKey, Slot
from quarkparsec.wire.borrowing import Need, code_key_of


class StandIns:
    """Answers from stale copies, and otherwise as if nothing were there. Each answer may raise KeysNeeded instead."""

    def __init__(self, owns: Callable[[ShardKey], bool], stale: StaleCopies | None) -> None:
        self.missing: Final = Missing()
        self._owns: Final = owns
        self._stale: Final = stale

    def account(
        self, recipient: Recipient, reference: Account | None, slot: Slot | None, *, is_user: bool
    ) -> Entry:
        """An account, of which `slot` is wanted next. `reference`: where it lives, if that is known.

        `is_user`: whether another shard has said that it knows of no such contract.
        """
        account = reference
        if self._stale is not None and not is_user:
            stale = self._stale.contract(recipient)
            is_same = stale and (reference is None or reference.shard_key == stale.shard_key)
            if stale and is_same and not self._owns(stale.shard_key):
                account = stale
        shard_key = next_key(recipient, account)
        keys = (recipient,) if slot is None else (recipient, recipient + slot)
        self.missing.note(*[Need(key, shard_key) for key in keys])
        return Entry(recipient, account, shard_key)

    def word(self, holder: Entry, slot: Slot) -> int:
        """A word of an account that is borrowed without it, or is a stand-in itself."""
        self.missing.note(Need(holder.recipient + slot, holder.shard_key))
        return 0 if self._stale is None else self._stale.word(holder.recipient, slot)

    def code(self, contract: Entry) -> bytes:
        """A code that this shard has never had."""
        # Both from where the contract lives: a transaction gets one copy of an account, from one shard.
        keys = contract.recipient, code_key_of(contract.recipient)
        self.missing.note(*[Need(key, contract.shard_key) for key in keys])
        return b"" if self._stale is None else self._stale.code(contract.recipient)

    def no_code(self, stand_in: Entry) -> bytes:
        """The code of a stand-in that has none. The real account may have some."""
        self.missing.note(Need(code_key_of(stand_in.recipient), stand_in.shard_key))
        return b""

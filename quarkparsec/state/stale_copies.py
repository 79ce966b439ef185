"""What a shard has last seen of other shards' entries. It may have changed since.

A run that lacks an entry goes on with a stand-in, to find out what else it needs (`missing`). With an empty stand-in,
a swap would stop at the first reserve or allowance of zero, and find one thing at a time. With a stale copy, it
nearly always takes its real path to the end. No result depends on this, because such a run counts for nothing.
"""

from __future__ import annotations

from typing import Final

from quarkparsec.cache import Cache
from quarkparsec.state.account import Account, delegate_of
from quarkparsec.state.borrowed_accounts import account_of
from quarkparsec.types import Recipient, Slot
from quarkparsec.wire.borrowing import EntryCopy

CONTRACTS_MAX: Final = 4_096
CODES_MAX: Final = 64
"""A code is only needed here until a transaction that has borrowed it is in a block."""
WORDS_MAX: Final = 50_000
"""Each takes about 200 bytes."""

UNSEEN_AMOUNT: Final = 2**96
"""Stands in for a value of a mapping. Most are balances and allowances, and this much is enough for most calls."""

_SMALL_SLOT: Final = bytes(24)
"""The start of a slot that is a variable's position, and not a hash."""


class StaleCopies:
    """Of contracts and their storage. Users' accounts hardly ever decide a transaction's path."""

    def __init__(self) -> None:
        self._contracts: Final[Cache[Recipient, Account]] = Cache(CONTRACTS_MAX)
        self._codes: Final[Cache[Recipient, bytes]] = Cache(CODES_MAX)
        self._words: Final[Cache[bytes, bytes]] = Cache(WORDS_MAX)

    def remember(self, copy: EntryCopy) -> None:
        """Keep what another shard has lent."""
        recipient, account = copy.recipient, account_of(copy)
        if account is None or not account.has_code or delegate_of(copy.code) is not None:
            self._contracts.pop(recipient)
        else:
            self._contracts.put(recipient, account)
            if copy.code:
                self._codes.put(recipient, copy.code)
        for slot, word in copy.slots:
            self._words.put(recipient + slot, word)

    def contract(self, recipient: Recipient) -> Account | None:
        """A contract's account, which also says where it lives."""
        return self._contracts.get(recipient)

    def code(self, recipient: Recipient) -> bytes:
        return self._codes.get(recipient) or b""

    def word(self, recipient: Recipient, slot: Slot) -> int:
        """The word in a slot, or a guess if it has never been seen."""
        word = self._words.get(recipient + slot)
        if word is None:
            return 0 if slot.startswith(_SMALL_SLOT) else UNSEEN_AMOUNT
        return int.from_bytes(word, "big")

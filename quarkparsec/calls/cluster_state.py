"""The accounts of all shards after one epoch, as one state. So a call finds everything, wherever it runs.

Each account is looked for in this shard first, and then where that refers to (`state.resolving`).

An account that a call names with a shard key is a user's account under that key, unless it is a contract: that is the
same under every key.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Final

from quarkparsec.crypto.keccak import keccak
from quarkparsec.queries.accounts import Lend
from quarkparsec.runners.block_context import STUB_HASH
from quarkparsec.state.account import Account
from quarkparsec.state.copies import account_of
from quarkparsec.state.resolving import next_key, resolve
from quarkparsec.state.view import ShardView
from quarkparsec.state.visibility import is_contract
from quarkparsec.types import Address, Epoch, Hash32, Recipient, ShardKey, Slot, home_key
from quarkparsec.wire.borrowing import EntryCopy

AskShard = Callable[[Lend], EntryCopy]
"""Asks another shard."""


class ClusterState:
    """A `StateSource` for the journal of a call."""

    def __init__(
        self, here: ShardView, epoch: Epoch, ask: AskShard, named: Iterable[Address] = ()
    ) -> None:
        """The state after `epoch`. `here` has the part of the shard where the call runs.

        `named`: accounts that the call names together with shard keys.
        """
        self._here: Final = here
        self._epoch: Final = epoch
        self._ask: Final = ask
        self._named: Final = {
            recipient: key for recipient, key in named if key != home_key(recipient)
        }
        self._keys: Final[dict[Recipient, ShardKey]] = {}
        """Under which keys accounts were found. The others are in this shard."""
        self._codes: Final[dict[Hash32, bytes]] = {}
        """Codes that came from other shards."""
        self.words_here: Final[dict[bytes, int]] = {}
        """Words of `here` that were read in advance, by recipient ‖ slot."""
        self.missed_count = 0
        """Words of `here` that were not."""

    def account(self, recipient: Recipient) -> Account | None:
        found = self._where_it_lives(recipient)
        key = self._named.get(recipient)
        if key is None or (found is not None and is_contract(found, self.code)):
            return found
        return _account_in(self._lent(recipient, key, with_code=True))

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        """A word of an account that has been read before."""
        key = self._keys.get(recipient)
        if key is None or self._here.place.owns(key):
            known = self.words_here.get(recipient + slot)
            if known is not None:
                return known
            self.missed_count += 1
            return self._here.storage(recipient, slot)
        ((_, word),) = self._ask(Lend(recipient, key, self._epoch, (slot,))).slots
        return int.from_bytes(word, "big")

    def code(self, code_hash: Hash32) -> bytes:
        """The code of an account that has been read before."""
        code = self._codes.get(code_hash)
        return self._here.code(code_hash) if code is None else code

    def _where_it_lives(self, recipient: Recipient) -> Account | None:
        copy = Lend(recipient, home_key(recipient), self._epoch).lent_by(self._here)

        def ask(key: ShardKey) -> EntryCopy:
            nonlocal copy
            # Whoever knows where a contract lives also has its code, except before a migration.
            reference = account_of(copy)
            with_code = reference is None or reference.code_hash == STUB_HASH
            copy = self._lent(recipient, key, with_code=with_code)
            return copy

        if copy.is_reference:
            resolve(recipient, next_key(recipient, account_of(copy)), ask)
        return _account_in(copy)

    def _lent(self, recipient: Recipient, key: ShardKey, *, with_code: bool) -> EntryCopy:
        """What the shard of a key has of an account."""
        self._keys[recipient] = key
        query = Lend(recipient, key, self._epoch, with_code=with_code)
        if self._here.place.owns(key):
            return query.lent_by(self._here)
        copy = self._ask(query)
        if copy.code:
            self._codes[keccak(copy.code)] = copy.code
        return copy


def _account_in(copy: EntryCopy) -> Account | None:
    """The account in a copy, unless that only says where it lives."""
    return Account.decode(copy.account) if copy.account and not copy.is_reference else None

"""The accounts of all shards after one epoch, as one state. So a call finds everything, wherever it runs.

Each account is looked for in this shard first, and then where that refers to (`state.resolving`).

An account that a call names with a shard key is a user's account under that key, unless it is a contract: that is the
same under every key.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Final

from quarkparsec.calls.known_state import KnownState
from quarkparsec.crypto.keccak import keccak
from quarkparsec.queries.accounts import Lend
from quarkparsec.runners.block_context import STUB_HASH
from quarkparsec.state.account import Account
from quarkparsec.state.copies import account_of
from quarkparsec.state.resolving import next_key, resolve
from quarkparsec.state.tables import ACCOUNT, CODE, STORAGE
from quarkparsec.state.view import ShardView
from quarkparsec.state.visibility import is_contract
from quarkparsec.types import (
    RECIPIENT_BYTES,
    Address,
    Epoch,
    Hash32,
    Recipient,
    ShardKey,
    Slot,
    home_key,
)
from quarkparsec.wire.borrowing import EntryCopy

AskShard = Callable[[Lend], EntryCopy]
"""Asks another shard."""


class StandIn(EntryCopy, frozen=True):
    """An empty answer that a scouting run gets instead of the shard's (`scouting`). It is never cached."""


class ClusterState:
    """A `StateSource` for the journal of a call."""

    def __init__(
        self,
        here: ShardView,
        epoch: Epoch,
        ask: AskShard,
        named: Iterable[Address] = (),
        known: KnownState | None = None,
    ) -> None:
        """The state after `epoch`. `here` has the part of the shard where the call runs.

        `named`: accounts that the call names together with shard keys. `known`: what earlier calls have read.
        """
        self._here: Final = here
        self._epoch: Final = epoch
        self._ask: Final = ask
        self._known: Final = known
        self._named: Final = {
            recipient: key for recipient, key in named if key != home_key(recipient)
        }
        self._keys: Final[dict[Recipient, ShardKey]] = {}
        """Under which keys accounts were found. The others are in this shard."""
        self._codes: Final[dict[Hash32, bytes]] = {}
        """Codes that came from other shards."""
        self._owners: Final[dict[Hash32, Address]] = {}
        """For the codes of known accounts, one that has each. This shard may lack them."""
        self._words_here: Final[dict[bytes, int]] = {}
        """Words of `here` that were read in advance, by recipient ‖ slot."""
        self.missed_count = 0
        """Words that had to be read one by one."""

    def account(self, recipient: Recipient) -> Account | None:
        if self._known is not None and (value := self._known.get(ACCOUNT + recipient)):
            self._keys[recipient] = value.shard_key
            if value.account is not None:
                self._owners[value.account.code_hash] = Address(recipient, value.shard_key)
            return value.account
        found = self._where_it_lives(recipient)
        key = self._named.get(recipient)
        if key is None or (found is not None and is_contract(found, self.code)):
            return found
        return _account_in(self._lent(recipient, key, with_code=True))

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        """A word of an account that has been read before."""
        known, row = self._known, STORAGE + recipient + slot
        key = self._keys.get(recipient)
        is_here = key is None or self._here.place.owns(key)
        if is_here and (word := self._words_here.get(recipient + slot)) is not None:
            return word
        if known is not None and (value := known.get(row)):
            return value.word
        self.missed_count += 1
        if key is None or is_here:
            word = self._here.storage(recipient, slot)
        else:
            copy = self._ask(Lend(recipient, key, self._epoch, (slot,)))
            word = int.from_bytes(copy.slots[0][1], "big")
            if isinstance(copy, StandIn):
                return word
        if known is not None and key is not None:
            known.put_word(row, key, word)
        return word

    def code(self, code_hash: Hash32) -> bytes:
        """The code of an account that has been read before."""
        code = self._codes.get(code_hash)
        if code is None and self._known is not None:
            code = self._known.codes.get(CODE + code_hash)
        if code is not None:
            return code
        owner = self._owners.get(code_hash)
        if owner is None or self._here.place.owns(owner.shard_key):
            return self._here.code(code_hash)
        return self._lent(*owner, with_code=True).code

    def read_ahead(
        self, keys: Iterable[bytes], read_here: Callable[[list[bytes]], dict[bytes, int]]
    ) -> None:
        """Get words that will probably be wanted, by recipient ‖ slot, with one query for each shard."""
        known, here, away = self._known, [], []
        for key in keys:
            if known is None or not known.get(STORAGE + key):
                holder = known and known.get(ACCOUNT + key[:RECIPIENT_BYTES])
                if holder and not self._here.place.owns(holder.shard_key):
                    away.append((STORAGE + key, holder.shard_key))
                else:
                    here.append(key)
        self._words_here.update(read_here(here))
        if known is not None:
            known.fetch(away)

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
        account = _account_in(copy)
        if self._known is not None and not (copy.is_reference or isinstance(copy, StandIn)):
            self._known.put_account(recipient, account)
            self._keys[recipient] = home_key(recipient) if account is None else account.shard_key
        return account

    def _lent(self, recipient: Recipient, key: ShardKey, *, with_code: bool) -> EntryCopy:
        """What the shard of a key has of an account."""
        self._keys[recipient] = key
        query = Lend(recipient, key, self._epoch, with_code=with_code)
        if self._here.place.owns(key):
            return query.lent_by(self._here)
        copy = self._ask(query)
        if copy.code:
            code_hash = keccak(copy.code)
            self._codes[code_hash] = copy.code
            if self._known is not None:
                self._known.codes.put(CODE + code_hash, copy.code)
        return copy


def _account_in(copy: EntryCopy) -> Account | None:
    """The account in a copy, unless that only says where it lives."""
    return None if copy.is_reference else account_of(copy)

"""The accounts of all shards after one epoch, as one state. So a call finds everything, wherever it runs.

Each account is looked for in the call's own shard first, and then where that refers to, or at its home
(`state.visibility`).

An account that a call names with a shard key is a user's account under that key, unless it is a contract: that is the
same under every key.

A spread contract appears as a plain one, whose words come straight from the rows of its parts. So a call reads none
of the parts' accounts, which nearly every block changes. A contract stays spread if the call overrides one of its
parts. So do the lists of roles, because permissions are read from their parts.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from quarkparsec.shard.calls.past_shard import PastShards
from quarkparsec.shard.calls.state_reader import StateReader
from quarkparsec.state.account import UNSEALED_ROOT, Account, Spread
from quarkparsec.state.spreading import DEPLOYER_LIST, PREFIX_BYTES, SENDER_LIST, prefix_of
from quarkparsec.state.visibility import is_contract
from quarkparsec.types import Address, Recipient, ShardKey, Slot, home_key
from quarkparsec.wire.overrides import AccountOverride

_PREFIXES_OF_ROLES: Final = prefix_of(SENDER_LIST), prefix_of(DEPLOYER_LIST)


class ClusterState:
    """A `StateSource` for the journal of a call."""

    def __init__(
        self,
        shards: StateReader | PastShards,
        named: Iterable[Address] = (),
        overridden: Iterable[AccountOverride] = (),
    ) -> None:
        """`named`: accounts that the call names together with shard keys."""
        self.code: Final = shards.code
        self._shards: Final = shards
        self._named: Final = dict(named)
        self._unjoined: Final = {account.recipient[:PREFIX_BYTES] for account in overridden}
        """The prefixes of the parts that are read as accounts."""
        self._unjoined.update(_PREFIXES_OF_ROLES)
        self._keys: Final[dict[Recipient, ShardKey]] = {}
        """The keys of the accounts that were found."""
        self.joined: Final[set[Recipient]] = set()
        """The spread contracts among those accounts that appear as plain ones."""

    def account(self, recipient: Recipient) -> Account | None:
        home = home_key(recipient)
        asked: list[ShardKey] = []
        found, key = self._look(recipient, ShardKey(self._shards.place.shard_id), home, home)
        while key is not None and key not in asked:
            asked.append(key)
            found, key = self._look(recipient, key, key, home)
        named = self._named.get(recipient, home)
        if named != home and not (found and is_contract(found, self.code)):
            found, _ = self._look(recipient, named, named, home)
        if found is None:
            return None
        self._keys[recipient] = found.shard_key
        if found.spread is not Spread.STORAGE or prefix_of(recipient) in self._unjoined:
            return found
        self.joined.add(recipient)
        return found._replace(spread=Spread.NOTHING, storage_root=UNSEALED_ROOT)

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        """A word of an account that has been found before."""
        if recipient in self.joined:
            return self._shards.spread_word(recipient, slot)
        return self._shards.word(recipient, self._keys[recipient], slot)

    def _look(
        self, recipient: Recipient, where: ShardKey, key: ShardKey, home: ShardKey
    ) -> tuple[Account | None, ShardKey | None]:
        """The account, if the shard of `where` would lend it under `key`; otherwise the key to try next, if any."""
        entry, count = self._shards.entry(recipient, where), self._shards.place.shard_count
        is_home = home % count == where % count
        if entry is None:
            return None, None if is_home else home
        if entry.shard_key % count != where % count:
            return None, entry.shard_key if is_home or entry.has_code else home
        if is_home or entry.shard_key == key or is_contract(entry, self.code):
            return entry, None
        return None, home

"""A unified view of all shards' accounts after one epoch, so that a call finds every account wherever it runs.

An account is looked up in the call's own shard first, and then by following a forwarding pointer, or at its home
(`state.visibility`). A gateway has no shard of its own. It begins where it knows a contract to live, and otherwise at
the home.

If a call names an account with an explicit shard key, it gets the user's account under that key. A contract is the
same under every key.

A spread contract is *joined*: it appears as a plain contract, whose words come straight from the rows of its storage
partitions. So a call reads none of the partitions' accounts, which nearly every block changes. A contract stays
spread if the call overrides one of its partitions. So do the role lists, because permissions are read from their
partitions.
"""

from collections.abc import Iterable
from typing import Final

from quarkparsec.shard.calls.past_shard import PastShards
from quarkparsec.shard.calls.state_reader import ShardRows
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
        shards: ShardRows | PastShards,
        named: Iterable[Address] = (),
        overridden: Iterable[AccountOverride] = (),
    ) -> None:
        """`named`: the accounts that the call names with explicit shard keys. `overridden`: its state overrides."""
        self.code: Final = shards.code
        self._shards: Final = shards
        self._named: Final = dict(named)
        self._unjoined: Final = {account.recipient[:PREFIX_BYTES] for account in overridden}
        """The address prefixes of the storage partitions that are read as separate accounts."""
        self._unjoined.update(_PREFIXES_OF_ROLES)
        self._keys: Final[dict[Recipient, ShardKey]] = {}
        """The shard key of each account that `account` has found."""
        self.joined: Final[set[Recipient]] = set()
        """The spread contracts found so far that are presented as plain contracts."""

    def account(self, recipient: Recipient) -> Account | None:
        """Find the account of `recipient` in whichever shard it lives. Return None if it doesn't exist."""
        home = home_key(recipient)
        tried_keys: list[ShardKey] = []
        first, known = ShardKey(self._shards.place.shard_id), self._shards.contract_keys
        if known is not None and not self._named:
            first = home if (key := known.get(recipient)) is None else key
        found, key = self._look_up(recipient, first, home, home)
        while key is not None and key not in tried_keys:
            tried_keys.append(key)
            found, key = self._look_up(recipient, key, key, home)
        named = self._named.get(recipient, home)
        if named != home and not (found and is_contract(found, self.code)):
            found, _ = self._look_up(recipient, named, named, home)
        if found is None:
            return None
        self._keys[recipient] = found.shard_key
        if found.spread is not Spread.STORAGE or prefix_of(recipient) in self._unjoined:
            return found
        self.joined.add(recipient)
        return found._replace(spread=Spread.NOTHING, storage_root=UNSEALED_ROOT)

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        """Return a storage word of `recipient`, which `account` must have found before."""
        if recipient in self.joined:
            return self._shards.spread_word(recipient, slot)
        return self._shards.word(recipient, self._keys[recipient], slot)

    def _look_up(
        self, recipient: Recipient, where: ShardKey, key: ShardKey, home: ShardKey
    ) -> tuple[Account | None, ShardKey | None]:
        """Look `recipient` up in the shard of the key `where`. `home` is the recipient's home key.

        Return (account, None) if that shard has the account that is meant under `key`. Otherwise return (None, the
        key to try next), or (None, None) if the account doesn't exist.
        """
        entry, count = self._shards.entry(recipient, where), self._shards.place.shard_count
        is_home = home % count == where % count
        if entry is None:
            return None, None if is_home else home
        if entry.shard_key % count != where % count:
            return None, entry.shard_key if is_home or entry.has_code else home
        if is_home or entry.shard_key == key or is_contract(entry, self.code):
            return entry, None
        return None, home

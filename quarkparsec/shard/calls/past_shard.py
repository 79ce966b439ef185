"""Reconstructs the state of a shard from before a split, from the shards that it has become: its *successors*.

A successor keeps the history only of the entries that it still owns. Garbage collection after the split reduces the
other entries (`state/visibility.py`) or removes them, and deletes their storage. So for an earlier epoch, a successor
returns the whole entry, a reduced entry that names the owner's key, or nothing. In the last case, any other successor
may own the entry.
"""

from collections.abc import Iterable, Sequence
from typing import Final

from quarkparsec.shard.calls.state_reader import ShardRows
from quarkparsec.shard.queries.accounts import Lend
from quarkparsec.state.account import Account
from quarkparsec.state.place import Place
from quarkparsec.types import Address, Hash32, Recipient, ShardId, ShardKey, Slot, shard_of
from quarkparsec.wire.borrowing import EntryCopy


class PastShards:
    """The state of all shards after a reader's epoch, divided into the `shard_count` shards of that time."""

    contract_keys: Final = None

    def __init__(self, reader: ShardRows, shard_count: int) -> None:
        self.word: Final = reader.word
        self.spread_word: Final = reader.spread_word
        self.code: Final = reader.code
        self._reader: Final = reader
        self._shard_count: Final = shard_count
        self._shards: Final[dict[ShardId, PastShard]] = {}
        self.own: Final = self.shard(ShardKey(reader.place.shard_id))
        """The past shard from which the reader's own shard descends."""
        self.place: Final = self.own.place

    def entry(self, recipient: Recipient, key: ShardKey) -> Account | None:
        """Return the entry of `recipient` in the past shard that owned `key`."""
        return self.shard(key).account(recipient)

    def lend(self, query: Lend) -> EntryCopy:
        """Return what the past shard that owned the key of `query` would have answered."""
        return query.lent_by(self.shard(query.shard_key))

    def code_of(self, contract: Address) -> bytes:
        """Return the code of `contract`, read from the shard where it lives."""
        return self.lend(Lend(*contract, self._reader.epoch, with_code=True)).code

    def shard(self, key: ShardKey) -> PastShard:
        """Return the past shard that owned `key`."""
        shard_id = shard_of(key, self._shard_count)
        if shard_id not in self._shards:
            place = Place(shard_id, self._shard_count)
            self._shards[shard_id] = PastShard(place, self._reader)
        return self._shards[shard_id]


class PastShard:
    """A `ShardView` of one past shard. If the shard hasn't been split since, it is its own only successor."""

    def __init__(self, place: Place, reader: ShardRows) -> None:
        self.place: Final = place
        self.is_local: Final = reader.place.shard_id % place.shard_count == place.shard_id
        """Whether the reader's own shard is one of this shard's successors."""
        self.code: Final = reader.code
        self._reader: Final = reader
        ids = range(place.shard_id, reader.place.shard_count, place.shard_count)
        successors = (reader.place._replace(shard_id=ShardId(shard_id)) for shard_id in ids)
        self._successors: Final = sorted(
            successors, key=lambda successor: successor != reader.place
        )
        """The reader's own shard comes first, because a hit there saves queries to the others."""
        self._accounts: Final[dict[Recipient, Account | None]] = {}
        self._code_hashes: Final[set[Hash32]] = set()

    def expect(self, recipients: Iterable[Recipient]) -> None:
        """Prefetch the accounts of `recipients` in bulk, if the shard has several successors to query."""
        if len(self._successors) > 1:
            self._load(
                [
                    recipient
                    for recipient in dict.fromkeys(recipients)
                    if recipient not in self._accounts
                ]
            )

    def account(self, recipient: Recipient) -> Account | None:
        if recipient not in self._accounts:
            self._load([recipient])
        return self._accounts[recipient]

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        account = self.account(recipient)
        return 0 if account is None else self._reader.word(recipient, account.shard_key, slot)

    def knows_code(self, code_hash: Hash32) -> bool:
        """Return whether an account with `code_hash` has been loaded from this shard."""
        return code_hash in self._code_hashes

    def _load(self, recipients: Sequence[Recipient]) -> None:
        """Load the entries of `recipients`: query each successor for those still unknown, or that it owns."""
        found: dict[Recipient, Account | None] = dict.fromkeys(recipients)
        for successor in self._successors:
            wanted = [
                recipient
                for recipient, account in found.items()
                if account is None or successor.owns(account.shard_key)
            ]
            entries = self._reader.entries(successor.shard_id, wanted)
            for recipient, account in zip(wanted, entries, strict=True):
                if account is not None:
                    found[recipient] = account
                    self._code_hashes.add(account.code_hash)
        self._accounts.update(found)

"""The state of a shard from before a split, put together from the shards that it has become: its *successors*.

A successor keeps the history only of the entries that it still owns. Of the others, the sweep leaves the reduced form
(`state/visibility.py`), or nothing, and their storage is deleted. So whatever one successor shows of an
earlier epoch is the entry itself, a form of it that names its key, or nothing. Then any other one may own it.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from quarkparsec.shard.calls.state_reader import StateReader
from quarkparsec.shard.queries.accounts import Lend
from quarkparsec.state.account import Account
from quarkparsec.state.place import Place
from quarkparsec.types import Address, Hash32, Recipient, ShardId, ShardKey, Slot, shard_of
from quarkparsec.wire.borrowing import EntryCopy


class PastShards:
    """All shards after the epoch of a reader, when there were `shard_count`."""

    def __init__(self, reader: StateReader, shard_count: int) -> None:
        self.word: Final = reader.word
        self.spread_word: Final = reader.spread_word
        self.code: Final = reader.code
        self._reader: Final = reader
        self._shard_count: Final = shard_count
        self._shards: Final[dict[ShardId, PastShard]] = {}
        self.own: Final = self.shard(ShardKey(reader.place.shard_id))
        """The shard of which the reader's own is a successor."""
        self.place: Final = self.own.place

    def entry(self, recipient: Recipient, key: ShardKey) -> Account | None:
        """What the shard of a key had of an account."""
        return self.shard(key).account(recipient)

    def lend(self, query: Lend) -> EntryCopy:
        """What the shard with the query's key would have answered."""
        return query.lent_by(self.shard(query.shard_key))

    def code_of(self, contract: Address) -> bytes:
        """The code of a contract, from the shard where it lives."""
        return self.lend(Lend(*contract, self._reader.epoch, with_code=True)).code

    def shard(self, key: ShardKey) -> PastShard:
        """The shard that had a key."""
        shard_id = shard_of(key, self._shard_count)
        if shard_id not in self._shards:
            place = Place(shard_id, self._shard_count)
            self._shards[shard_id] = PastShard(place, self._reader)
        return self._shards[shard_id]


class PastShard:
    """A `ShardView` of one of them. If it hasn't been split since, it is its own only successor."""

    def __init__(self, place: Place, reader: StateReader) -> None:
        self.place: Final = place
        self.is_at_hand: Final = reader.place.shard_id % place.shard_count == place.shard_id
        """Whether the present shard is one of its successors."""
        self.code: Final = reader.code
        self._reader: Final = reader
        ids = range(place.shard_id, reader.place.shard_count, place.shard_count)
        successors = (reader.place._replace(shard_id=ShardId(each)) for each in ids)
        self._successors: Final = sorted(successors, key=lambda each: each != reader.place)
        """The one at hand comes first, because it spares queries to the others."""
        self._accounts: Final[dict[Recipient, Account | None]] = {}
        self._code_hashes: Final[set[Hash32]] = set()

    def expect(self, recipients: Iterable[Recipient]) -> None:
        """Read accounts in advance, if that saves queries: each successor is asked for many at once."""
        if len(self._successors) > 1:
            self._load([each for each in dict.fromkeys(recipients) if each not in self._accounts])

    def account(self, recipient: Recipient) -> Account | None:
        if recipient not in self._accounts:
            self._load([recipient])
        return self._accounts[recipient]

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        account = self.account(recipient)
        return 0 if account is None else self._reader.word(recipient, account.shard_key, slot)

    def knows_code(self, code_hash: Hash32) -> bool:
        """Whether an account with this code has been read."""
        return code_hash in self._code_hashes

    def _load(self, recipients: Sequence[Recipient]) -> None:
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

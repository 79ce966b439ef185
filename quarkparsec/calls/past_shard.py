"""The state of a shard from before a split, put together from the shards that it has become: its *successors*.

A successor keeps the history only of the entries that it still owns. Of the others, the sweep leaves the reduced form
(`state/visibility.py`), or nothing, and their storage is deleted. So whatever one successor shows of an
earlier epoch is the entry itself, a form of it that names its key, or nothing. Then any other one may own it.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, Final, Protocol

from quarkparsec.queries.accounts import READ_ACCOUNTS_MAX, Lend, ReadAccounts
from quarkparsec.queries.query import Query, Result
from quarkparsec.state.account import Account
from quarkparsec.state.place import Place
from quarkparsec.state.view import StateView
from quarkparsec.types import Address, Epoch, Hash32, Recipient, ShardId, ShardKey, Slot, shard_of
from quarkparsec.wire.borrowing import EntryCopy


class AskAny(Protocol):
    """Asks another shard any query that names a shard or a key."""

    def __call__(self, query: Query[Any, Result], /) -> Result: ...


class PastShards:
    """All shards after an epoch, when there were `shard_count`. `here` is that epoch in one of the present shards."""

    def __init__(self, here: StateView, epoch: Epoch, shard_count: int, ask: AskAny) -> None:
        self._here: Final = here
        self._epoch: Final = epoch
        self._shard_count: Final = shard_count
        self._ask: Final = ask
        self._shards: Final[dict[ShardId, PastShard]] = {}
        self.own: Final = self.shard(ShardKey(here.place.shard_id))
        """The shard of which `here` is a successor."""

    def lend(self, query: Lend) -> EntryCopy:
        """What the shard with the query's key would have answered."""
        if self._shard_count == self._here.place.shard_count:
            return self._ask(query)
        return query.lent_by(self.shard(query.shard_key))

    def code(self, contract: Address) -> bytes:
        """The code of a contract, from the shard where it lives."""
        return self.lend(Lend(*contract, self._epoch, with_code=True)).code

    def shard(self, key: ShardKey) -> PastShard:
        """The shard that had a key."""
        shard_id = shard_of(key, self._shard_count)
        if shard_id not in self._shards:
            place = Place(shard_id, self._shard_count)
            self._shards[shard_id] = PastShard(place, self._here, self._epoch, self._ask)
        return self._shards[shard_id]


class PastShard:
    """A `ShardView` of one of them. If it hasn't been split since, it is its own only successor."""

    def __init__(self, place: Place, here: StateView, epoch: Epoch, ask: AskAny) -> None:
        self.place: Final = place
        self.is_at_hand: Final = here.place.shard_id % place.shard_count == place.shard_id
        """Whether the present shard is one of its successors."""
        self._here: Final = here
        self._epoch: Final = epoch
        self._ask: Final = ask
        ids = range(place.shard_id, here.place.shard_count, place.shard_count)
        successors = (here.place._replace(shard_id=ShardId(each)) for each in ids)
        self._successors: Final = sorted(successors, key=lambda each: each != here.place)
        """The one at hand comes first, because it spares queries to the others."""
        self._accounts: Final[dict[Recipient, Account | None]] = {}
        self._contracts: Final[dict[Hash32, tuple[Recipient, ShardKey]]] = {}
        """For each code, an account that has it."""
        self._codes: Final[dict[Hash32, bytes]] = {}

    def expect(self, recipients: Iterable[Recipient]) -> None:
        """Read accounts in advance, if that saves queries: each successor is asked for many at once."""
        if len(self._successors) > 1:
            wanted = [each for each in dict.fromkeys(recipients) if each not in self._accounts]
            for start in range(0, len(wanted), READ_ACCOUNTS_MAX):
                self._load(wanted[start : start + READ_ACCOUNTS_MAX])

    def account(self, recipient: Recipient) -> Account | None:
        if recipient not in self._accounts:
            self._load([recipient])
        return self._accounts[recipient]

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        account = self.account(recipient)
        if account is None:
            return 0
        if self._here.place.owns(account.shard_key):
            return self._here.storage(recipient, slot)
        ((_, word),) = self._ask(Lend(recipient, account.shard_key, self._epoch, (slot,))).slots
        return int.from_bytes(word, "big")

    def knows_code(self, code_hash: Hash32) -> bool:
        """Whether an account with this code has been read."""
        return code_hash in self._contracts

    def code(self, code_hash: Hash32) -> bytes:
        """The code of an account that has been read before. Every successor has it, because code is never deleted."""
        if self.is_at_hand:
            return self._here.code(code_hash)
        if code_hash not in self._codes:
            query = Lend(*self._contracts[code_hash], self._epoch, with_code=True)
            self._codes[code_hash] = self._ask(query).code
        return self._codes[code_hash]

    def _load(self, recipients: Sequence[Recipient]) -> None:
        found: dict[Recipient, Account | None] = dict.fromkeys(recipients)
        for successor in self._successors:
            wanted = [
                recipient
                for recipient, account in found.items()
                if account is None or successor.owns(account.shard_key)
            ]
            for recipient, account in zip(wanted, self._read(successor, wanted), strict=True):
                if account is not None:
                    found[recipient] = account
                    self._contracts[account.code_hash] = recipient, account.shard_key
        self._accounts.update(found)

    def _read(self, successor: Place, recipients: list[Recipient]) -> Sequence[Account | None]:
        if successor == self._here.place or not recipients:
            return list(map(self._here.account, recipients))
        return self._ask(ReadAccounts(successor.shard_id, self._epoch, recipients))

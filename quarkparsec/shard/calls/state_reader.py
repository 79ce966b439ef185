"""The reader through which every call and trace gets accounts, words and codes, from any shard.

It looks into the cache (`row_cache`). Otherwise it reads the database of the query's *own* shard, or asks another.

It also fetches ahead. In a *trial* (`scouting`, `batch`), a row that isn't at hand gets an empty *stand-in*,
and is noted as missing. Then each shard is asked for all its missing rows at once. Rows in use that a new block has
changed are missing, too. Only what a shard has answered is kept, so a wrong guess changes no answer.

The predicted words of spread contracts need no trial, because a slot tells its shard. All shards are asked together.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Any, Final, Protocol

from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT, keccak
from quarkparsec.errors import Elsewhere, QuarkparsecError, Unavailable
from quarkparsec.limits import ASKED_AT_ONCE_MAX, LENT_AT_ONCE_MAX, SCOUTED_CODE_BYTES_MAX
from quarkparsec.primitives.store import Reader
from quarkparsec.shard.calls.row_cache import Row, RowCache
from quarkparsec.shard.queries.accounts import (
    READ_ACCOUNTS_MAX,
    Lend,
    LendMany,
    ReadAccounts,
    ReadChangedKeys,
    ReadWords,
)
from quarkparsec.shard.queries.query import Query, Result
from quarkparsec.state.account import Account
from quarkparsec.state.copies import account_of
from quarkparsec.state.spreading import part_of
from quarkparsec.state.tables import ACCOUNT, STORAGE
from quarkparsec.state.view import StateView
from quarkparsec.types import (
    RECIPIENT_BYTES,
    Epoch,
    Hash32,
    Nonce,
    Recipient,
    ShardId,
    ShardKey,
    Slot,
    Wei,
    home_key,
)
from quarkparsec.wire.borrowing import EntryCopy

_SLOT_START: Final = len(STORAGE) + RECIPIENT_BYTES


class AskAny(Protocol):
    """Asks a shard any query that names a shard or a key."""

    def __call__(self, query: Query[Any, Result], /) -> Result: ...


AskWords = Callable[[list[ReadWords]], list[list[int]]]
"""Asks several shards at once. One that fails gives no words."""


class StateReader:
    """The rows of all shards after one epoch, for one query. Reads raise Elsewhere, Unavailable, PrunedHistory."""

    def __init__(
        self,
        snapshot: Reader,
        ask: AskAny,
        cache: RowCache,
        shard_count: int,
        epoch: int,
        *,
        fetches_ahead: bool = False,
        ask_words: AskWords = lambda _: [],
    ) -> None:
        """`snapshot`: of the own shard's database. Fetching ahead only pays if that is in another process."""
        self.view: Final = StateView(snapshot, Epoch(epoch))
        self.place: Final = self.view.place
        if self.place.shard_count != shard_count:
            raise Elsewhere(f"shard {self.place.shard_id} was split")
        cache.use_shards(shard_count)
        self._shard_count: Final[Any] = shard_count
        self.snapshot: Final = snapshot
        self.ask: Final = ask
        self._ask_words: Final = ask_words
        self.cache: Final = cache
        self.epoch: Final = Epoch(epoch)
        self.fetches_ahead: Final = fetches_ahead
        self._stands_in: Callable[[ShardId], bool] | None = None
        self.missing: Final[dict[Row, ShardKey]] = {}
        """The rows for which the present trial has got stand-ins, with the keys under which to ask for them."""
        self.rows: Final[dict[Row, Any]] = {}
        """What this query has got. The cache may be too small for all of it."""
        self.single_words = 0
        """How many words had to be read one by one."""
        self.has_missed_spread_word = False
        """Whether a word of a spread contract was wanted before it had been fetched from another shard."""
        self._codes: Final[dict[Hash32, bytes]] = {}
        self._code_bytes = 0
        self._owners: Final[dict[Hash32, tuple[Recipient, ShardId, ShardKey]]] = {}
        """For each code, an account that has it, the shard that has shown it, and its key."""

    def before(self) -> StateReader:
        """A reader of the state before this epoch."""
        return StateReader(self.snapshot, self.ask, self.cache, self._shard_count, self.epoch - 1)

    def entry(self, recipient: Recipient, key: ShardKey) -> Account | None:
        """What the shard of a key has of an account. Another shard hides users under its other keys."""
        row = key % self._shard_count, ACCOUNT + recipient
        if row not in self.rows and not self._has(row, key):
            if self._is_put_off(row, key):
                return Account(Nonce(0), Wei(0), EMPTY_TRIE_ROOT, EMPTY_HASH, key)
            if row[0] == self.place.shard_id:
                self._keep(row, self.view.account(recipient))
            else:  # the home has the code, wherever the contract lives
                lend = Lend(recipient, key, self.epoch, with_code=key == home_key(recipient))
                self._keep_copy(row[0], self.ask(lend))
        entry: Account | None = self.rows.get(row)
        if entry is not None and entry.code_hash not in self._owners:
            self._owners[entry.code_hash] = recipient, row[0], entry.shard_key
        return entry

    def entries(self, shard_id: ShardId, recipients: Sequence[Recipient]) -> list[Account | None]:
        """What a shard has of some accounts, under whichever keys. Another one is asked for many at once."""
        key = ShardKey(shard_id)
        wanted = [each for each in recipients if not self._has((shard_id, ACCOUNT + each), key)]
        if shard_id != self.place.shard_id:
            self._fetch_entries(shard_id, wanted)
        return [self.entry(each, key) for each in recipients]

    def word(self, recipient: Recipient, key: ShardKey, slot: Slot) -> int:
        """A word of an account that lives under a key."""
        row = key % self._shard_count, STORAGE + recipient + slot
        if row not in self.rows and not self._has(row, key):
            if self._is_put_off(row, key):
                return 0
            self.single_words += 1
            if row[0] == self.place.shard_id:
                self._keep(row, self.view.storage(recipient, slot))
            else:
                self._keep_copy(row[0], self.ask(Lend(recipient, key, self.epoch, (slot,))))
        word: int = self.rows[row]
        return word

    def spread_word(self, contract: Recipient, slot: Slot) -> int:
        """A word of a contract that is spread after this epoch."""
        part, misses = part_of(contract, slot), self.single_words + len(self.missing)
        key = home_key(part)
        word = self.word(part, key, slot)
        if self.single_words + len(self.missing) > misses and not self.place.owns(key):
            self.has_missed_spread_word = True
        return word

    def fetch_spread_words(self, keys: Iterable[bytes]) -> None:
        """Get words of spread contracts that will probably be wanted, by contract ‖ slot."""
        queries = self.spread_queries(keys)
        for start in range(0, len(queries), ASKED_AT_ONCE_MAX):
            some = queries[start : start + ASKED_AT_ONCE_MAX]
            for query, words in zip(some, self._ask_words(some), strict=False):
                self.keep_words(query, words)

    def spread_queries(self, keys: Iterable[Any]) -> list[ReadWords]:
        """The queries for those words of spread contracts, by contract ‖ slot, that aren't at hand."""
        wanted = defaultdict[ShardId, list[bytes]](list)
        with suppress(Unavailable):  # only a wrong guess may have led to that shard
            for contract_and_slot in keys:
                slot = contract_and_slot[RECIPIENT_BYTES:]
                part = part_of(contract_and_slot[:RECIPIENT_BYTES], slot)
                key = home_key(part)
                row = key % self._shard_count, STORAGE + part + slot
                is_far = self.fetches_ahead or row[0] != self.place.shard_id
                if is_far and row not in self.rows and not self._has(row, key):
                    wanted[row[0]].append(part + slot)
        return [
            ReadWords(shard_id, self.epoch, some[start : start + LENT_AT_ONCE_MAX])
            for shard_id, some in wanted.items()
            for start in range(0, len(some), LENT_AT_ONCE_MAX)
        ]

    def keep_words(self, query: ReadWords, words: list[int]) -> None:
        """Take what a shard has answered to one of the `spread_queries`."""
        for key, word in zip(query.keys, words, strict=False):
            self._keep((query.shard_id, STORAGE + key), word)

    def expect_words(self, recipient: Recipient, key: ShardKey, slots: Sequence[Slot]) -> None:
        """In a trial, note those words of an account as missing that aren't at hand."""
        shard_id, prefix = key % self._shard_count, STORAGE + recipient
        for slot in slots:
            if not self._has(row := (shard_id, prefix + slot), key):
                self.missing[row] = key

    def code(self, code_hash: Hash32) -> bytes:
        """The code of an entry that has been read, or one of the own shard. Raises Corrupt if that lacks it."""
        code = self._codes.get(code_hash) or self.cache.codes.get(code_hash)
        if code is None:
            owner = self._owners.get(code_hash)
            if owner is None or owner[1] == self.place.shard_id:
                code = self.view.code(code_hash)
            else:
                recipient, shard_id, key = owner
                if key % self._shard_count != shard_id:  # it was a reference
                    key = ShardKey(shard_id)
                copy = self.ask(Lend(recipient, key, self.epoch, with_code=True))
                code, code_hash = copy.code, keccak(copy.code)
            self._keep_code(code_hash, code)
        return code

    @contextmanager
    def trial(self, stands_in: Callable[[ShardId], bool]) -> Iterator[None]:
        """Give a stand-in for a shard's row whenever `stands_in` says so, and fetch all those rows at the end."""
        self._stands_in = stands_in
        try:
            yield
            self._fetch(self.missing, with_code=True)
        finally:
            self._stands_in = None
            self.missing.clear()

    def _fetch(self, rows: Mapping[Row, ShardKey], *, with_code: bool) -> None:
        """Get rows that will probably be wanted, with as few queries to each shard as it allows. Raises nothing."""
        by_shard = defaultdict[ShardId, list[tuple[bytes, ShardKey]]](list)
        for (shard_id, name), key in rows.items():
            by_shard[shard_id].append((name, key))
        for shard_id, wanted in by_shard.items():
            # The shard may be away, and only a wrong guess may have led to it.
            with suppress(QuarkparsecError):
                for start in range(0, len(wanted), LENT_AT_ONCE_MAX):
                    lends = self._lends(wanted[start : start + LENT_AT_ONCE_MAX], with_code)
                    self._fetch_from(shard_id, lends)

    def _lends(self, wanted: list[tuple[bytes, ShardKey]], with_code: bool) -> list[Lend]:
        """The queries for some rows of a shard: one for each account, with all its words."""
        slots = defaultdict[tuple[Any, ShardKey], list[Any]](list)
        for name, key in wanted:
            of_account = slots[name[len(STORAGE) : _SLOT_START], key]
            if slot := name[_SLOT_START:]:
                of_account.append(slot)
        return [
            Lend(to, key, self.epoch, tuple(some), with_code and not some and key == home_key(to))
            for (to, key), some in slots.items()
        ]

    def _fetch_from(self, shard_id: ShardId, lends: list[Lend]) -> None:
        while lends and self._code_bytes < SCOUTED_CODE_BYTES_MAX:
            copies = self.ask(LendMany(shard_id, lends))
            for copy in copies:
                self._keep_copy(shard_id, copy)
            self._fetch_entries(shard_id, [each.recipient for each in copies if _may_hide(each)])
            lends = lends[len(copies) :]

    def _fetch_entries(self, shard_id: ShardId, recipients: list[Recipient]) -> None:
        for start in range(0, len(recipients), READ_ACCOUNTS_MAX):
            query = ReadAccounts(
                shard_id, self.epoch, recipients[start : start + READ_ACCOUNTS_MAX]
            )
            for recipient, entry in zip(query.recipients, self.ask(query), strict=True):
                self._keep((shard_id, ACCOUNT + recipient), entry)

    def _has(self, row: Row, key: ShardKey) -> bool:
        """Whether a row is in `rows`, after a look into the cache."""
        cached = self.cache.get(row, key, self.epoch, self._check)
        if cached is None:
            return row in self.rows
        self.rows[row] = cached[1]
        return True

    def _check(self, shard_id: ShardId, after: Epoch) -> None:
        changed = self.ask(ReadChangedKeys(shard_id, after, self.epoch))
        in_use = self.cache.drop(shard_id, changed, self.epoch)
        if self.fetches_ahead:
            self._fetch(in_use, with_code=False)
            for row in in_use:  # the cache has to see which of them are still wanted
                self.rows.pop(row, None)

    def _is_put_off(self, row: Row, key: ShardKey) -> bool:
        if self._stands_in is None or not self._stands_in(row[0]):
            return False
        self.missing[row] = key
        return True

    def _keep_copy(self, shard_id: ShardId, copy: EntryCopy) -> None:
        if not _may_hide(copy):
            self._keep((shard_id, ACCOUNT + copy.recipient), account_of(copy))
        prefix = STORAGE + copy.recipient
        for slot, word in copy.slots:
            self._keep((shard_id, prefix + slot), int.from_bytes(word))
        if copy.code:
            self._keep_code(keccak(copy.code), copy.code)

    def _keep(self, row: Row, value: Account | int | None) -> None:
        self.rows[row] = value
        self.cache.put(row, self.epoch, value)

    def _keep_code(self, code_hash: Hash32, code: bytes) -> None:
        self.cache.codes.put(code_hash, code)
        if code_hash not in self._codes and self._code_bytes < SCOUTED_CODE_BYTES_MAX:
            self._codes[code_hash] = code
            self._code_bytes += len(code)


def _may_hide(copy: EntryCopy) -> bool:
    """Whether a copy only says to ask the home. The shard may still have an entry, under another key."""
    return copy.is_reference and not copy.account

"""A read-through cache with prefetching, from which every call and trace gets accounts, words and codes.

A row comes from the cache (`row_cache`), from the database of the query's *own* shard, or from another shard.

Within `deferring_reads` (used by `reconnaissance` and `batch`), a row that isn't cached gets an empty placeholder,
and is recorded as missing. At the end, the missing rows are fetched in bulk from each shard. Rows in use that a new
block has changed are refetched in bulk, too. Only real responses are cached, so a wrong guess changes no result.

The predicted words of spread contracts need no such run, because a slot determines its shard. All those shards are
queried in parallel.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Any, Final, Protocol

from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT, keccak
from quarkparsec.errors import Elsewhere, QuarkparsecError, Unavailable
from quarkparsec.limits import LENT_AT_ONCE_MAX, PREFETCHED_CODE_BYTES_MAX, QUERIES_IN_FLIGHT_MAX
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
    """Sends a query that names a shard or a shard key to that shard, and returns the result."""

    def __call__(self, query: Query[Any, Result], /) -> Result: ...


AskWords = Callable[[list[ReadWords]], list[list[int]]]
"""Sends `ReadWords` queries to several shards in parallel. A query that fails returns no words."""


class StateReader:
    """Reads the rows of all shards after one epoch, for one query.

    Reads raise Elsewhere, Unavailable, PrunedHistory.
    """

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
        """`snapshot`: the own shard's database. `fetches_ahead` only pays off if that is in another process."""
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
        self._should_defer: Callable[[ShardId], bool] | None = None
        self.missing: Final[dict[Row, ShardKey]] = {}
        """The rows for which the current run got placeholders, with their shard keys. Empty outside of such a run."""
        self.rows: Final[dict[Row, Any]] = {}
        """All rows that this query has loaded. The shared cache may be too small to hold them."""
        self.single_word_reads = 0
        """How many storage words had to be read one by one, because they were neither cached nor prefetched."""
        self.has_missed_spread_word = False
        """Whether a remote word of a spread contract was read before it had been fetched."""
        self._codes: Final[dict[Hash32, bytes]] = {}
        self._code_bytes = 0
        self._owners: Final[dict[Hash32, tuple[Recipient, ShardId, ShardKey]]] = {}
        """By code hash: an account with that code, the shard from which it was read, and its shard key."""

    def before(self) -> StateReader:
        """Return a reader of the state before this reader's epoch."""
        return StateReader(self.snapshot, self.ask, self.cache, self._shard_count, self.epoch - 1)

    def entry(self, recipient: Recipient, key: ShardKey) -> Account | None:
        """Return the entry of `recipient` in the shard of `key`: its account, a forwarding pointer, or None.

        A remote shard doesn't show a user's account that it has under another key. A deferred read returns an empty
        placeholder.
        """
        row = key % self._shard_count, ACCOUNT + recipient
        if row not in self.rows and not self._load_cached(row, key):
            if self._try_defer(row, key):
                return Account(Nonce(0), Wei(0), EMPTY_TRIE_ROOT, EMPTY_HASH, key)
            if row[0] == self.place.shard_id:
                self._store(row, self.view.account(recipient))
            else:  # the home has the code, wherever the contract lives
                lend = Lend(recipient, key, self.epoch, with_code=key == home_key(recipient))
                self._store_copy(row[0], self.ask(lend))
        entry: Account | None = self.rows.get(row)
        if entry is not None and entry.code_hash not in self._owners:
            self._owners[entry.code_hash] = recipient, row[0], entry.shard_key
        return entry

    def entries(self, shard_id: ShardId, recipients: Sequence[Recipient]) -> list[Account | None]:
        """Return the entries of `recipients` in `shard_id`, under any key. Remote entries are fetched in bulk."""
        key = ShardKey(shard_id)
        wanted = [
            recipient
            for recipient in recipients
            if not self._load_cached((shard_id, ACCOUNT + recipient), key)
        ]
        if shard_id != self.place.shard_id:
            self._fetch_entries(shard_id, wanted)
        return [self.entry(recipient, key) for recipient in recipients]

    def word(self, recipient: Recipient, key: ShardKey, slot: Slot) -> int:
        """Return the word in `slot` of `recipient`, which lives under the shard key `key`."""
        row = key % self._shard_count, STORAGE + recipient + slot
        if row not in self.rows and not self._load_cached(row, key):
            if self._try_defer(row, key):
                return 0
            self.single_word_reads += 1
            if row[0] == self.place.shard_id:
                self._store(row, self.view.storage(recipient, slot))
            else:
                self._store_copy(row[0], self.ask(Lend(recipient, key, self.epoch, (slot,))))
        word: int = self.rows[row]
        return word

    def spread_word(self, contract: Recipient, slot: Slot) -> int:
        """Return the word in `slot` of the spread `contract`, from the storage partition that holds it."""
        partition, misses = part_of(contract, slot), self.single_word_reads + len(self.missing)
        key = home_key(partition)
        word = self.word(partition, key, slot)
        if self.single_word_reads + len(self.missing) > misses and not self.place.owns(key):
            self.has_missed_spread_word = True
        return word

    def fetch_spread_words(self, keys: Iterable[bytes]) -> None:
        """Prefetch the words `keys` (contract ‖ slot) of spread contracts, from their shards in parallel."""
        queries = self.spread_queries(keys)
        for start in range(0, len(queries), QUERIES_IN_FLIGHT_MAX):
            group = queries[start : start + QUERIES_IN_FLIGHT_MAX]
            for query, words in zip(group, self._ask_words(group), strict=False):
                self.store_words(query, words)

    def spread_queries(self, keys: Iterable[Any]) -> list[ReadWords]:
        """Return the queries that fetch those of the spread words `keys` (contract ‖ slot) that aren't loaded yet."""
        wanted = defaultdict[ShardId, list[bytes]](list)
        with suppress(Unavailable):  # the prediction that led to that shard may be wrong
            for contract_and_slot in keys:
                slot = contract_and_slot[RECIPIENT_BYTES:]
                partition = part_of(contract_and_slot[:RECIPIENT_BYTES], slot)
                key = home_key(partition)
                row = key % self._shard_count, STORAGE + partition + slot
                is_remote = self.fetches_ahead or row[0] != self.place.shard_id
                if is_remote and row not in self.rows and not self._load_cached(row, key):
                    wanted[row[0]].append(partition + slot)
        return [
            ReadWords(shard_id, self.epoch, group[start : start + LENT_AT_ONCE_MAX])
            for shard_id, group in wanted.items()
            for start in range(0, len(group), LENT_AT_ONCE_MAX)
        ]

    def store_words(self, query: ReadWords, words: list[int]) -> None:
        """Cache the `words` that a shard returned for `query`, which is one of the `spread_queries`."""
        for key, word in zip(query.keys, words, strict=False):
            self._store((query.shard_id, STORAGE + key), word)

    def expect_words(self, recipient: Recipient, key: ShardKey, slots: Sequence[Slot]) -> None:
        """Mark the uncached `slots` of `recipient` as missing, so that `deferring_reads` fetches them on exit."""
        shard_id, prefix = key % self._shard_count, STORAGE + recipient
        for slot in slots:
            if not self._load_cached(row := (shard_id, prefix + slot), key):
                self.missing[row] = key

    def code(self, code_hash: Hash32) -> bytes:
        """Return the code of an entry that was read before, or a code of the own shard. Raises Corrupt if missing."""
        code = self._codes.get(code_hash) or self.cache.codes.get(code_hash)
        if code is None:
            owner = self._owners.get(code_hash)
            if owner is None or owner[1] == self.place.shard_id:
                code = self.view.code(code_hash)
            else:
                recipient, shard_id, key = owner
                if key % self._shard_count != shard_id:  # the entry was a forwarding pointer
                    key = ShardKey(shard_id)
                copy = self.ask(Lend(recipient, key, self.epoch, with_code=True))
                code, code_hash = copy.code, keccak(copy.code)
            self._store_code(code_hash, code)
        return code

    @contextmanager
    def deferring_reads(self, should_defer: Callable[[ShardId], bool]) -> Iterator[None]:
        """Return placeholders for uncached rows whenever `should_defer(shard_id)` is true, and fetch those rows on
        exit.
        """
        self._should_defer = should_defer
        try:
            yield
            self._fetch(self.missing, with_code=True)
        finally:
            self._should_defer = None
            self.missing.clear()

    def _fetch(self, rows: Mapping[Row, ShardKey], *, with_code: bool) -> None:
        """Prefetch `rows`, with as few queries to each shard as its limits allow. Errors are ignored."""
        by_shard = defaultdict[ShardId, list[tuple[bytes, ShardKey]]](list)
        for (shard_id, name), key in rows.items():
            by_shard[shard_id].append((name, key))
        for shard_id, wanted in by_shard.items():
            # The shard may be unreachable, and the guess that led to it may be wrong.
            with suppress(QuarkparsecError):
                for start in range(0, len(wanted), LENT_AT_ONCE_MAX):
                    lends = self._lend_queries(wanted[start : start + LENT_AT_ONCE_MAX], with_code)
                    self._fetch_from(shard_id, lends)

    def _lend_queries(self, wanted: list[tuple[bytes, ShardKey]], with_code: bool) -> list[Lend]:
        """Build the queries for the `wanted` rows of one shard: one `Lend` for each account, with all its slots."""
        slots = defaultdict[tuple[Any, ShardKey], list[Any]](list)
        for name, key in wanted:
            of_account = slots[name[len(STORAGE) : _SLOT_START], key]
            if slot := name[_SLOT_START:]:
                of_account.append(slot)
        return [
            Lend(
                to, key, self.epoch, tuple(group), with_code and not group and key == home_key(to)
            )
            for (to, key), group in slots.items()
        ]

    def _fetch_from(self, shard_id: ShardId, lends: list[Lend]) -> None:
        """Send `lends` to `shard_id` and cache the copies, until all are answered or too much code was fetched."""
        while lends and self._code_bytes < PREFETCHED_CODE_BYTES_MAX:
            copies = self.ask(LendMany(shard_id, lends))
            for copy in copies:
                self._store_copy(shard_id, copy)
            self._fetch_entries(
                shard_id, [copy.recipient for copy in copies if _may_hide_entry(copy)]
            )
            lends = lends[len(copies) :]

    def _fetch_entries(self, shard_id: ShardId, recipients: list[Recipient]) -> None:
        """Fetch and cache the entries of `recipients` in `shard_id`, under whichever keys they have."""
        for start in range(0, len(recipients), READ_ACCOUNTS_MAX):
            query = ReadAccounts(
                shard_id, self.epoch, recipients[start : start + READ_ACCOUNTS_MAX]
            )
            for recipient, entry in zip(query.recipients, self.ask(query), strict=True):
                self._store((shard_id, ACCOUNT + recipient), entry)

    def _load_cached(self, row: Row, key: ShardKey) -> bool:
        """Copy `row` from the cache into `rows` if it is valid there. Return whether `rows` has it."""
        cached = self.cache.get(row, key, self.epoch, self._evict_changed)
        if cached is None:
            return row in self.rows
        self.rows[row] = cached[1]
        return True

    def _evict_changed(self, shard_id: ShardId, after: Epoch) -> None:
        """Evict the rows that `shard_id` has changed since block `after`. With prefetching, refetch those in use."""
        changed = self.ask(ReadChangedKeys(shard_id, after, self.epoch))
        in_use = self.cache.drop(shard_id, changed, self.epoch)
        if self.fetches_ahead:
            self._fetch(in_use, with_code=False)
            for row in in_use:  # so the cache sees which of them are read again
                self.rows.pop(row, None)

    def _try_defer(self, row: Row, key: ShardKey) -> bool:
        """Record `row` as missing if its read is to be deferred. Return whether the caller must use a placeholder."""
        if self._should_defer is None or not self._should_defer(row[0]):
            return False
        self.missing[row] = key
        return True

    def _store_copy(self, shard_id: ShardId, copy: EntryCopy) -> None:
        """Cache the account, the words and the code in `copy`, which `shard_id` has returned."""
        if not _may_hide_entry(copy):
            self._store((shard_id, ACCOUNT + copy.recipient), account_of(copy))
        prefix = STORAGE + copy.recipient
        for slot, word in copy.slots:
            self._store((shard_id, prefix + slot), int.from_bytes(word))
        if copy.code:
            self._store_code(keccak(copy.code), copy.code)

    def _store(self, row: Row, value: Account | int | None) -> None:
        self.rows[row] = value
        self.cache.put(row, self.epoch, value)

    def _store_code(self, code_hash: Hash32, code: bytes) -> None:
        self.cache.codes.put(code_hash, code)
        if code_hash not in self._codes and self._code_bytes < PREFETCHED_CODE_BYTES_MAX:
            self._codes[code_hash] = code
            self._code_bytes += len(code)


def _may_hide_entry(copy: EntryCopy) -> bool:
    """Return whether `copy` only says "ask the account's home". The shard may still have an entry under
    another key.
    """
    return copy.is_reference and not copy.account

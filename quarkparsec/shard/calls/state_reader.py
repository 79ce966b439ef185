"""The reader from which a sandbox's calls and traces get accounts, words and codes.

A row comes from the sandbox's memory, from the database of the query's *own* shard, or from another shard. A sandbox
keeps a word under its contract's storage root, as it keeps a code under its hash, and any other row for the block at
which it was read. So nothing is ever invalidated.

Within `deferring_reads` (used by `reconnaissance`), a row that isn't kept gets an empty placeholder, and is recorded
as missing. At the end, the missing rows are fetched in bulk from each shard. Only real responses are kept, so a wrong
guess changes no result.

Otherwise each missing row takes a query, and a long series of them gets pages of further words (`state.paging`).
"""

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from itertools import islice
from typing import Any, Final, Protocol

from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT, keccak
from quarkparsec.errors import Elsewhere, InvalidInput, QuarkparsecError
from quarkparsec.limits import (
    CALL_PAGE_SLOTS,
    CODE_CACHE_MAX,
    KNOWN_ROWS_MAX,
    LENT_AT_ONCE_MAX,
    PREFETCHED_CODE_BYTES_MAX,
    PREFETCHED_ENTRIES_MAX,
)
from quarkparsec.primitives.cache import Cache
from quarkparsec.primitives.store import Reader
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.calls.block_rows import Row
from quarkparsec.shard.queries.accounts import (
    READ_ACCOUNTS_MAX,
    Lend,
    LendMany,
    ReadAccounts,
)
from quarkparsec.shard.queries.query import Query
from quarkparsec.state.account import UNSEALED_ROOT, Account
from quarkparsec.state.copies import account_of
from quarkparsec.state.paging import Pager
from quarkparsec.state.place import Place
from quarkparsec.state.spreading import part_of
from quarkparsec.state.tables import ACCOUNT, STORAGE
from quarkparsec.state.view import StateView
from quarkparsec.state.walks import walked_accounts
from quarkparsec.state.working_state import WorkingState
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

REPEATED_FUNCTIONS_MAX: Final = 4
"""The functions whose rows a sandbox remembers for their next call. Each may take some megabytes."""

_REUSED_ROWS_MAX: Final = 4_096
_REUSED_CODE_BYTES_MAX: Final = 2**20
"""A reader that holds more isn't kept for the next call, which may need the memory."""

_SLOT_START: Final = len(STORAGE) + RECIPIENT_BYTES

_UNTRUE_ROOTS: Final = (EMPTY_TRIE_ROOT, UNSEALED_ROOT)
"""Forwarding pointers show these, whatever their storage is. So do predeploys at a block before the migration that
merged their storages."""


class AskAny(Protocol):
    """Sends a query that names a shard or a shard key to that shard, and returns the result."""

    def __call__[Result](self, query: Query[Any, Result], /) -> Result: ...


class ShardRows(Protocol):
    """The rows of all shards after one epoch. `StateReader` describes the methods."""

    @property
    def epoch(self) -> Epoch: ...

    @property
    def place(self) -> Place:
        """The shard in which the call runs."""

    @property
    def contract_keys(self) -> Cache[Recipient, ShardKey] | None:
        """Where contracts probably live; None if the rows of that shard are cheaper than the others."""

    def entry(self, recipient: Recipient, key: ShardKey) -> Account | None: ...

    def entries(
        self, shard_id: ShardId, recipients: Sequence[Recipient]
    ) -> list[Account | None]: ...

    def word(self, recipient: Recipient, key: ShardKey, slot: Slot) -> int: ...

    def spread_word(self, contract: Recipient, slot: Slot) -> int: ...

    def code(self, code_hash: Hash32) -> bytes: ...

    def root_hash(self, number: int) -> Hash32 | None: ...


class KeptRows:
    """What one sandbox keeps from query to query."""

    def __init__(self) -> None:
        self.codes: Final[Cache[Hash32, bytes]] = Cache(CODE_CACHE_MAX)
        self.rows: Final[Cache[tuple[Row, object], tuple[Any]]] = Cache(KNOWN_ROWS_MAX)
        """By row and version (`StateReader._version`): the account or None, or the word."""
        self.used: Final[Cache[object, tuple[Epoch, dict[Row, ShardKey]]]] = Cache(
            REPEATED_FUNCTIONS_MAX
        )
        """The block and the rows that the latest calls have read, by client and function (`reconnaissance`)."""
        self.last: tuple[object, StateReader] | None = None
        """The reader of the last call, unless it holds much, and what a call must share with that to use it."""
        self.walked: Final[set[Recipient]] = set()
        """The contracts that aren't spread, and that a call has *walked*: it has read many more filled slots than its
        data can name (`state.walks`). They stay here until the slave is told."""


class StateReader:
    """Reads the rows of all shards after one epoch, for one query.

    Reads raise Elsewhere, Unavailable, PrunedHistory.
    """

    contract_keys: Final = None

    def __init__(
        self, snapshot: Reader, ask: AskAny, kept: KeptRows, shard_count: int, epoch: int
    ) -> None:
        """`snapshot` is the own shard's database."""
        self.view: Final = StateView(snapshot, Epoch(epoch))
        self.place: Final = self.view.place
        if self.place.shard_count != shard_count:
            raise Elsewhere(f"shard {self.place.shard_id} was split")
        self._shard_count: Final[Any] = shard_count
        self.snapshot: Final = snapshot
        self.ask: Final = ask
        self.kept: Final = kept
        self.epoch: Final = Epoch(epoch)
        self._should_defer: Callable[[ShardId], bool] | None = None
        self.missing: Final[dict[Row, ShardKey]] = {}
        """The rows for which the current run got placeholders, with their shard keys. Empty outside of such a run."""
        self.rows: Final[dict[Row, Any]] = {}
        """All rows that this query has loaded. `kept` may be too small to hold them."""
        self.used: Final[dict[Row, ShardKey]] = {}
        """The rows that this query has read, with the shard keys under which to request them."""
        self.plain_calls: tuple[BlockContext, WorkingState] | None = None
        """The block and the state of free calls without overrides. They keep words in the interpreter."""
        self._pager: Final = Pager(CALL_PAGE_SLOTS)
        self._paged: Final[dict[Row, int]] = {}
        """The words that were read ahead, and not used yet. They would push useful rows out of `kept`."""
        self._block: Final = self.epoch, shard_count
        self._storage_roots: Final[dict[bytes, Hash32]] = {}
        """By the prefix of their words, the true roots of the contracts that have been read."""
        self._codes: Final[dict[Hash32, bytes]] = {}
        self._code_bytes = 0
        self._owners: Final[dict[Hash32, tuple[Recipient, ShardId, ShardKey]]] = {}
        """By code hash: an account with that code, the shard from which it was read, and its shard key."""

    @property
    def is_small(self) -> bool:
        rows = len(self.rows) + len(self._paged)
        return rows <= _REUSED_ROWS_MAX and self._code_bytes <= _REUSED_CODE_BYTES_MAX

    def before(self) -> StateReader:
        """Return a reader of the state before this reader's epoch."""
        return StateReader(self.snapshot, self.ask, self.kept, self._shard_count, self.epoch - 1)

    def entry(self, recipient: Recipient, key: ShardKey) -> Account | None:
        """Return the entry of `recipient` in the shard of `key`: its account, a forwarding pointer, or None.

        A remote shard doesn't show a user's account that it has under another key. A deferred read returns an empty
        placeholder.
        """
        row = key % self._shard_count, ACCOUNT + recipient
        if row not in self.rows and not self._load_kept(row, key):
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
            if not self._load_kept((shard_id, ACCOUNT + recipient), key)
        ]
        if shard_id != self.place.shard_id:
            self._fetch_entries(shard_id, wanted)
        return [self.entry(recipient, key) for recipient in recipients]

    def word(
        self, recipient: Recipient, key: ShardKey, slot: Slot, *, is_partition: bool = False
    ) -> int:
        """Return the word in `slot` of `recipient`, which lives under the shard key `key`."""
        row = key % self._shard_count, STORAGE + recipient + slot
        if row not in self.rows and not self._load_kept(row, key):
            if row in self._paged:
                self._store(row, self._paged.pop(row))
            elif self._try_defer(row, key):
                return 0
            elif row[0] == self.place.shard_id:
                self._store(row, self.view.storage(recipient, slot))
            else:
                lend = Lend(recipient, key, self.epoch, (slot,))
                self._store_copy(row[0], self._ask_with_page(row[0], lend, is_partition))
        word: int = self.rows[row]
        return word

    def spread_word(self, contract: Recipient, slot: Slot) -> int:
        """Return the word in `slot` of the spread `contract`, from the storage partition that holds it."""
        partition = part_of(contract, slot)
        return self.word(partition, home_key(partition), slot, is_partition=True)

    def note_walks(self, data: bytes, earlier: int) -> None:
        """Record in `kept` the contracts that a call with `data` has walked. The first `earlier` rows of `used` are
        those of other calls."""
        used = [*islice(reversed(self.used), len(self.used) - earlier)]
        words = [(row[1][len(STORAGE) :], self.rows.get(row)) for row in used]
        for account in walked_accounts(words, data):
            entries = [self.rows.get((at, ACCOUNT + account)) for at in range(self._shard_count)]
            if any(entry and entry.has_code for entry in entries):  # and so is no partition
                self.kept.walked.add(account)

    def root_hash(self, number: int) -> Hash32 | None:
        """Return the hash of the committed root block `number`."""
        return BlockStore(self.snapshot).root_hash(number)

    def prefetch(self, rows: Mapping[Row, ShardKey]) -> None:
        """Fetch in bulk those of `rows` that aren't kept. Errors are ignored."""
        for table in ACCOUNT, STORAGE:  # the accounts show which words have changed
            wanted = {
                row: key
                for row, key in rows.items()
                if row[1][0] == table[0] and not self._load_kept(row, key)
            }
            self._fetch(wanted, with_code=False)
        self.used.clear()
        self.rows.clear()  # so that `used` gets only those that are read again

    def code(self, code_hash: Hash32) -> bytes:
        """Return the code of an entry that was read before, or a code of the own shard. Raises Corrupt if missing."""
        code = self._codes.get(code_hash) or self.kept.codes.get(code_hash)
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
        """Return placeholders for rows that aren't kept whenever `should_defer(shard_id)` is true, and fetch those
        rows on exit.
        """
        self._should_defer = should_defer
        try:
            yield
            self._fetch(self.missing, with_code=True)
        finally:
            self._should_defer = None
            self.missing.clear()

    def _ask_with_page(self, shard_id: ShardId, lend: Lend, is_partition: bool) -> EntryCopy:
        """Return the copy for `lend`, which names one word in `shard_id`, and keep a page of others if one is due.

        Reconnaissance gets none, because it finds independent reads more cheaply.
        """
        if self._should_defer is not None or len(self._paged) >= PREFETCHED_ENTRIES_MAX:
            return self.ask(lend)
        pages = self._pager.next_pages(lend.recipient, [shard_id], is_partition=is_partition)
        if (page := pages.get(shard_id)) is None:
            return self.ask(lend)
        try:
            asked, *copies = self.ask(LendMany(shard_id, [lend], page))
        except InvalidInput:  # a shard of an earlier release
            asked, copies = self.ask(lend), []
        self._pager.received(shard_id, page, copies)
        for copy in copies:
            prefix = STORAGE + copy.recipient
            for slot, word in copy.slots:
                self._paged[shard_id, prefix + slot] = int.from_bytes(word)
        return asked

    def _fetch(self, rows: Mapping[Row, ShardKey], *, with_code: bool) -> None:
        """Prefetch `rows`, with as few queries to each shard as its limits allow. Errors are ignored."""
        by_shard = defaultdict[ShardId, list[tuple[bytes, ShardKey]]](list)
        for (shard_id, name), key in rows.items():
            by_shard[ShardId(shard_id)].append((name, key))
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
        """Send `lends` to `shard_id` and keep the copies, until all are answered or too much code was fetched."""
        while lends and self._code_bytes < PREFETCHED_CODE_BYTES_MAX:
            copies = self.ask(LendMany(shard_id, lends))
            for copy in copies:
                self._store_copy(shard_id, copy)
            self._fetch_entries(
                shard_id, [copy.recipient for copy in copies if _may_hide_entry(copy)]
            )
            lends = lends[len(copies) :]

    def _fetch_entries(self, shard_id: ShardId, recipients: list[Recipient]) -> None:
        """Fetch and keep the entries of `recipients` in `shard_id`, under whichever keys they have."""
        for start in range(0, len(recipients), READ_ACCOUNTS_MAX):
            query = ReadAccounts(
                shard_id, self.epoch, recipients[start : start + READ_ACCOUNTS_MAX]
            )
            for recipient, entry in zip(query.recipients, self.ask(query), strict=True):
                self._store((shard_id, ACCOUNT + recipient), entry)

    def _load_kept(self, row: Row, key: ShardKey) -> bool:
        """Copy `row` into `rows` if it is kept. Return whether `rows` has it."""
        self.used[row] = key
        kept = self.kept.rows.get((row, self._version(row)))
        if kept is None:
            return row in self.rows
        (self.rows[row],) = (value,) = kept
        if type(value) is Account:
            self._note_root(row, value)
        return True

    def _version(self, row: Row) -> object:
        """Return what determines the value of `row`: its contract's storage root if it is a word and that is known,
        and otherwise the block."""
        return self._storage_roots.get(row[1][:_SLOT_START], self._block)

    def _note_root(self, row: Row, entry: Account) -> None:
        if (
            entry.storage_root not in _UNTRUE_ROOTS
            and entry.shard_key % self._shard_count == row[0]
        ):
            self._storage_roots[STORAGE + row[1][len(ACCOUNT) :]] = entry.storage_root

    def _try_defer(self, row: Row, key: ShardKey) -> bool:
        """Record `row` as missing if its read is to be deferred. Return whether the caller must use a placeholder."""
        if self._should_defer is None or not self._should_defer(ShardId(row[0])):
            return False
        self.missing[row], self.plain_calls = key, None
        return True

    def _store_copy(self, shard_id: ShardId, copy: EntryCopy) -> None:
        """Keep the account, the words and the code in `copy`, which `shard_id` has returned."""
        if not _may_hide_entry(copy):
            self._store((shard_id, ACCOUNT + copy.recipient), account_of(copy))
        prefix = STORAGE + copy.recipient
        for slot, word in copy.slots:
            self._store((shard_id, prefix + slot), int.from_bytes(word))
        if copy.code:
            self._store_code(keccak(copy.code), copy.code)

    def _store(self, row: Row, value: Account | int | None) -> None:
        self.rows[row] = value
        self.kept.rows.put((row, self._version(row)), (value,))
        if type(value) is Account:
            self._note_root(row, value)

    def _store_code(self, code_hash: Hash32, code: bytes) -> None:
        self.kept.codes.put(code_hash, code)
        if code_hash not in self._codes and self._code_bytes < PREFETCHED_CODE_BYTES_MAX:
            self._codes[code_hash] = code
            self._code_bytes += len(code)


def _may_hide_entry(copy: EntryCopy) -> bool:
    """Return whether `copy` only says "ask the account's home". The shard may still have an entry under
    another key.
    """
    return copy.is_reference and not copy.account

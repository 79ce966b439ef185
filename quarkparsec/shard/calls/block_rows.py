"""The rows that a gateway has fetched of the state after one block, and its guesses for the others.

A row is valid for its block only, so nothing is ever invalidated. A code is valid for good, under its hash.

A read never waits. If its row is *missing*, that is recorded, and the read gets a guess: the row's value at an
earlier block, or else a plausible one. So a run goes on, and names all that it lacks. The gateway fetches those rows
together, and repeats the run. Only a run without a guess counts, so a wrong guess costs time, and never changes a
result.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.errors import Unavailable
from quarkparsec.limits import CODE_CACHE_MAX, KNOWN_ROWS_MAX
from quarkparsec.primitives.cache import Cache
from quarkparsec.state.account import Account
from quarkparsec.state.place import Place
from quarkparsec.state.spreading import part_of
from quarkparsec.state.tables import ACCOUNT, CODE, STORAGE, encode_epoch
from quarkparsec.types import Epoch, Hash32, Nonce, Recipient, ShardId, ShardKey, Slot, Wei

Row = tuple[int, bytes]
"""A shard, and the key of an account, a word or a code in its database."""

ROOT_CHAIN: Final = -1
"""Stands for the shard in the row of a block's hash. The key is the block's encoded number."""

_PLENTY: Final = Wei(2**128)
"""The guess for a user's balance. With 0, a run would end at its first payment."""

_ACCOUNT, _STORAGE = ACCOUNT[0], STORAGE[0]


class Lasting:
    """What outlasts a block's rows."""

    def __init__(self) -> None:
        self.codes: Final[Cache[bytes, bytes]] = Cache(CODE_CACHE_MAX)
        self.guesses: Final[dict[Row, Any]] = {}
        """The last values of contracts' accounts and words, at any block. It is emptied when it is full."""
        self.contract_keys: Final[Cache[Recipient, ShardKey]] = Cache(KNOWN_ROWS_MAX)
        """Where contracts live. A call looks there first, and so doesn't depend on the shard of a contract's home."""


class BlockRows:
    """The state of all shards after `epoch`; a `ShardRows`."""

    def __init__(self, epoch: Epoch, shard_count: int, lasting: Lasting) -> None:
        self.epoch: Final = epoch
        self.place = Place(ShardId(0), shard_count)
        """The shard in which the current call counts as running. Only calls with explicit shard keys depend on it."""
        self.rows: Final[dict[Row, Any]] = {}
        """An account or None, a word, or a block's hash for each row that has been fetched."""
        self.missing: dict[Row, None] = {}
        """The rows for which the current run has got guesses."""
        self.guesses: Final = lasting.guesses
        self.contract_keys: Final = lasting.contract_keys
        self._codes: Final = lasting.codes
        self._mask: Final = shard_count - 1
        self._shards_with_code: Final[dict[Hash32, int]] = {}

    def store(self, fetched: Mapping[Row, bytes]) -> None:
        """Keep the `fetched` rows, which are encoded as in `queries.multi_get`."""
        rows, guesses = self.rows, self.guesses
        if len(guesses) > KNOWN_ROWS_MAX:
            guesses.clear()
        for row, value in fetched.items():
            if row in rows:  # many calls have lacked it
                continue
            kind = row[1][0]
            if row[0] == ROOT_CHAIN:
                rows[row] = value
            elif kind == _STORAGE:
                rows[row] = guesses[row] = int.from_bytes(value)
            elif kind == _ACCOUNT:
                rows[row] = account = Account.decode(value) if value else None
                if account and account.code_hash != EMPTY_HASH:
                    guesses[row] = account
                    self.contract_keys.put(Recipient(row[1][len(ACCOUNT) :]), account.shard_key)
            else:
                self._codes.put(row[1][len(CODE) :], value)

    def entry(self, recipient: Recipient, key: ShardKey) -> Account | None:
        row = key & self._mask, ACCOUNT + recipient
        entry: Account | None
        if row in self.rows:
            entry = self.rows[row]
        else:
            self.missing[row] = None
            entry = self.guesses.get(row)
            if entry is None and self.contract_keys.get(recipient) == key:
                raise Unavailable("a contract hasn't been fetched yet")  # no guess has its code
            entry = entry or Account(Nonce(0), _PLENTY, EMPTY_TRIE_ROOT, EMPTY_HASH, key)
        if entry is not None:
            self._shards_with_code[entry.code_hash] = row[0]
        return entry

    def entries(self, shard_id: ShardId, recipients: Sequence[Recipient]) -> list[Account | None]:
        return [self.entry(recipient, ShardKey(shard_id)) for recipient in recipients]

    def word(self, recipient: Recipient, key: ShardKey, slot: Slot) -> int:
        return self.word_or_guess(recipient, key, slot)[0] or 0

    def spread_word(self, contract: Recipient, slot: Slot) -> int:
        return self.word_or_guess(contract, None, slot)[0] or 0

    def word_or_guess(
        self, contract: Recipient, key: int | None, slot: Slot
    ) -> tuple[int | None, bool]:
        """Return the word in `slot` of `contract`, and whether it is true. The guess is None if there is none. `key`
        is the contract's shard key, or None if it is spread."""
        if key is None:
            contract = part_of(contract, slot)
            key = int.from_bytes(contract[-4:])
        row = key & self._mask, STORAGE + contract + slot
        if (word := self.rows.get(row)) is not None:
            return word, True
        self.missing[row] = None
        return self.guesses.get(row), False

    def code(self, code_hash: Hash32) -> bytes:
        """Return the code of an entry that was read before. Raises Unavailable if it is missing: no guess helps."""
        if (code := self._codes.get(code_hash)) is None:
            shard_id = self._shards_with_code.get(code_hash, self.place.shard_id)
            self.missing[shard_id, CODE + code_hash] = None
            raise Unavailable("a code hasn't been fetched yet")
        return code

    def root_hash(self, number: int) -> Hash32 | None:
        if number < 0:
            return None
        row = ROOT_CHAIN, encode_epoch(Epoch(number))
        if (found := self.rows.get(row)) is None:
            self.missing[row] = None
        return found

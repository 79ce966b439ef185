"""Access prediction: what a call needs of other shards, from what the last call of the same function needed.

Without a prediction, a transaction finds out one by one what it lacks, and each time it runs again. With one, all
locks are taken at once. A wrong prediction does no harm: what is missing is found as before, and superfluous locks
are held for a moment.

Most of what differs between two calls of a function are accounts and slots of mappings. A compiler puts the value for
a key at the slot `keccak256(key ‖ position)`, and in a mapping of mappings the position is such a hash itself. So a
slot is a formula over words of the transaction:

    transferFrom(from, to, amount) of the token T    T, slot keccak(from ‖ 1), slot keccak(to ‖ 1),
                                                     slot keccak(sender ‖ keccak(from ‖ 2))

`AccessPredictor.learn` finds these formulas, with the help of the words that the transaction hashed. `of` computes
them for another transaction. The shard that executes a function learns about it. Blocks contain nothing of this.

The places of rows (`chain.rows`) are such formulas, too. An account of rows exists as long as one of them has a word,
so who writes a row may have to create or delete the account. The prediction always includes the lock for that.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from quarkparsec.cache import Cache
from quarkparsec.chain.rows import row_account
from quarkparsec.chain.transaction import Transaction
from quarkparsec.crypto.keccak import keccak
from quarkparsec.types import RECIPIENT_BYTES, LockType, Recipient, ShardKey, home_key
from quarkparsec.wire.borrowing import Need, is_slot

PREDICTIONS_MAX: Final = 10_000
"""Functions for which a shard remembers what their calls need of other shards."""

PREDICTION_NEEDS_MAX: Final = 64
"""Calls that need more are not predicted: they hardly follow a pattern."""

_SELECTOR_BYTES: Final = 4
_ARGUMENTS_MAX: Final = 16
_MAPPING_DEPTH_MAX: Final = 3
_STRUCT_WORDS: Final = 8
"""How many words after a hash may belong to the same value."""
_SMALL: Final = 2**64
"""Smaller words are positions of variables rather than accounts."""


class _Given(NamedTuple):
    """A word of the transaction."""

    position: int


class _Fixed(NamedTuple):
    """A word that doesn't depend on the transaction."""

    word: bytes


class _Hashed(NamedTuple):
    """The hash of two words, plus an offset."""

    first: _Formula
    second: _Formula
    offset: int


class _OfRows(NamedTuple):
    """The account of an owner's rows."""

    seed: _Formula
    owner: _Formula


_Formula = _Given | _Fixed | _Hashed | _OfRows


class _Pattern(NamedTuple):
    """One need of a function's calls."""

    recipient: _Formula
    slot: _Formula | None
    lock_type: LockType


class AccessPredictor:
    """What the functions of one shard's contracts need of other shards."""

    def __init__(self) -> None:
        self._patterns: Final[Cache[bytes, tuple[_Pattern, ...]]] = Cache(PREDICTIONS_MAX)
        self._keys: Final[Cache[Recipient, ShardKey]] = Cache(PREDICTIONS_MAX)
        """Where contracts live that aren't at home."""

    def of(self, transaction: Transaction) -> tuple[Need, ...]:
        """What a call will probably need."""
        patterns = self._patterns.get(_function(transaction))
        if not patterns:
            return ()
        words = _words(transaction)
        return tuple([self._need(pattern, words) for pattern in patterns])

    def learn(
        self, transaction: Transaction, needs: Sequence[Need], hashed: Mapping[int, bytes]
    ) -> None:
        """Remember what a call has needed. `hashed`: the pairs of words that it hashed, by their hashes."""
        for need in needs:
            if need.shard_key != home_key(need.recipient):
                self._keys.put(need.recipient, need.shard_key)
        needs, predict = sorted(needs), sorted(self.of(transaction))
        if needs == predict:
            return
        finder = _Finder(_words(transaction), hashed, needs)
        needs = [finder.with_enough_lock(need) for need in needs]
        if needs == predict:
            return
        patterns = tuple([finder.pattern(need) for need in needs])
        if len(patterns) <= PREDICTION_NEEDS_MAX:
            self._patterns.put(_function(transaction), patterns)

    def _need(self, pattern: _Pattern, words: Sequence[bytes]) -> Need:
        recipient = Recipient(_value(pattern.recipient, words)[-RECIPIENT_BYTES:])
        slot = b"" if pattern.slot is None else _value(pattern.slot, words)
        key = self._keys.get(recipient)
        return Need(
            recipient + slot, home_key(recipient) if key is None else key, pattern.lock_type
        )


class _Finder:
    """Finds the formulas behind the keys of one transaction."""

    def __init__(
        self, words: Sequence[bytes], hashed: Mapping[int, bytes], needs: Sequence[Need]
    ) -> None:
        self._positions: Final = {word: at for at, word in reversed([*enumerate(words)])}
        self._hashed: Final = hashed
        found = [(need.recipient, self._seed_and_owner(need)) for need in needs]
        self._rows: Final = {account: words for account, words in found if words is not None}
        """Accounts of rows, with their seeds and owners."""
        self._written: Final = {
            need.recipient
            for need in needs
            if is_slot(need.key) and need.lock_type is LockType.WRITE
        }

    def with_enough_lock(self, need: Need) -> Need:
        """The need, with a lock for writing if it is an account whose rows are written."""
        is_changing = need.recipient in self._rows and need.recipient in self._written
        return replace(need, lock_type=LockType.WRITE) if is_changing else need

    def pattern(self, need: Need) -> _Pattern:
        """The pattern of a need."""
        rows = self._rows.get(need.recipient)
        if rows is None:
            recipient = self._formula(_padded(need.recipient), depth=0)
        else:
            seed, owner = rows
            recipient = _OfRows(self._formula(seed, depth=0), self._formula(owner, depth=0))
        slot = need.key[RECIPIENT_BYTES:] if is_slot(need.key) else None
        return _Pattern(
            recipient,
            None if slot is None else self._formula(slot, depth=0),
            need.lock_type,
        )

    def _seed_and_owner(self, need: Need) -> tuple[bytes, bytes] | None:
        """If a need is a row: the seed of its place, and its owner."""
        seed = self._hashed_pair(need.key[RECIPIENT_BYTES:])[:32]
        owner = self._hashed_pair(seed)[32:]
        is_row = owner and row_account(seed, owner) == need.recipient
        return (seed, owner) if is_row else None

    def _hashed_pair(self, word: bytes) -> bytes:
        return self._hashed.get(int.from_bytes(word, "big"), b"")

    def _formula(self, word: bytes, depth: int, *, is_key: bool = False) -> _Formula:
        number, position = int.from_bytes(word, "big"), self._positions.get(word)
        if position is not None and (is_key or number >= _SMALL):
            return _Given(position)
        for offset in range(_STRUCT_WORDS if depth < _MAPPING_DEPTH_MAX else 0):
            pair = self._hashed.get(number - offset)
            if pair is not None:
                first = self._formula(pair[:32], depth + 1, is_key=True)
                second = self._formula(pair[32:], depth + 1)
                if isinstance(first, _Fixed) and isinstance(second, _Fixed):
                    break
                return _Hashed(first, second, offset)
        return _Fixed(word)


def _value(formula: _Formula, words: Sequence[bytes]) -> bytes:
    match formula:
        case _Given(position):
            return words[position] if position < len(words) else bytes(32)
        case _Fixed(word):
            return word
        case _Hashed(first, second, offset):
            hashed = int.from_bytes(keccak(_value(first, words) + _value(second, words)), "big")
            return (hashed + offset).to_bytes(33, "big")[1:]
        case _OfRows(seed, owner):
            return _padded(row_account(_value(seed, words), _value(owner, words)))


def _words(transaction: Transaction) -> list[bytes]:
    """The sender and the first arguments."""
    data = transaction.data[_SELECTOR_BYTES : _SELECTOR_BYTES + 32 * _ARGUMENTS_MAX]
    arguments = [data[start : start + 32].ljust(32, b"\0") for start in range(0, len(data), 32)]
    return [_padded(transaction.sender), *arguments]


def _padded(recipient: Recipient) -> bytes:
    return recipient.rjust(32, b"\0")


def _function(transaction: Transaction) -> bytes:
    """The contract and the function that a transaction calls. A creation counts as a call to nobody."""
    return (transaction.to or b"") + transaction.data[:_SELECTOR_BYTES]

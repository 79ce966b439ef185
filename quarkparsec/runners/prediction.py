"""Predicts the storage words that a call reads, from those that another call of the same function has read.

Most of what differs between two such calls are accounts and slots of mappings. A compiler puts the value for a key at
the slot `keccak256(key ‖ position)`, and in a mapping of mappings the position is such a hash itself. So a slot is a
formula over words of the call:

    allowance(owner, spender) of the token T    T, slot keccak(spender ‖ keccak(owner ‖ 2))

The formulas are found with the help of the words that the first call has hashed. The places of rows (`chain.rows`)
are such formulas, too.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Final, NamedTuple, Protocol

from quarkparsec.chain.rows import row_account
from quarkparsec.crypto.keccak import keccak
from quarkparsec.types import RECIPIENT_BYTES, SELECTOR_BYTES, Recipient

_ARGUMENTS_MAX: Final = 16
_MAPPING_DEPTH_MAX: Final = 3
_STRUCT_WORDS: Final = 8
"""How many words after a hash may belong to the same value."""
_SMALL: Final = 2**64
"""Smaller words are positions of variables rather than accounts."""


class Called(Protocol):
    """A transaction, or an unsigned call."""

    @property
    def sender(self) -> Recipient: ...

    @property
    def data(self) -> bytes: ...


Predictor = Callable[[Called], list[bytes]]
"""Gives the keys (recipient ‖ slot) that a call will probably use."""

_Words = Sequence[bytes]
"""The sender and the first arguments of a call."""


class _Given(NamedTuple):
    """A word of the call."""

    position: int

    def value(self, words: _Words) -> bytes:
        return words[self.position] if self.position < len(words) else bytes(32)


class _Fixed(NamedTuple):
    """A word that doesn't depend on the call."""

    word: bytes

    def value(self, _: _Words) -> bytes:
        return self.word


class _Hashed(NamedTuple):
    """The hash of two words, plus an offset."""

    first: _Formula
    second: _Formula
    offset: int

    def value(self, words: _Words) -> bytes:
        hashed = keccak(self.first.value(words) + self.second.value(words))
        return (int.from_bytes(hashed) + self.offset).to_bytes(33)[1:] if self.offset else hashed


class _OfRows(NamedTuple):
    """The account of a holder's rows."""

    seed: _Formula
    holder: _Formula

    def value(self, words: _Words) -> bytes:
        return _padded(row_account(self.seed.value(words), self.holder.value(words)))


_Formula = _Given | _Fixed | _Hashed | _OfRows


def predictor(call: Called, keys: Sequence[bytes], hashed: Mapping[int, bytes]) -> Predictor:
    """The predictor for other calls of a function, from one that has used these keys.

    `hashed`: the pairs of words that this one has hashed, by their hashes.
    """
    finder = _Finder(_words(call), hashed)
    patterns = [finder.pattern(key) for key in keys]

    def keys_of(other: Called) -> list[bytes]:
        words = _words(other)
        return [at.value(words)[-RECIPIENT_BYTES:] + slot.value(words) for at, slot in patterns]

    return keys_of


class _Finder:
    """Finds the formulas behind the keys of one call."""

    def __init__(self, words: _Words, hashed: Mapping[int, bytes]) -> None:
        self._positions: Final = {word: at for at, word in reversed([*enumerate(words)])}
        self._hashed: Final = hashed

    def pattern(self, key: bytes) -> tuple[_Formula, _Formula]:
        """The formulas of an account and a slot."""
        recipient, slot = key[:RECIPIENT_BYTES], key[RECIPIENT_BYTES:]
        seed = self._hashed_pair(slot)[:32]
        holder = self._hashed_pair(seed)[32:]
        if holder and row_account(seed, holder) == recipient:
            return _OfRows(self._formula(seed, 0), self._formula(holder, 0)), self._formula(
                slot, 0
            )
        return self._formula(_padded(recipient), 0), self._formula(slot, 0)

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


def _words(call: Called) -> _Words:
    data = call.data[SELECTOR_BYTES : SELECTOR_BYTES + 32 * _ARGUMENTS_MAX]
    words = [_padded(call.sender)]
    for start in range(0, len(data), 32):
        words.append(data[start : start + 32].ljust(32, b"\0"))
    return words


def _padded(recipient: bytes) -> bytes:
    return recipient.rjust(32, b"\0")

"""The stored words on which formulas depend (`runners.prediction`): a counter, or the parties of a trade.

This shard's words are read, and those of other shards are taken from stale copies. A batch borrows those, and so
finds out whether they were right before a call runs.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from quarkparsec.codec.rlp import scalar_bytes
from quarkparsec.crypto.keccak import keccak
from quarkparsec.state.account import Spread
from quarkparsec.state.missing import StaleCopies
from quarkparsec.state.readers.shard import ShardReader
from quarkparsec.state.spreading import part_of
from quarkparsec.types import RECIPIENT_BYTES, WORD_MAX, Recipient, Slot, home_key
from quarkparsec.wire.lanes import StoredWord


class StoredWords:
    """The words as calls find them that run one after the other, from now on."""

    def __init__(
        self, shard: ShardReader, stale: StaleCopies, given: Iterable[StoredWord] = ()
    ) -> None:
        """`given`: words that are taken for true."""
        self._shard: Final = shard
        self._stale: Final = stale
        self._next: Final = {each.key: int.from_bytes(each.before) for each in given}
        self._read: Final[list[tuple[bytes, int, int]]] = []
        self._guesses: Final[dict[bytes, tuple[bytes, int | None]]] = {}
        """For the words of other shards, the key of the lock, and the stale copy if there is one."""

    def read(self, key: bytes, step: int) -> int:
        """The word in a contract ‖ slot for the next call, which adds `step` to it."""
        word = self.peek(key, step)
        self._next[key] = (word + step) & WORD_MAX
        return word

    def peek(self, key: bytes, step: int) -> int:
        """Like `read`, but the call isn't taken to have run."""
        word = self._next.get(key)
        if word is None:
            word = self._next[key] = self._load(key)
        self._read.append((key, word, step))
        return word

    def take_guesses(self) -> tuple[tuple[bytes, int | None], ...]:
        """What the last call has read of other shards: the keys, and what they were taken to hold at first."""
        read, guesses = self._read, self._guesses
        if not read:
            return ()
        found = tuple([guesses[key] for key, _, _ in read if key in guesses])
        read.clear()
        return found

    def as_read(self) -> tuple[StoredWord, ...]:
        """All words that have been read, as a footprint has them."""
        return tuple(
            [
                StoredWord(key, scalar_bytes(word), scalar_bytes((word + step) & WORD_MAX))
                for key, word, step in self._read
            ]
        )

    def remember(self, words: Iterable[StoredWord]) -> None:
        """Keep the words of a footprint as stale copies."""
        for key, before, after in [(it.key, it.before, it.after) for it in words]:
            holder, is_here = self._holder(key)
            if not is_here and int.from_bytes(before) != _placeholder(key):
                self._stale.remember_word(holder + key[RECIPIENT_BYTES:], after)

    def _load(self, key: bytes) -> int:
        (holder, is_here), slot = self._holder(key), Slot(key[RECIPIENT_BYTES:])
        if is_here:
            return self._shard.word(self._shard.row(holder), slot)
        word = self._stale.seen_word(holder + slot)
        self._guesses[key] = holder + slot, word
        return _placeholder(key) if word is None else word

    def _holder(self, key: bytes) -> tuple[Recipient, bool]:
        """The account that has a word, and whether that lives in this shard."""
        contract, shard = Recipient(key[:RECIPIENT_BYTES]), self._shard
        known = shard.contract(contract)
        if known is not None and known.spread is Spread.STORAGE:
            part = part_of(contract, Slot(key[RECIPIENT_BYTES:]))
            return part, shard.owns(home_key(part))
        return contract, known is not None and shard.owns(known.shard_key)


def _placeholder(key: bytes) -> int:
    """Stands for a word that was never seen. It is unique, so a lesson still shows what follows from it."""
    return int.from_bytes(keccak(b"placeholder" + key))

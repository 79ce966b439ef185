"""What the running transaction needs of other shards, and this shard doesn't have.

The first missing entry could stop the run. But then a transaction that uses ten accounts of other shards would run
ten times. So the EVM does a *reconnaissance run*: it continues with a placeholder for whatever is missing, and only
records it. The run is discarded, but it finds nearly everything at once.

With empty placeholders, a swap would stop at the first reserve or allowance of zero. So a placeholder is a *stale
copy* if the shard has one: what it has last seen of the entry. Only what depends on entries that the shard has never
seen, or that have changed since, is left for the next run.
"""

from collections.abc import Iterable, Mapping
from typing import Final

from msgspec.structs import replace

from quarkparsec.errors import QuarkparsecError
from quarkparsec.primitives.cache import Cache
from quarkparsec.state.account import Account, delegate_of
from quarkparsec.state.copies import account_of
from quarkparsec.types import LockType, Recipient, Slot
from quarkparsec.wire.borrowing import EntryCopy, Need, is_code

MISSING_MAX: Final = 256
"""Accounts and slots of other shards that one run of a transaction finds missing. Then it stops, unless it runs under
an escalated ticket."""

STALE_CONTRACTS_MAX: Final = 4_096
"""Contracts of which a shard keeps stale copies. Each takes about 400 bytes."""
STALE_CODES_MAX: Final = 64
"""How many contracts' codes a shard keeps stale copies of. A code is only needed here until a transaction that has
borrowed it is in a block."""
STALE_WORDS_MAX: Final = 50_000
"""Storage words of which a shard keeps stale copies. Each takes about 200 bytes."""

GUESSES_MAX: Final = 2**14
"""Instructions for which a word is remembered as a guess: 2 MB. A large contract reads storage in a few hundred
places."""

UNSEEN_AMOUNT: Final = 2**96
"""The placeholder for a value of a mapping. Most are balances and allowances, and this much is enough for most
calls."""

_SMALL_SLOT: Final = bytes(24)


class KeysNeeded(QuarkparsecError):
    """The running transaction touches something that this shard doesn't have."""

    def __init__(self, *needs: Need, gas_left: int | None = None) -> None:
        super().__init__("the transaction needs entries of other shards")
        self.needs: Final = needs
        self.gas_left = gas_left
        """The gas that was left in all frames; None if none had begun."""


class Missing:
    """Collects the accounts, slots and codes of other shards that one run of a transaction has needed and not
    found."""

    def __init__(self) -> None:
        self.is_reconnaissance = False
        self.is_limited = True
        """Whether a run stops at MISSING_MAX. Otherwise only its gas limits it."""
        self._needs: Final[dict[bytes, Need]] = {}
        self._codes = 0
        """How many of the needs are codes. They don't count towards MISSING_MAX, because each belongs to an account
        that does."""

    def __bool__(self) -> bool:
        return bool(self._needs)

    def begin(self, *, is_reconnaissance: bool) -> None:
        """Reset for a new run. Unless it is a reconnaissance run, the first missing entry stops the transaction."""
        self.is_reconnaissance = is_reconnaissance
        if self._needs:
            self._needs.clear()
            self._codes = 0

    def note(self, *needs: Need) -> None:
        """Record `needs` as missing. Raises KeysNeeded unless the run may continue with placeholders."""
        known = self._needs
        if not self.is_reconnaissance or (
            self.is_limited and len(known) - self._codes >= MISSING_MAX
        ):
            raise KeysNeeded(*needs)
        for need in needs:
            self._codes += is_code(need.key) and need.key not in known
            known[need.key] = need

    def needs(self, touches: Mapping[bytes, LockType]) -> tuple[Need, ...]:
        """Return all missing keys, sorted, each with the lock type that `touches` gives it: a write lock where the
        transaction has written."""
        return tuple(
            [
                replace(need, lock_type=touches.get(key, need.lock_type))
                for key, need in sorted(self._needs.items())
            ]
        )


def is_variable(slot: Slot) -> bool:
    """Return whether `slot` is a small number, as for a plain state variable, and not a hash, as for an entry of a
    mapping."""
    return slot.startswith(_SMALL_SLOT)


def was_stopped(lacking: Iterable[Need]) -> bool:
    """Return whether a run whose missing entries are `lacking` was stopped at MISSING_MAX."""
    return sum(not is_code(need.key) for need in lacking) > MISSING_MAX


class StaleCopies:
    """A cache of the last seen versions of other shards' contracts and their storage.

    Users' accounts hardly ever decide a transaction's path.
    """

    def __init__(self) -> None:
        self._contracts: Final[Cache[Recipient, Account]] = Cache(STALE_CONTRACTS_MAX)
        self._codes: Final[Cache[Recipient, bytes]] = Cache(STALE_CODES_MAX)
        self._words: Final[Cache[bytes, bytes]] = Cache(STALE_WORDS_MAX)
        self._usual_words: Final[dict[int, int]] = {}

    def usual_words(self) -> dict[int, int]:
        """Return the word that each instruction usually reads, for the caller to use and to fill. They are
        forgotten once there are too many."""
        if len(self._usual_words) > GUESSES_MAX:
            self._usual_words.clear()
        return self._usual_words

    def share_memory(self, sharers: int) -> None:
        """Keep fewer copies, because `sharers` shards share the process's memory."""
        self._contracts.share(STALE_CONTRACTS_MAX, sharers)
        self._words.share(STALE_WORDS_MAX, sharers)

    def remember(self, copy: EntryCopy) -> None:
        """Cache the contract and the words in a `copy` that another shard has lent."""
        self.remember_contract(copy.recipient, account_of(copy), copy.code)
        for slot, word in copy.slots:
            self._words.put(copy.recipient + slot, word)

    def remember_contract(
        self, recipient: Recipient, account: Account | None, code: bytes = b""
    ) -> None:
        """Cache `account` and its `code` for `recipient` if it is a contract. Otherwise, drop any cached account of
        `recipient`."""
        if account is None or not account.has_code or delegate_of(code) is not None:
            self._contracts.pop(recipient)
        else:
            self._contracts.put(recipient, account)
            if code:
                self._codes.put(recipient, code)

    def contract(self, recipient: Recipient) -> Account | None:
        """Return the last seen account of the contract `recipient`, including its shard key; None if it isn't
        cached."""
        return self._contracts.get(recipient)

    def code(self, recipient: Recipient) -> bytes:
        return self._codes.get(recipient) or b""

    def word(self, recipient: Recipient, slot: Slot) -> int:
        """Return the last seen word in `slot` of `recipient`. If there is none, guess: 0 for a plain variable, and
        UNSEEN_AMOUNT for an entry of a mapping."""
        word = self.seen_word(recipient + slot)
        if word is None:
            return 0 if is_variable(slot) else UNSEEN_AMOUNT
        return word

    def seen_word(self, key: bytes) -> int | None:
        """Return the last seen word for `key`, which is recipient ‖ slot; None if it isn't cached."""
        word = self._words.get(key)
        return None if word is None else int.from_bytes(word, "big")

"""The whole cluster's state as one table of numbers, on which calls run without changing any shard.

    key                  its word
    recipient            nonce × 2^256 + balance
    recipient ‖ slot     the word in the slot, also of a spread contract
    recipient ‖ EXISTS   0. The owner refuses this key unless the account exists

A word that the table lacks is *guessed*, and so is whether an account of another shard has code. The table's user
must have the owners confirm both. A word that the shard has never seen, or only as zero, is guessed to be what
the same instruction usually finds: so an unknown holder has enough tokens, and isn't on the blocklist.

A run that would change more than these words is *barred*.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import Final, NoReturn

from quarkparsec.crypto.keccak import EMPTY_HASH, keccak
from quarkparsec.primitives.cache import Cache
from quarkparsec.state.account import Spread
from quarkparsec.state.entry import Entry
from quarkparsec.state.journal import Journal
from quarkparsec.state.missing import KeysNeeded, Missing, StaleCopies, is_variable
from quarkparsec.state.readers.shard import ShardReader
from quarkparsec.state.spreading import part_of
from quarkparsec.types import (
    RECIPIENT_BYTES,
    SLOT_BYTES,
    WORD_MAX,
    Address,
    Hash32,
    Recipient,
    ShardKey,
    Slot,
    home_key,
)

NONCE: Final = WORD_MAX + 1
"""The unit of the nonce in an account's word: adding this increments the nonce."""

EXISTS: Final = b"?"
SLOT_KEY_BYTES: Final = RECIPIENT_BYTES + SLOT_BYTES

MASKS: Final = {
    RECIPIENT_BYTES: NONCE * 2**64 - 1,
    RECIPIENT_BYTES + 1: 0,
    SLOT_KEY_BYTES: WORD_MAX,
}
"""The largest word, by the length of its key. Sums wrap around there."""

KEYS_MAX: Final = 100_000
"""The most keys in a table. With their words, they fill less than a third of the largest message."""

_NO_KEY: Final = b""
_SAMPLES_MAX: Final = 32


class WordTable:
    """A flat table of words on which calls run speculatively, guessing what other shards hold. It is the reader of a
    `WordJournal`."""

    def __init__(
        self,
        shard: ShardReader,
        stale: StaleCopies,
        recent: Mapping[bytes, int] | Cache[bytes, int],
    ) -> None:
        """Create an empty table over `shard`. `recent` has the best guesses for words of other shards."""
        self.shard: Final = shard
        self.stale: Final = stale
        self._recent: Final = recent
        self._usual_words: Final = stale.usual_words()
        self._guessed_by: Final = defaultdict[int, list[bytes]](list)
        self.first: Final[dict[bytes, int]] = {}
        """The words before the first call."""
        self.words: Final[dict[bytes, int]] = {}
        self.guessed: Final[set[bytes]] = set()
        self.unseen_word = 0
        """The value that is guessed for an entry of a mapping that this shard has never seen, if the reading
        instruction has no usual word."""
        self.barred: Final[set[bytes]] = {_NO_KEY}
        self.contracts: Final[dict[bytes, Entry | None]] = {}
        """For each account that was looked up: an entry with its code hash, shard key and spread mode, or None if it
        seems to have no code."""
        self.at_hand: Final[set[bytes]] = set()
        """The contracts whose code this shard has locally, and so can run without a loan."""
        self.codes: Final[dict[Hash32, bytes]] = {EMPTY_HASH: b""}
        self.wanted_codes: Final[set[Recipient]] = set()
        self.read: Final[set[bytes]] = set()
        """The keys that the running call has read, apart from those that the interpreter had cached."""
        self.predicted: Final[dict[object, dict[int, bytes]]] = {}
        """The memoized values that predictions share between similar calls."""
        self.entries: Final[dict[Recipient, Entry]] = {}
        self.named: Final[dict[Recipient, ShardKey]] = {}
        self.spread_slots: Final[dict[bytes, Recipient]] = {}
        self.missing: Final = Missing()

    def fork(self, words: Mapping[bytes, int]) -> WordTable:
        """Return a new table that starts with `words`, and with this table's codes. It takes its guesses from this
        table's words."""
        other = WordTable(self.shard, self.stale, self.words)
        other.words.update(words)
        other.codes.update(self.codes)
        other.contracts.update(
            {key: self.contracts[key] for key in words if key in self.contracts}
        )
        return other

    def word(self, key: bytes, instruction: int = 0) -> int:
        """Return the current word of `key`. On first use, read it from this shard or guess it, and record it in
        `guessed`. `instruction` identifies the reading instruction, if it is known."""
        word = self.words.get(key)
        if word is None:
            self.guessed.add(key)
            word = self.first[key] = self.words[key] = self._guess(key, instruction)
            if instruction:
                self._guessed_by[instruction].append(key)
        return word

    def learn_usual_words(self) -> None:
        """Remember what each instruction usually finds, from the guesses that have been confirmed or corrected.

        That is the upper quartile: a large balance harms no call, and a flag that stops calls is rarely set.
        """
        for instruction, keys in self._guessed_by.items():
            sample = keys[-_SAMPLES_MAX:]
            if words := sorted([self.first[key] for key in sample if key not in self.guessed]):
                self._usual_words[instruction] = words[3 * len(words) // 4]

    def look_up(self, recipient: Recipient) -> Entry | None:
        """Return the known or guessed contract at `recipient`; None if the account seems to have no code."""
        if recipient not in self.contracts:
            found = self.shard.contract(recipient)
            if found is None or not found.has_code:
                account = self.stale.contract(recipient)
                found = None if account is None else Entry(recipient, account, account.shard_key)
            elif recipient not in self.barred and self.shard.code(found):
                self.at_hand.add(recipient)
            self.contracts[recipient] = found
        return self.contracts[recipient]

    def place(self, key: bytes) -> tuple[Recipient, ShardKey]:
        """Return the account that holds the word of `key`, and its probable shard key."""
        holder = Recipient(key[:RECIPIENT_BYTES])
        if contract := self.contracts.get(holder) or self.look_up(holder):
            if contract.spread is not Spread.STORAGE or len(key) < SLOT_KEY_BYTES:
                return holder, contract.shard_key
            holder = part_of(holder, key[RECIPIENT_BYTES:])
        return holder, home_key(holder)

    def known_code(self, contract: Entry) -> bytes | None:
        """Return the code of `contract` from this shard, or from a stale copy with the right hash. Return None if it
        must first be borrowed from another shard."""
        code_hash = contract.code_hash
        if code_hash not in self.codes:
            code = self.shard.code(contract)
            if code or keccak(code := self.stale.code(contract.recipient)) == code_hash:
                self.codes[code_hash] = code
        return self.codes.get(code_hash)

    def bar(self, *_: object) -> NoReturn:
        """Abort the running call by raising KeysNeeded, and mark it as barred: it does something that additions to
        words can't express, so it can't run speculatively."""
        self.read.add(_NO_KEY)
        raise KeysNeeded

    def bars_only_existence(self, keys: Iterable[bytes]) -> bool:
        """Return whether all of `keys` that are barred end with EXISTS."""
        return all(key[RECIPIENT_BYTES:] == EXISTS for key in self.barred.intersection(keys))

    def _guess(self, key: bytes, instruction: int) -> int:
        """Return the first value for `key`: the real one if this shard holds it, or else a recently seen one that
        isn't zero, or the usual one for `instruction`, or a default."""
        (holder, shard_key), slot = self.place(key), Slot(key[RECIPIENT_BYTES:])
        if slot == EXISTS:
            return 0
        if self.shard.owns(shard_key):
            row = self.shard.row(holder)
            return self.shard.word(row, slot) if slot else row.nonce * NONCE + row.balance
        word = self._recent.get(key)
        if word is None and not slot:
            return account.balance if (account := self.stale.contract(holder)) else 0
        if word is None:
            word = self.stale.seen_word(holder + slot)
        # An old zero is often the word just before its first write, and a wrong zero makes most calls fail.
        default = 0 if word == 0 or is_variable(slot) else self.unseen_word
        return word or self._usual_words.get(instruction, default)

    # --- what the journal asks (`readers.protocols`)

    def begin(self, named: Iterable[Address] = ()) -> bool:
        return False

    def find(self, recipient: Recipient) -> Entry:
        self.read.add(recipient)
        word, contract = self.word(recipient), self.look_up(recipient)
        entry = self.entries[recipient] = Entry(recipient, None, home_key(recipient))
        entry.nonce, entry.balance, entry.exists = (
            word >> 256,
            word & WORD_MAX,
            bool(word or contract),
        )
        if contract is not None:
            entry.code_hash = contract.code_hash
        return entry

    def contract(self, recipient: Recipient) -> Entry:
        contract = self.contracts.get(recipient) or self.look_up(recipient)
        if recipient not in self.at_hand:
            self.read.add(recipient)
            self.word(recipient)
        return contract or self.entries.get(recipient) or self.find(recipient)

    def code(self, contract: Entry) -> bytes:
        code = self.codes.get(contract.code_hash) or self.known_code(contract)
        if code is None:
            self.wanted_codes.add(contract.recipient)
            raise KeysNeeded
        return code

    def have_same_home_shard(self, one: Recipient, other: Recipient) -> bool:
        return not (home_key(one) - home_key(other)) % self.shard.shard_count

    # Only explicit keys, creations and earlier revisions of the rules call these methods.
    has_word = is_placeholder = is_vacant = hidden_by = holder = load_word = bar


class WordJournal(Journal):
    """A journal that reads and writes a `WordTable`, so that calls run without changing any shard."""

    def __init__(self, table: WordTable) -> None:
        super().__init__(table, table)
        self.table: Final = table
        self.signature_checks = {}
        self.overwritten: Final[dict[bytes, int]] = {}
        """The words before the running call, for the slots that it has written."""

    def add(self, amounts: Mapping[bytes, int], sign: int = 1) -> None:
        """Add `amounts` to the table's words, or subtract them if `sign` is -1. Call this only between two calls."""
        words, self.version = self.table.words, object()
        for key, amount in amounts.items():
            words[key] = (words[key] + sign * amount) & MASKS[len(key)]

    def entry(self, recipient: Recipient) -> Entry:
        self.table.read.add(recipient)
        return self.entries.get(recipient) or self.table.find(recipient)

    def add_balance(self, recipient: Recipient, amount: int) -> None:
        """Add `amount` to the balance of `recipient` without recording a read, so that a gas refund doesn't count as
        reading the sender's balance. The sum wraps, because a wrong guess may make it overflow."""
        self.set_balance(recipient, (self._written(recipient).balance + amount) & WORD_MAX)

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        table, key = self.table, recipient + slot
        table.read.add(key)
        word = table.words.get(key)
        return table.word(key, self.instruction()) if word is None else word

    def spread_word(self, contract: Recipient, slot: Slot) -> int:
        return self.storage(part_of(contract, slot), slot)

    def set_storage(self, recipient: Recipient, slot: Slot, value: int) -> None:
        words, key = self.table.words, recipient + slot
        old = words[key] if key in words else self.table.word(key)
        self.originals.setdefault(key, old)
        self.overwritten.setdefault(key, old)
        self.undo.append((words, key, old))
        words[key], self.version = value, object()

    def is_free(self, recipient: Recipient) -> bool:
        self.table.bar()

    def spread_creations(self, user: Recipient, *, is_on: bool) -> None:
        self.table.bar()

    def _delete(self, entry: Entry) -> None:
        self.table.bar()

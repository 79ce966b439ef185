"""The storing side of the sums protocol: tells each leg the words that the earlier legs promise to leave, and writes
the sums.

A *leg* is the calls that one shard executes, and its *sums* are what they add to each key. The *owner* is the shard
that stores a key.
"""

from collections import defaultdict
from collections.abc import Sequence
from typing import Final

from quarkparsec.chain.legs import WriteSet
from quarkparsec.codec.rlp import scalar_bytes
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.errors import invariant
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.tickets.participant import FETCHED_CODE_BYTES_MAX
from quarkparsec.state.account import Spread
from quarkparsec.state.entry import Entry
from quarkparsec.state.readers.shard import as_lent
from quarkparsec.state.spreading import part_of
from quarkparsec.state.word_table import EXISTS, MASKS, NONCE, SLOT_KEY_BYTES
from quarkparsec.types import RECIPIENT_BYTES, WORD_MAX, Recipient, Slot
from quarkparsec.wire.borrowing import EntryCopy
from quarkparsec.wire.sums import CLEARED, Promise, Standing, Words

_SERIAL: Final = "a leg has run on the words that the earlier legs leave"


def agreeing_legs(standings: Sequence[Standing]) -> int:
    """Return how many legs, from the first on, have run on the words that a serial execution would give them.

    Each of those is complete, and no leg before it has changed its sums in this exchange.
    """
    for index, standing in enumerate(standings):
        if not standing.is_complete:
            return index
        if standing.has_changed:
            return index + 1
    return len(standings)


class Owner:
    """Adds up all legs' promises about the keys that this shard stores. A leg is identified by its index in the
    serial order.
    """

    def __init__(self, draft: BlockDraft, leg_count: int) -> None:
        # An undone last run of lane 1 leaves its placeholders among the entries, where they would seem to live here.
        draft.state.borrowed.release()
        self._draft: Final = draft
        self._shard: Final = draft.state.shard
        self._promised: Final = [dict[bytes, int]() for _ in range(leg_count)]
        """By leg, the amount that it promises to add to each key."""
        self._sent_words: Final = [dict[bytes, int]() for _ in range(leg_count)]
        """By leg, the word last sent for each key: _first[key] + Σ _promised[earlier leg][key], modulo the key's
        width."""
        self._first: Final[dict[bytes, int]] = {}
        """By key, the word after lane 1, before any leg."""
        self._rows: Final[dict[bytes, Entry]] = {}
        """By key, the entry that has its word."""
        self._stores: Final[dict[bytes, Entry]] = {}
        """The contracts, storage partitions and row accounts that are known to have their slots here."""
        self._holders: Final[set[Recipient]] = set()
        """The storage partitions and row accounts that don't exist yet, and whose slots a leg uses."""
        self._lent: Final[dict[Entry, bytes]] = {}
        """The cache of `_encoded`."""

    def answer(self, promises: Sequence[Promise]) -> list[Words]:
        """Record `promises`, one from each leg in order, and return for each leg the words that have changed for it.

        A leg's word is the stored word plus the amounts that all earlier legs promise to add.
        """
        answers = [
            Words(promise.exchange, {}, {}, self._codes(promise), []) for promise in promises
        ]
        sums: dict[bytes, int] = {}
        for leg, (promise, answer) in enumerate(zip(promises, answers, strict=True)):
            sums |= self._note(leg, promise, answer)
        for promised, sent_words, answer in zip(
            self._promised, self._sent_words, answers, strict=True
        ):
            # Refuse the accounts in `_holders`: whether a zero payment deletes such an account depends on its slots.
            answer.refused.extend(sorted(promised.keys() & self._holders))
            for key in filter(sums.__contains__, promised):
                word = sums[key]
                if sent_words.get(key) != word:
                    sent_words[key], answer.words[key] = word, scalar_bytes(word) if word else b""
                if amount := promised[key]:
                    sums[key] = (word + amount) & MASKS[len(key)]
        return answers

    def write(self, leg: int, promise: Promise, position: int, *, is_own: bool) -> list[EntryCopy]:
        """Write the final sums of `leg` into the draft, and return copies of the entries that it has used, as they
        were before.

        Call this for the agreeing legs in order. Unless the leg `is_own` (this shard's, which needs no copies), also
        record its changes as a write set at `position`.
        """
        self._note(leg, promise, Words(promise.exchange, {}, {}, [], []))
        by_row = defaultdict[Entry, list[bytes]](list)
        for key in sorted(self._promised[leg]) if promise.standing.size else ():
            by_row[self._rows[key]].append(key)
        lent, returned = [], []
        for row, keys in by_row.items():
            account_before = b"" if is_own else self._encoded(row)
            before, after, account_after = self._write_row(leg, row, keys, is_own=is_own)
            if not is_own:
                lent.append(EntryCopy(row.recipient, account_before, False, _scalars(before)))
                if after or account_after:
                    returned.append(
                        EntryCopy(
                            row.recipient, account_after or account_before, False, _scalars(after)
                        )
                    )
        if returned:
            returned.sort(key=lambda copy: copy.recipient)
            self._draft.ticket_legs.append(
                WriteSet(position, promise.standing.ticket, (*returned,))
            )
        return lent

    def _write_row(
        self, leg: int, row: Entry, keys: list[bytes], *, is_own: bool
    ) -> tuple[dict[Slot, int], dict[Slot, int], bytes]:
        """Add the amounts that `leg` has promised for `keys` to the entry `row`.

        Return the used slots with their old words, the changed slots with their new words, and the encoded account if
        it has changed and the leg is another shard's (otherwise b"").
        """
        promised, sent_words, journal = (
            self._promised[leg],
            self._sent_words[leg],
            self._draft.journal,
        )
        # `fields` becomes the account's new word, its nonce and balance, if the account must be written.
        before, after, fields, account_after = {}, {}, None, b""
        for key in keys:
            slot, word, amount = Slot(key[RECIPIENT_BYTES:]), sent_words[key], promised[key]
            if not slot:
                invariant(word == row.nonce * NONCE + row.balance, _SERIAL)
                fields = (word + amount) & MASKS[RECIPIENT_BYTES] if amount else None
            elif slot != EXISTS:
                before[slot] = word
                if amount and not row.exists:
                    fields = (
                        0  # a first write creates the account, even if the slot is CLEARED again
                    )
                if 0 < amount < CLEARED:
                    after[slot] = (word + amount) & WORD_MAX
        invariant(before.items() <= row.storage.items(), _SERIAL)
        if fields is not None:
            journal.adopt_account(row, fields >> 256, fields & WORD_MAX)
            self._lent.pop(row, None)
            account_after = b"" if is_own else self._encoded(row)
        if after:
            journal.adopt_words(row, after)
            if row.storage_root == EMPTY_TRIE_ROOT:
                self._lent.pop(row, None)
        return before, after, account_after

    def _encoded(self, row: Entry) -> bytes:
        """Return the account of `row`, encoded as it is lent; b"" if it doesn't exist. The result is cached until the
        account changes.
        """
        if (encoded := self._lent.get(row)) is None:
            encoded = self._lent[row] = as_lent(row).encode() if row.exists else b""
        return encoded

    def _note(self, leg: int, promise: Promise, answer: Words) -> dict[bytes, int]:
        """Record the changed and withdrawn amounts in the `promise` of `leg`. Refusals and facts about contracts go
        into `answer`.

        Return the initial word of each key whose sum must be recomputed.
        """
        promised, first, concerned = self._promised[leg], self._first, {}
        spread, word_of = {*promise.spread}, self._shard.word
        rows, stores = self._rows, self._stores
        for key in promise.withdrawn:
            self._sent_words[leg].pop(key, None)
            if promised.pop(key, 0):
                concerned[key] = first[key]
        for key, amount in promise.amounts.items():
            if key not in promised:
                contract, slot = Recipient(key[:RECIPIENT_BYTES]), Slot(key[RECIPIENT_BYTES:])
                row = None
                if len(key) == SLOT_KEY_BYTES:
                    row = stores.get(part_of(contract, slot) if contract in spread else contract)
                if row is not None and rows.setdefault(key, row) is row:  # most keys
                    if key not in first:
                        first[key] = word_of(row, slot)
                elif not self._load(key, spread, answer):
                    continue
            promised[key], concerned[key] = int.from_bytes(amount) if amount else 0, first[key]
        return concerned

    def _load(self, key: bytes, spread: set[Recipient], answer: Words) -> bool:
        """Load the initial word of `key`, which a leg uses for the first time. `spread` has the contracts that the
        leg takes to be spread.

        Return False if `answer` instead refuses the key, or says that its contract lives elsewhere.
        """
        shard, recipient = self._shard, Recipient(key[:RECIPIENT_BYTES])
        slot = Slot(key[RECIPIENT_BYTES:])
        holder = part_of(recipient, slot) if slot and recipient in spread else recipient
        row = shard.entries.get(holder) or shard.row(holder)
        is_here = holder in shard.entries and not (slot and row.spread is Spread.STORAGE)
        if not (slot and is_here) and row.has_code and shard.contract(holder):
            answer.contracts[holder] = row.code_hash, row.shard_key, row.spread
            if shard.is_delegated(row):
                answer.codes.append(shard.code(row))
            if not is_here:
                return False
        # Refuse an existing empty account, which a zero payment would delete. Also refuse a key for which legs name
        # different entries, because one is wrong about spreading.
        is_missing = slot == EXISTS and not row.exists
        is_empty = not slot and row.exists and row.is_empty
        if is_missing or is_empty or not is_here or self._rows.setdefault(key, row) is not row:
            answer.refused.append(key)
            return False
        if not slot:
            self._first.setdefault(key, row.nonce * NONCE + row.balance)
        elif key not in self._first:
            self._first[key] = 0 if slot == EXISTS else shard.word(row, slot)
            self._stores[holder] = row
            if not row.exists:
                self._holders.add(holder)
        return True

    def _codes(self, promise: Promise) -> list[bytes]:
        """Return the codes that `promise` asks for, each once, until they reach the size limit."""
        codes, size = {}, 0
        for row in map(self._shard.row, promise.wanted_codes):
            if row.has_code and row.code_hash not in codes and size < FETCHED_CODE_BYTES_MAX:
                codes[row.code_hash] = code = self._shard.code(row)
                size += len(code)
        return [*codes.values()]


def _scalars(words: dict[Slot, int]) -> tuple[tuple[Slot, bytes], ...]:
    return tuple([(slot, scalar_bytes(word) if word else b"") for slot, word in words.items()])

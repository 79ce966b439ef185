"""A loan: everything that one batch has locked in other shards, with copies of it.

The batch's transactions run one after the other, mostly in a single execution leg (`chain.legs`). The leg takes from
the loan whatever they touch, and the block records that, so a replay needs nothing else. When it ends, what it
has changed goes back into the loan for the next leg, and with the commit to the shards that lent it.
"""

from collections import ChainMap, defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from itertools import islice
from typing import Final

from msgspec.structs import replace

from quarkparsec.codec.rlp import scalar_bytes
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.state.account import UNSEALED_ROOT, delegate_of
from quarkparsec.state.copies import account_of
from quarkparsec.types import (
    RECIPIENT_BYTES,
    LockType,
    Recipient,
    ShardId,
    ShardKey,
    Slot,
    home_key,
)
from quarkparsec.wire.borrowing import EntryCopy, Need, code_key_of, is_code
from quarkparsec.wire.lanes import CallWrites, Needs

LOAN_KEYS_MAX: Final = 4_096
"""A batch takes no further transaction once it needs this many keys. Even their codes fill only half a frame."""

_CODE_WEIGHT: Final = 8
"""A contract's code counts as so many keys towards LOAN_KEYS_MAX, because it is much larger than a slot."""
_READ, _WRITE = LockType.READ, LockType.WRITE


@dataclass(slots=True)
class Lent:
    """One account of the loan, as the last leg has left it."""

    lender: ShardId
    shard_key: ShardKey
    """The shard key under which the account was requested. For a contract, its own key."""
    is_contract: bool
    copy: EntryCopy
    """The account without slots, and without code unless that is a delegation."""
    words: dict[Slot, int]
    code: bytes


class Loan:
    """The copies that one batch has borrowed from other shards. As a `Lender`, it supplies them to the running
    transaction.
    """

    def __init__(
        self, locks: Mapping[ShardId, Needs], copies: Mapping[ShardId, Iterable[EntryCopy]]
    ) -> None:
        self.writes: Final[dict[ShardId, list[CallWrites]]] = {shard: [] for shard in locks}
        """What the legs have changed, by lender."""
        needs = [need for some in locks.values() for need in some]
        self._writable: Final = {need.key: _WRITE for need in needs if need.lock_type is _WRITE}
        asked = {need.key: need.shard_key for need in needs}
        self._lent: Final = {
            copy.recipient: lent_of(lender, asked[copy.recipient], copy)
            for lender, some in copies.items()
            for copy in some
        }
        self._read_only: Final = asked.keys() - self._writable.keys()
        self._places: Mapping[Recipient, ShardKey] = {}
        self._taken: Final[dict[bytes, Lent]] = {}
        """By their keys, the accounts, words and codes that the leg has taken, in this order."""
        self._kept = 0
        """How many keys of `_taken` the leg's included transactions have taken. The running one has taken the
        rest."""
        self.away: Final[set[Recipient]] = set()
        """The accounts without code that the running transaction has taken under another shard key than their home
        key."""

    def begin(self, places: Mapping[Recipient, ShardKey]) -> None:
        """Prepare for the next transaction's run. `places` has the shard keys under which its earlier runs have found
        accounts.
        """
        self._places = places
        self.away.clear()
        if not self._kept:
            self._taken.clear()

    # --- what a run asks for

    def account(
        self, recipient: Recipient, shard_key: ShardKey | None, slot: Slot | None = None
    ) -> EntryCopy | None:
        """Return the copy of the account of `recipient`, and record that the leg has taken it.

        Return None if the loan lacks it, or the leg has taken it already. A user may have accounts under several
        shard keys, and only that under `shard_key` will do; by default, where an earlier run has found it, or at
        home.
        """
        lent = self._lent.get(recipient)
        if lent is None or recipient in self._taken:
            return None
        if not lent.is_contract:
            wanted = self._places.get(recipient) if shard_key is None else shard_key
            home = home_key(recipient)
            if lent.shard_key != (home if wanted is None else wanted):
                return None
            if lent.shard_key != home and not lent.copy.is_reference:
                self.away.add(recipient)
        self._taken[recipient] = lent
        return lent.copy

    def has_word(self, recipient: Recipient, slot: Slot) -> bool:
        lent = self._lent.get(recipient)
        return lent is not None and slot in lent.words

    def word(self, recipient: Recipient, slot: Slot) -> int | None:
        """Return the word in `slot` of `recipient`, whose account the leg has taken, and record its use; None if the
        loan lacks it.
        """
        lent = self._lent[recipient]
        word = lent.words.get(slot)
        if word is not None:
            self._taken[recipient + slot] = lent
        return word

    def code(self, recipient: Recipient) -> bytes:
        """Return the code of an account that the leg has taken; b"" if the loan lacks it."""
        lent = self._taken.get(recipient)
        if lent is None:
            return b""
        self._taken[code_key_of(recipient)] = lent
        return lent.code

    # --- after a run

    def keep(self) -> None:
        """Mark everything that the last transaction has taken as part of the leg. Call this when that transaction is
        included.
        """
        self._kept = len(self._taken)

    def has_lent(self, needs: Iterable[Need]) -> bool:
        """Return whether the leg has taken the account of any of `needs`."""
        return any(need.recipient in self._taken for need in needs)

    def used(self, accessed: Iterable[bytes], written: Iterable[bytes] = ()) -> Needs:
        """Return the locks that the last transaction would need to borrow the same state again.

        They cover what it has taken itself, and the keys in `accessed` that earlier transactions of the leg had
        taken. Each lock has the type that it has in this loan, or is a write lock if its key is in `written`.
        """
        taken, locks = self._taken, ChainMap(dict.fromkeys(written, _WRITE), self._writable)
        own = [*islice(reversed(taken), len(taken) - self._kept)][::-1]
        shared = sorted(taken.keys() & accessed)
        keys = dict.fromkeys([*own, *[key[:RECIPIENT_BYTES] for key in shared], *shared])
        return tuple([Need(key, taken[key].shard_key, locks.get(key, _READ)) for key in keys])

    def read_only(self, keys: Iterable[bytes]) -> set[bytes]:
        """Return those of `keys` that are locked only for reading."""
        return self._read_only.intersection(keys)

    def unlocked(self, returned: Iterable[EntryCopy]) -> Needs:
        """Return write locks for the keys that are changed in `returned`, but that the batch hasn't locked for
        writing.
        """
        lacking = []
        for copy in returned:
            lent = self._lent[copy.recipient]
            keys = [copy.recipient + slot for slot, _ in copy.slots]
            if copy.account != lent.copy.account:
                keys.append(copy.recipient)
            lacking += [
                Need(key, lent.shard_key, _WRITE) for key in keys if key not in self._writable
            ]
        return tuple(lacking)

    # --- after a leg

    def borrowed(self) -> tuple[EntryCopy, ...]:
        """Return copies of the accounts, words and codes that the leg's included transactions have used, with their
        values from before the leg. The block records these for replays.
        """
        found: dict[bytes, EntryCopy] = {}
        words: dict[bytes, list[tuple[Slot, bytes]]] = defaultdict(list)
        for key in sorted(islice(self._taken, self._kept)):
            lent, recipient = self._taken[key], key[:RECIPIENT_BYTES]
            if key == recipient:
                found[key] = lent.copy
            elif is_code(key):
                found[recipient] = replace(lent.copy, code=lent.code)
            else:
                slot = Slot(key[RECIPIENT_BYTES:])
                words[recipient].append((slot, scalar_bytes(lent.words[slot])))
        for recipient, some in words.items():
            found[recipient] = replace(found[recipient], slots=tuple(some))
        return tuple(found.values())

    def settle(self, position: int, ticket: int, returned: Iterable[EntryCopy]) -> None:
        """End the leg at `position`: apply its changes `returned` to the loan for the next leg, and queue them in
        `writes` for the lenders.
        """
        self._kept = 0
        by_lender: dict[ShardId, list[EntryCopy]] = {}
        for copy in returned:
            lent = self._lent[copy.recipient]
            by_lender.setdefault(lent.lender, []).append(copy)
            _take_back(lent, copy)
        for lender, some in by_lender.items():
            self.writes[lender].append(CallWrites(position, ticket, tuple(some)))


def lent_of(lender: ShardId, asked: ShardKey, copy: EntryCopy) -> Lent:
    """Build a loan's record of `copy`, which `lender` has sent for a request under the shard key `asked`."""
    account, is_delegated = account_of(copy), delegate_of(copy.code) is not None
    is_contract = bool(account and account.has_code) and not (is_delegated or copy.is_reference)
    return Lent(
        lender,
        account.shard_key if account and is_contract else asked,
        is_contract,
        EntryCopy(
            copy.recipient, copy.account, copy.is_reference, (), copy.code if is_delegated else b""
        ),
        {slot: int.from_bytes(word, "big") for slot, word in copy.slots},
        copy.code,
    )


def _take_back(lent: Lent, copy: EntryCopy) -> None:
    """Apply the changes in `copy` to `lent`, so that it equals what the lender would lend after the commit
    (`WorkingState.take_back`, `ShardReader.lend`).
    """
    encoded, words = copy.account, lent.words
    for slot, word in copy.slots:
        words[slot] = int.from_bytes(word, "big")
    if not encoded:
        words.update(dict.fromkeys(words, 0))
    elif copy.slots and (account := account_of(copy)) and account.storage_root == EMPTY_TRIE_ROOT:
        root = UNSEALED_ROOT if any(words.values()) else EMPTY_TRIE_ROOT
        encoded = account._replace(storage_root=root).encode()
    if encoded != lent.copy.account:
        lent.copy = EntryCopy(copy.recipient, encoded, False, (), copy.code or lent.copy.code)


class Wanted:
    """The set of locks that the next batch will request in other shards."""

    def __init__(self, lane_router: LaneRouter) -> None:
        self._lane_router: Final = lane_router
        self._locks: Final[dict[bytes, LockType]] = {}
        self._places: Final[dict[Recipient, ShardKey]] = {}
        self._weight = 0

    @property
    def is_full(self) -> bool:
        return self._weight >= LOAN_KEYS_MAX

    def add(self, needs: Mapping[bytes, LockType], places: Mapping[Recipient, ShardKey]) -> bool:
        """Add the locks `needs` of a transaction, whose accounts are under the shard keys `places`.

        Return False, and add nothing, if the batch already wants one of those accounts under another key.
        """
        known = self._places
        for recipient, place in places.items():
            if known.get(recipient, place) != place:
                return False
        known.update(places)
        for key, lock_type in needs.items():
            self._lock(key, lock_type)
        return True

    def suggest(self, needs: Iterable[Need]) -> None:
        """Add the predicted `needs`, unless the batch is full. Skip accounts that it already wants under another
        shard key.
        """
        locks = self._locks
        for need in () if self.is_full else needs:
            if locks.get(need.key, -1) < need.lock_type:
                key = need.shard_key
                if self._places.setdefault(need.recipient, key) == key:
                    self._lock(need.key, need.lock_type)

    def _lock(self, key: bytes, lock_type: LockType) -> None:
        before = self._locks.get(key)
        if before is None:
            self._weight += _CODE_WEIGHT if is_code(key) else 1
        if before is not _WRITE:
            self._locks[key] = lock_type

    def by_shard(self) -> dict[ShardId, Needs]:
        """Return the locks to request from each other shard that is present, sorted by key.

        A copy of a slot or a code always includes its account, so each account gets at least a read lock.
        """
        router, places = self._lane_router, self._places
        lenders = {recipient: router.shard_of_key(key) for recipient, key in places.items()}
        found: dict[ShardId, list[Need]] = {
            shard: [] for shard in sorted(set(lenders.values())) if router.is_other(shard)
        }
        for key, lock_type in sorted((dict.fromkeys(places, _READ) | self._locks).items()):
            recipient = Recipient(key[:RECIPIENT_BYTES])
            if (needs := found.get(lenders[recipient])) is not None:
                needs.append(Need(key, places[recipient], lock_type))
        return {shard: tuple(needs) for shard, needs in found.items()}

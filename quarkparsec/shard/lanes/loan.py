"""A loan: everything that one batch has locked in other shards, with copies of it.

The batch's transactions run one after the other, and each takes from the loan whatever it touches. What it took is
its leg in the block, so that a replay needs nothing else. What it changed goes back into the loan for the next one,
and with the commit to the shards that lent it.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final

from quarkparsec.codec.rlp import scalar_bytes
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.state.account import UNSEALED_ROOT, delegate_of
from quarkparsec.state.borrowed_accounts import account_of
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
from quarkparsec.wire.lanes import MemberWrites, Needs

LOAN_KEYS_MAX: Final = 4_096
"""A batch takes no further transaction once it needs this many keys. Even their codes fill only half a frame."""

_CODE_WEIGHT: Final = 8
_READ, _WRITE = LockType.READ, LockType.WRITE


@dataclass(slots=True)
class Lent:
    """One account of the loan, as the last transaction has left it."""

    lender: ShardId
    shard_key: ShardKey
    """Under which it was asked for. A contract's is its own."""
    is_contract: bool
    copy: EntryCopy
    """Without slots, and without code unless that is a delegation."""
    words: dict[Slot, int]
    code: bytes


class Loan:
    """The loan of one batch. As a `Lender`, it serves the running transaction."""

    def __init__(
        self, locks: Mapping[ShardId, Needs], copies: Mapping[ShardId, Iterable[EntryCopy]]
    ) -> None:
        self.writes: Final[dict[ShardId, list[MemberWrites]]] = {shard: [] for shard in locks}
        """What the transactions have changed, by lender."""
        needs = [need for some in locks.values() for need in some]
        self._writable: Final = {need.key: _WRITE for need in needs if need.lock_type is _WRITE}
        asked = {need.key: need.shard_key for need in needs}
        self._lent: Final = {
            copy.recipient: lent_of(lender, asked[copy.recipient], copy)
            for lender, some in copies.items()
            for copy in some
        }
        self._places: Mapping[Recipient, ShardKey] = {}
        self._taken: Final[dict[Recipient, list[Slot]]] = {}
        """What the running transaction has taken."""
        self._taken_codes: Final[set[Recipient]] = set()

    def begin(self, places: Mapping[Recipient, ShardKey]) -> None:
        """Serve another transaction. `places`: where its earlier runs have found accounts."""
        self._places = places
        self._taken.clear()
        self._taken_codes.clear()

    # --- what the journal asks for

    def account(
        self, recipient: Recipient, shard_key: ShardKey | None, slot: Slot | None = None
    ) -> EntryCopy | None:
        """The copy of an account, once. A user may have several, and only the one under the wanted key will do."""
        lent = self._lent.get(recipient)
        if lent is None or recipient in self._taken:
            return None
        if not lent.is_contract:
            wanted = self._places.get(recipient) if shard_key is None else shard_key
            if lent.shard_key != (home_key(recipient) if wanted is None else wanted):
                return None
        self._taken[recipient] = []
        return lent.copy

    def has_word(self, recipient: Recipient, slot: Slot) -> bool:
        lent = self._lent.get(recipient)
        return lent is not None and slot in lent.words

    def word(self, recipient: Recipient, slot: Slot) -> int | None:
        """A word of an account that the transaction has taken."""
        word = self._lent[recipient].words.get(slot)
        if word is not None:
            self._taken[recipient].append(slot)
        return word

    def code(self, recipient: Recipient) -> bytes:
        """The code of an account that the transaction has taken; b"" if the loan lacks it."""
        if recipient not in self._taken:
            return b""
        self._taken_codes.add(recipient)
        return self._lent[recipient].code

    # --- after a run

    def borrowed(self) -> tuple[EntryCopy, ...]:
        """What the transaction has taken, as it was before."""
        found = []
        for recipient, slots in sorted(self._taken.items()):
            lent = self._lent[recipient]
            copy, words = lent.copy, lent.words
            if slots or recipient in self._taken_codes:
                taken = tuple([(slot, scalar_bytes(words[slot])) for slot in sorted(set(slots))])
                code = lent.code if recipient in self._taken_codes else copy.code
                copy = EntryCopy(recipient, copy.account, copy.is_reference, taken, code)
            found.append(copy)
        return tuple(found)

    def used(self, touches: Mapping[bytes, LockType] | None = None) -> Needs:
        """The locks with which the transaction could take the same again, apart from those for code.

        Without `touches`, each is as strong as in this loan.
        """
        keys = [
            (key, self._lent[recipient].shard_key)
            for recipient, slots in self._taken.items()
            for key in (recipient, *[recipient + slot for slot in slots])
        ]
        locks = self._writable if touches is None else touches
        return tuple([Need(key, place, locks.get(key, _READ)) for key, place in keys])

    def used_codes(self) -> Needs:
        """The locks with which the transaction could take the same codes again."""
        lent = self._lent
        return tuple(
            [Need(code_key_of(it), lent[it].shard_key) for it in sorted(self._taken_codes)]
        )

    def unlocked(self, returned: Iterable[EntryCopy]) -> Needs:
        """What the transaction has changed without a lock for writing."""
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

    def settle(self, position: int, ticket: int, returned: Iterable[EntryCopy]) -> None:
        """Adopt what a transaction has changed, and keep it for the commit."""
        by_lender: dict[ShardId, list[EntryCopy]] = {}
        for copy in returned:
            lent = self._lent[copy.recipient]
            by_lender.setdefault(lent.lender, []).append(copy)
            _take_back(lent, copy)
        for lender, some in by_lender.items():
            self.writes[lender].append(MemberWrites(position, ticket, tuple(some)))


def lent_of(lender: ShardId, asked: ShardKey, copy: EntryCopy) -> Lent:
    """The account of a loan for a copy that was asked for under this key."""
    account, is_delegated = account_of(copy), delegate_of(copy.code) is not None
    is_contract = bool(account and account.has_code) and not (is_delegated or copy.is_reference)
    return Lent(
        lender,
        account.shard_key if account and is_contract else asked,
        is_contract,
        EntryCopy(copy.recipient, copy.account, copy.is_reference, (), copy.code * is_delegated),
        {slot: int.from_bytes(word, "big") for slot, word in copy.slots},
        copy.code,
    )


def _take_back(lent: Lent, copy: EntryCopy) -> None:
    """Change an account of the loan as its lender will (`Journal.take_back`, `Journal.lend`)."""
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
    """What the next batch will borrow."""

    def __init__(self, lane_router: LaneRouter) -> None:
        self._lane_router: Final = lane_router
        self._locks: Final[dict[bytes, LockType]] = {}
        self._places: Final[dict[Recipient, ShardKey]] = {}
        self._weight = 0

    @property
    def is_full(self) -> bool:
        return self._weight >= LOAN_KEYS_MAX

    def add(self, needs: Mapping[bytes, LockType], places: Mapping[Recipient, ShardKey]) -> bool:
        """Add what a transaction needs, unless the batch has one of its accounts in another place."""
        known = self._places
        if any(known.get(recipient, key) != key for recipient, key in places.items()):
            return False
        known.update(places)
        for key, lock_type in needs.items():
            self._lock(key, lock_type)
        return True

    def suggest(self, needs: Needs) -> None:
        """Add what a transaction may need, as far as it fits."""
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
        """What to lock in each other shard that is present. A copy always has its account, so that is locked, too."""
        router, places = self._lane_router, self._places
        lenders = {recipient: router.shard_of_key(key) for recipient, key in places.items()}
        found: dict[ShardId, list[Need]] = {shard: [] for shard in sorted(router.present)}
        for key, lock_type in sorted((dict.fromkeys(places, _READ) | self._locks).items()):
            recipient = Recipient(key[:RECIPIENT_BYTES])
            if (needs := found.get(lenders[recipient])) is not None:
                needs.append(Need(key, places[recipient], lock_type))
        del found[router.shard_id]
        return {shard: tuple(needs) for shard, needs in found.items() if needs}

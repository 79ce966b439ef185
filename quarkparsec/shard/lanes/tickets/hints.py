"""What a shard remembers between epochs, so that transactions need fewer runs. Blocks contain nothing of it.

Wallets and bots call the same functions again and again, and then need the same entries of other shards. If those are
locked from the start, one run is enough. A wrong hint does no harm: what is missing is found as usual, and a needless
lock is held for a moment.

With a spread contract, each call needs other slots. But they follow from its sender and its arguments, by the same
formulas for all calls of a function (`runners.prediction`).
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from quarkparsec.broker.round_trips import RoundTrips
from quarkparsec.cache import Cache
from quarkparsec.chain.transaction import Transaction
from quarkparsec.runners.prediction import Called, predictor
from quarkparsec.shard.candidate import Kind, kind_of
from quarkparsec.shard.lanes.routes import Routes, function_of
from quarkparsec.state.missing import StaleCopies
from quarkparsec.state.spreading import part_of
from quarkparsec.types import RECIPIENT_BYTES, Hash32, LockType, Recipient, Slot, home_key
from quarkparsec.wire.borrowing import Need
from quarkparsec.wire.lanes import Needs

HINTS_MAX: Final = 4_096
"""Pairs of a sender and a function for which a shard has a hint. A swap's takes about 3 KB."""

HINT_NEEDS_MAX: Final = 64
"""A call that needs more gets no hint."""

FUNCTIONS_MAX: Final = 64
"""Functions of spread contracts for which a shard has formulas."""


class _Formulas(NamedTuple):
    """The slots of spread contracts that a function uses."""

    keys_of: Callable[[Called], list[bytes]]
    lock_types: list[LockType]
    predicted: Cache[Hash32, Needs]
    """The predictions so far, by transaction. They are kept because each lane asks again."""


class Hints:
    """The hints of one shard, its stale copies, its routes, and the round-trip times that it has measured."""

    def __init__(self) -> None:
        self.stale: Final = StaleCopies()
        self.routes: Final = Routes()
        self.round_trips: Final = RoundTrips()
        self._hints: Final[Cache[bytes, tuple[Needs, Needs]]] = Cache(HINTS_MAX)
        """What the last call needed, and that together with what the one before needed: buying and selling differ."""
        self._targets: Final[set[Recipient | None]] = set()
        """The contracts that have hints or formulas. Most calls need neither, and find that out here."""
        self._batch_size: int | None = None
        self._formulas: Final[Cache[bytes, _Formulas]] = Cache(FUNCTIONS_MAX)
        self._doubted: Final[Cache[bytes, bool]] = Cache(FUNCTIONS_MAX)
        """Functions whose formulas are missing, or have been wrong."""

    def of(self, transaction: Transaction) -> Needs:
        """What the sender's last calls of the same function have needed of other shards, and what its formulas
        say."""
        if transaction.to not in self._targets:
            return ()
        found = self._hints.get(_call(transaction))
        formulas = self._formulas.get(function_of(transaction))
        last = () if found is None else found[1]
        return last if formulas is None else last + _predict(formulas, transaction)

    def doubt_formulas(self, transaction: Transaction) -> None:
        """Note that a run has lacked slots of a spread contract, so its function's formulas are missing or wrong."""
        self._doubted.put(function_of(transaction), True)

    def wants_preimages(self, transaction: Transaction) -> bool:
        """Whether a run should record its KECCAK inputs, for `learn_formulas`.

        Recording needs the plain interpreter, which is too slow for a heavy transaction.
        """
        is_doubted = self._doubted.get(function_of(transaction)) is not None
        return is_doubted and kind_of(transaction) is not Kind.HEAVY

    def learn_formulas(
        self, transaction: Transaction, used: Mapping[bytes, LockType], hashed: Mapping[int, bytes]
    ) -> None:
        """Find a function's formulas, from the slots (contract ‖ slot) that a call has used and what it has
        hashed."""
        function = function_of(transaction)
        self._doubted.pop(function)
        if 0 < len(used) <= HINT_NEEDS_MAX:
            self._add_target(transaction)
            keys_of = predictor(transaction, list(used), hashed)
            self._formulas.put(function, _Formulas(keys_of, list(used.values()), Cache(HINTS_MAX)))

    def learn(self, transaction: Transaction, needs: Needs) -> None:
        """Remember what a call has needed, apart from its sender's account."""
        call = _call(transaction)
        before, _ = self._hints.pop(call) or ((), ())
        if transaction.to is not None and 0 < len(needs) <= HINT_NEEDS_MAX:
            self._add_target(transaction)
            self._hints.put(call, (needs, tuple(dict.fromkeys(needs + before))))

    @property
    def batch_size(self) -> int | None:
        """How many transactions the first batch of a round should have; None until a batch has run."""
        return self._batch_size

    def learn_batch_size(self, size: int) -> None:
        """Remember the size that would have suited this round's first batch."""
        self._batch_size = size

    def _add_target(self, transaction: Transaction) -> None:
        if len(self._targets) == HINTS_MAX:  # those that are still called come back after one miss
            self._targets.clear()
        self._targets.add(transaction.to)


def _call(transaction: Transaction) -> bytes:
    return transaction.sender + function_of(transaction)


def _predict(formulas: _Formulas, transaction: Transaction) -> Needs:
    needs = formulas.predicted.get(transaction.hash)
    if needs is None:
        needs = tuple(map(_need, formulas.keys_of(transaction), formulas.lock_types))
        formulas.predicted.put(transaction.hash, needs)
    return needs


def _need(key: bytes, lock_type: LockType) -> Need:
    slot = Slot(key[RECIPIENT_BYTES:])
    part = part_of(Recipient(key[:RECIPIENT_BYTES]), slot)
    return Need(part + slot, home_key(part), lock_type)
